/** Selects members with `where`, as this release added. */

import assert from "node:assert/strict";
import { SerfNode } from "@serf/serf";

const options = { bind: "127.0.0.1:0", profile: "local" } as const;
const a = await SerfNode.start({ ...options, name: "a" });
const b = await SerfNode.start({ ...options, name: "b", tags: { role: "db" } });
await a.join([b.address]);

b.respondTo("load", () => "idle");
const where = { role: "web|db", status: "alive" };
const results = await a.queryResults("load", { where });
assert.deepEqual(
  results.map(({ node, state, output }) => [node, state, output]),
  [["b", "ok", "idle"]],
);
assert.deepEqual(
  a.members({ where: { "role!": "db" } }).map(({ name }) => name),
  ["a"],
);

await a.shutdown();
await b.shutdown();
