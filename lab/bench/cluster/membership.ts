/**
 * Measures how quickly joins, departures and rejoins propagate.
 *
 * A change that not all other members have seen after a minute counts as missing.
 */

import { pause } from "../../../test/tools/until.ts";
import type { Agent, Change } from "./agent.ts";
import { type Bench, between, pick, recordLast, waitForAll } from "./bench.ts";
import type { RowId } from "./results.ts";

/** For a change to be seen by all others, ms; a machine that went silent takes longest. */
const CHANGE_LIMIT_MS = 60_000;
/** After many joins, until their gossip is over, ms. */
const SETTLE_MS = 5_000;
/** Between two changes, ms. */
const SPACING_MS = [1_000, 2_000] as const;

/**
 * Forms the cluster. Most agents start at the same time and, after a pause, join at the same
 * time. The newcomers then start one by one, with `-join`.
 */
export async function form(
  bench: Bench,
  newcomerCount: number,
  restSeconds: number,
): Promise<void> {
  const { cluster, results, round, onProgress } = bench;
  const { agents } = cluster;
  const founderCount = Math.max(2, agents.length - newcomerCount);
  const founders = agents.slice(0, founderCount);
  const first = founders[0] as Agent;
  onProgress(`start of ${founderCount}`);
  await Promise.all(founders.map(async (agent) => {
    results.add("startTogether", agent.label, round, await agent.start());
    cluster.admit(agent);
  }));

  await pause(1_000 * restSeconds);
  onProgress(`join of ${founderCount}`);
  const seen = founders.map((agent) =>
    cluster.expectChange("Join", agent, cluster.othersThan(agent))
  );
  const startMs = performance.now();
  await Promise.all(
    cluster.othersThan(first).map(async (agent) => {
      await agent.client.join([first.address]);
      results.add(
        "joinAnswer",
        agent.label,
        round,
        performance.now() - startMs,
      );
    }),
  );
  await waitForAll(seen, CHANGE_LIMIT_MS);
  recordLast(bench, "joinSeen", seen, startMs);

  for (const [i, agent] of agents.slice(founderCount).entries()) {
    onProgress(`cold join ${i + 1} of ${agents.length - founderCount}`);
    await enter(bench, agent, cluster.present, "newcomerSeen");
  }
  await pause(SETTLE_MS);
}

/** Starts an agent that joins, until the observers know it. */
async function enter(
  bench: Bench,
  agent: Agent,
  observers: Iterable<Agent>,
  row: RowId,
): Promise<void> {
  const { cluster } = bench;
  await pause(between(SPACING_MS));
  const seen = cluster.expectChange("Join", agent, observers);
  const startMs = performance.now();
  await agent.start(pick(cluster.present).address);
  await seen.wait(CHANGE_LIMIT_MS);
  recordLast(bench, row, [seen], startMs, agent);
  cluster.admit(agent);
}

/** One way to lose a member, and the rows that it fills. */
interface Loss {
  /** What the others are to see. */
  readonly change: Change;
  readonly lostRow: RowId;
  /** For the time until it gets no traffic, if that may come before the change. */
  readonly outRow?: RowId;
  readonly backRow: RowId;
  /** Whether the time depends on the member more than on those who notice. */
  readonly isOwnDoing: boolean;
  cause(agent: Agent, bench: Bench): void | Promise<void>;
}

const KILL: Loss = {
  change: "Failed",
  lostRow: "killSeen",
  backRow: "restartSeen",
  isOwnDoing: false,
  cause: (agent) => agent.kill(),
};

/** As if its machine had lost power: it sends nothing, and its kernel answers nothing. */
const SILENCE: Loss = {
  change: "Failed",
  lostRow: "silenceSeen",
  outRow: "silenceOut",
  backRow: "restartSeen",
  isOwnDoing: false,
  cause: (agent, { network }) => {
    agent.freeze();
    network?.cut(agent.options.host);
  },
};

const LEAVE: Loss = {
  change: "Leave",
  lostRow: "leaveSeen",
  backRow: "returnSeen",
  isOwnDoing: true,
  cause: async (agent, { results, round }) => {
    const startMs = performance.now();
    try {
      await agent.client.leave();
      const tookMs = performance.now() - startMs;
      results.add("leaveReturns", agent.label, round, tookMs);
    } catch {
      results.addMissing("leaveReturns", agent.label, 1);
    }
  },
};

export const LOSSES = { kill: KILL, silence: SILENCE, leave: LEAVE };

/** Loses a random member; once all others have seen it, starts it again. */
export async function loseMember(bench: Bench, loss: Loss): Promise<void> {
  const { cluster, network } = bench;
  const { outRow } = loss;
  if (outRow !== undefined) {
    await Promise.all(cluster.present.map((agent) => agent.openViews()));
    // The member that was lost before has only just started again. Until an agent has measured
    // four round trips, it waits a whole probe timeout for each answer.
    await pause(SETTLE_MS);
  }
  await pause(between(SPACING_MS));
  const agent = pick(cluster.present);
  const others = cluster.othersThan(agent);
  const seen = cluster.expectChange(loss.change, agent, others);
  const out = cluster.expectOut(agent, others);
  const startMs = performance.now();
  cluster.dismiss(agent);
  await loss.cause(agent, bench);
  await seen.wait(CHANGE_LIMIT_MS);
  const actor = loss.isOwnDoing ? agent : undefined;
  if (outRow !== undefined) recordLast(bench, outRow, [out], startMs);
  recordLast(bench, loss.lostRow, [seen], startMs, actor);
  await agent.kill();
  network?.mend();
  await enter(bench, agent, seen.timesMs.keys(), loss.backRow);
}
