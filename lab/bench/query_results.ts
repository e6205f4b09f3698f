/**
 * Do all results of a query come as fast as all answers of a plain one?
 *
 *     deno task compile && deno run -A lab/bench/query_results.ts [AGENTS [ROUNDS]]
 *
 * Real agents on loopback addresses have a handler that prints one line. Each round asks both
 * ways through one agent, in changing order. The time runs from the request to the last answer
 * or result at the client, so the delay before the end of a plain query does not count.
 */

import { Agent } from "./cluster/agent.ts";
import { between } from "./cluster/bench.ts";
import { pause } from "./footprint.ts";
import { machine } from "./machine.ts";

const [agentCount = 15, rounds = 60] = Deno.args.map(Number);
/** Between two queries, ms. With even distances, all would meet gossip at the same point. */
const SPACING_MS = [300, 500] as const;
/** After the joins, until their gossip is over, ms. */
const REST_MS = 5_000;

/** Each returns the number of members that have answered. */
const WAYS = {
  async plain({ client }: Agent): Promise<number> {
    let answers = 0;
    for await (const { kind } of await client.query("line", { acks: true })) {
      if (kind === "response" && ++answers === agentCount) break;
    }
    return answers;
  },
  async results({ client }: Agent): Promise<number> {
    const results = await client.queryResults("line");
    return results.filter(({ state }) => state === "ok").length;
  },
};

function percentile(samples: readonly number[], share: number): number {
  const sorted = samples.toSorted((a, b) => a - b);
  return sorted[Math.floor(share * (sorted.length - 1))] ?? NaN;
}

const agents = Array.from({ length: agentCount }, (_, i) =>
  new Agent({
    command: ["dist/serf"],
    flags: ["-event-handler=query:line=echo one line"],
    label: "",
    name: `n${i}`,
    host: `127.0.1.${i + 1}`,
  }, { onChange: () => {}, onUserEvent: () => {} }));
const timesMs = { plain: [] as number[], results: [] as number[] };
try {
  for (const [i, agent] of agents.entries()) {
    await agent.start(i === 0 ? undefined : agents[0]?.address);
  }
  await pause(REST_MS);
  // In the first round that each agent asks, it still loads code.
  for (let round = -agentCount; round < rounds; round++) {
    const asker = agents.at(round % agentCount) as Agent;
    const ways = ["plain", "results"] as const;
    for (const way of round % 2 === 0 ? ways : ways.toReversed()) {
      await pause(between(SPACING_MS));
      const startMs = performance.now();
      const count = await WAYS[way](asker);
      if (count < agentCount) console.error(`${way}: only ${count} answered`);
      if (round >= 0) timesMs[way].push(performance.now() - startMs);
    }
  }
} finally {
  await Promise.all(agents.map((agent) => agent.kill()));
}
console.log(`${agentCount} agents, ${rounds} rounds; ${machine()}`);
for (const [way, samples] of Object.entries(timesMs)) {
  const [median, high] = [0.5, 0.9].map((share) =>
    percentile(samples, share).toFixed(1)
  );
  console.log(`${way.padEnd(8)} median ${median} ms, 90 % within ${high} ms`);
}
const ratio = percentile(timesMs.results, 0.5) / percentile(timesMs.plain, 0.5);
console.log(`results / plain: ${ratio.toFixed(2)}`);
