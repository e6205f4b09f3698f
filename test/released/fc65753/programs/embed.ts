/** Starts with seeds, and passes options with fields of its own, which this release ignores. */

import assert from "node:assert/strict";
import { SerfNode } from "@serf/serf";

const options = { bind: "127.0.0.1:0", profile: "local" } as const;
const a = await SerfNode.start({ ...options, name: "a" });
const joins = a.events({ types: ["member-join"] });
const b = await SerfNode.start({
  ...options,
  name: "b",
  tags: { role: "db" },
  seeds: [a.address],
});
for await (const _ of joins) {
  if (a.members().length === 2) break;
}

b.respondTo("load", () => "idle");
const job = { where: { role: "db" }, statuses: ["open"] };
const results = await a.queryResults("load", job);
assert.deepEqual(
  results.map(({ node, state, output }) => [node, state, output]),
  [["b", "ok", "idle"]],
);

await b.close();
await a.close();
