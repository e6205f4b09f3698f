/**
 * The first query of an agent, and the next ones: when it acks its own query, and when its
 * handler script answers.
 *
 * Each agent is alone and idle. The agents that only ack have no handler to start.
 */

import { pause } from "../../../test/tools/until.ts";
import { Agent } from "./agent.ts";
import { type Bench, between, byLabel } from "./bench.ts";
import type { RowId } from "./results.ts";

const HANDLER = "-event-handler=query:response=echo 1";
/** After a start, until the agent is idle, ms. */
const REST_MS = 3_000;
/** Queries after the first one. */
const NEXT = 5;
const SPACING_MS = [200, 400] as const;
const LIMIT_MS = 10_000;

/** What is waited for, with the rows for the first query and the next ones. */
const REPLIES = {
  ack: ["firstAck", "nextAck"],
  response: ["firstAnswer", "nextAnswer"],
} as const;
type Reply = keyof typeof REPLIES;

/** Asks new agents, one after the other. */
export async function askNewAgents(bench: Bench, count: number): Promise<void> {
  const { cluster, results, round, onProgress } = bench;
  // A mixed cluster is skipped, because the other two clusters already measure both programs.
  if (byLabel(cluster.agents).size > 1) return;
  onProgress(`first queries: ${count}`);
  const { options } = cluster.agents[0] as Agent;
  const agent = new Agent(
    { ...options, flags: [...options.flags, HANDLER] },
    { onChange: () => {}, onUserEvent: () => {} },
  );
  const record = (row: RowId, timeMs: number | undefined) =>
    timeMs === undefined
      ? results.addMissing(row, agent.label, 1)
      : results.add(row, agent.label, round, timeMs);
  for (let i = 0; i <= count; i++) {
    for (const reply of Object.keys(REPLIES) as Reply[]) {
      const [first, next] = REPLIES[reply];
      await agent.start();
      await pause(REST_MS);
      const firstMs = await timeOf(agent, reply);
      // The first agent also warms up this program.
      if (i > 0) record(first, firstMs);
      for (let query = 1; i > 0 && query <= NEXT; query++) {
        await pause(between(SPACING_MS));
        record(next, await timeOf(agent, reply));
      }
      await agent.kill();
    }
  }
}

/** Time until a query that is named like the awaited reply gets it, ms. */
async function timeOf(
  { client }: Agent,
  reply: Reply,
): Promise<number | undefined> {
  const startMs = performance.now();
  const options = { acks: reply === "ack", timeoutMs: LIMIT_MS };
  for await (const { kind } of await client.query(reply, options)) {
    if (kind === reply) return performance.now() - startMs;
  }
  return undefined;
}
