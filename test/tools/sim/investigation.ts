/**
 * Whether `serf why` is right about each kind of incident: while it lasts, soon after its
 * end, and when it is history; right after another incident, too; asked at the member that
 * it hits, at its neighbour and at a third one; by what one agent knows, and by what all do.
 *
 * The simulator knows the truth. A healthy member must never be blamed.
 */

import { utf8Bytes } from "../../../lib/kit/bytes.ts";
import { Random } from "../../../lib/kit/random.ts";
import type { SerfEngine } from "../../../lib/serf/engine.ts";
import { WHY_QUERY } from "../../../lib/serf/query/member_queries.ts";
import { Cluster } from "../../../lib/sim/cluster.ts";
import { deriveSeed } from "../../../lib/sim/fingerprint.ts";
import type { SimNode } from "../../../lib/sim/node.ts";
import { startPlan } from "../../../lib/sim/runs/simulate.ts";
import type { TrialResult } from "../../../lib/swim/output.ts";
import {
  type DiagnosisInput,
  ObservationCollector,
  referenceMembersOf,
} from "../../../lib/parts/why/evidence.ts";
import { explain } from "../../../lib/parts/why/hypotheses.ts";
import type { Cause, Verdict } from "../../../lib/parts/why/words.ts";

import {
  type Cast,
  type Incident,
  INCIDENT_NAMES,
  type IncidentName,
  INCIDENTS,
  type Role,
  ROLES,
} from "./incidents.ts";

export type Moment = "during" | "10 s after" | "10 min after";

/** One question to one member. */
interface Question {
  readonly moment: Moment;
  readonly asker: Role;
  readonly subject: Role;
  /** Whether all members are asked. */
  readonly all: boolean;
}

export interface Cell extends Question {
  readonly verdict: Verdict;
  readonly given: DiagnosisInput;
  readonly isRight: boolean;
  /** Whether somebody healthy is blamed. */
  readonly isSlander: boolean;
}

/**
 * Asks everybody about an incident, one after the other.
 *
 * @param before an incident that has just ended, of other members
 */
export function* investigate(
  name: IncidentName,
  seed: number,
  before?: IncidentName,
): Generator<Cell, undefined> {
  const incident: Incident = INCIDENTS[name];
  const random = new Random(deriveSeed(seed, INCIDENT_NAMES.indexOf(name)));
  const count = 7 + random.below(3);
  const cluster = new Cluster({
    seed,
    ...(incident.link && { link: incident.link }),
    snapshots: { rejoinAfterLeave: true },
    keys: [new Uint8Array(16).fill(1)],
    settings: { swim: { factsMax: 2_048 } },
  });
  cluster.addNodes(count);
  cluster.network.setNoise(false);
  cluster.schedule(startPlan(count, { overMs: 1_000 }));
  const run = (forMs: number) => void cluster.runUntil(cluster.nowMs + forMs);
  run(30_000);
  const place = random.below(count);
  const castFrom = (first: number): Cast => {
    const node = (offset: number) =>
      cluster.node((place + first + offset) % count);
    return { victim: node(0), neighbour: node(1), third: node(3) };
  };
  const past: Cause[] = [];
  if (before !== undefined) {
    const earlier: Incident = INCIDENTS[before];
    const context = { cluster, run, ...castFrom(4) };
    earlier.begin(context);
    earlier.end(context);
    run(10_000);
    past.push(...earlier.common ?? []);
  }
  const cast = castFrom(0);
  const ask = function* (moment: Moment): Generator<Cell> {
    for (const asker of ROLES) {
      if (!cast[asker].isUp || cast[asker].isPaused) continue;
      for (const subject of ["victim", "third"] as const) {
        for (const all of [false, true]) {
          const question = { moment, asker, subject, all };
          const given = collect(cluster, cast[asker], cast[subject], all);
          const [verdict] = explain(given);
          const right = [...past, ...rightAnswers(incident, question)];
          const guilty = moment === "during"
            ? ["victim" as const, ...incident.guilty ?? []]
            : [];
          const isSlander = verdict.blamed.some((name) =>
            guilty.every((role) => cast[role].name !== name)
          );
          const isRight = !isSlander && right.includes(verdict.cause);
          yield { ...question, verdict, given, isRight, isSlander };
        }
      }
    }
  };
  const context = { cluster, run, ...cast };
  incident.begin(context);
  yield* ask("during");
  incident.end(context);
  run(10_000);
  yield* ask("10 s after");
  run(10 * 60_000);
  yield* ask("10 min after");
  return undefined;
}

function rightAnswers(
  { says, common = [], history = [], ...incident }: Incident,
  { moment, asker, subject, all }: Question,
): readonly Cause[] {
  const alone = all ? [] : incident.alone ?? [];
  const isAboutVictim = subject === "victim";
  if (moment !== "during") {
    return [
      "healthy",
      ...common,
      ...isAboutVictim ? [...history, ...alone] : [],
    ];
  }
  if (isAboutVictim) return [...says[asker] ?? says.third, ...common, ...alone];
  // A faulty member that is asked about others reveals only its own fault.
  const isSick = asker === "victim" && says.victim !== undefined;
  return isSick
    ? [...says.victim ?? [], ...says.third, ...common]
    : ["healthy", ...common];
}

/** Asks as `serf why` does, with `-all` or without. */
function collect(
  cluster: Cluster,
  asker: SimNode,
  subject: SimNode,
  all: boolean,
): DiagnosisInput {
  const engine = asker.engine as SerfEngine;
  const nowMs = () => asker.clockMs(cluster.nowMs);
  const collector = new ObservationCollector(subject.name, asker.name, nowMs());
  const testResults = new Map<string, TrialResult>();
  const pending = new Map<unknown, string>();
  const before = engine.testimony(subject.name, nowMs());
  const companions = referenceMembersOf(engine.members(), before, collector);
  for (const name of [subject.name, ...companions]) {
    if (name === asker.name) continue;
    const connectivityTest = cluster.call(
      asker,
      (_, ms) => engine.tryMember(name, ms),
    );
    pending.set(connectivityTest, name);
  }
  if (all) {
    const query = cluster.call(asker, (each) =>
      each.query({
        name: WHY_QUERY,
        payload: utf8Bytes(subject.name),
        relayFactor: 2,
        timeoutMs: 5_000,
      }, nowMs()));
    pending.set(query, "");
  }
  cluster.observers.push({
    onReply(node, of, reply) {
      if (node !== asker || !pending.has(of)) return;
      if (reply.kind !== "response") return;
      collector.answered(reply.from, reply.payload, nowMs());
    },
    onDone(node, done) {
      const name = pending.get(done.operation);
      if (node !== asker || !pending.delete(done.operation)) return;
      if (name && done.trial) testResults.set(name, done.trial);
    },
  });
  cluster.runUntil(cluster.nowMs + 6_000, () => pending.size === 0);
  cluster.observers.pop();
  const own = engine.testimony(subject.name, nowMs());
  return { ...collector.end(own, nowMs()), testResults };
}
