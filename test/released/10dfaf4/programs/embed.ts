/** Results beside a member that has just left, and filters that select nobody, as this release added them. */

import assert from "node:assert/strict";
import { type ResultState, SerfNode } from "@serf/serf";

const options = { bind: "127.0.0.1:0", profile: "local" } as const;
const tags = { role: "web" };
const a = await SerfNode.start({ ...options, name: "a", tags });
const b = await SerfNode.start({ ...options, name: "b", tags });
await b.join([a.address]);

let runs = 0;
a.respondTo("load", () => `run ${++runs}`);
const leaves = a.events({ types: ["member-leave"] });
await b.close();
for await (const _ of leaves) break;

assert.deepEqual(await a.queryResults("load", { nodes: [] }), []);
await assert.rejects(
  a.queryResults("load", { tags: { role: "" } }),
  RangeError,
);

const away: string[] = [];
const results = await a.queryResults("load", {
  tags,
  onAway: (names) => away.push(...names),
});
assert.deepEqual(
  results.map(({ node, state, output }) => [node, state, output]),
  [["a", "ok", "run 1"]],
);
assert.deepEqual(away, ["b"]);

const retried: ResultState[] = ["not-started", "incomplete"];
assert.ok(!results.some(({ state }) => retried.includes(state)));

await a.close();
