/** Results of a query, and members as JSON, in the words of this release. */

import assert from "node:assert/strict";
import { type MemberResult, SerfNode } from "@serf/serf";

const options = { bind: "127.0.0.1:0", profile: "local" } as const;
const tags = { role: "web", size: "large", get: "all" };
const a = await SerfNode.start({ ...options, name: "a", tags });
const b = await SerfNode.start({ ...options, name: "b" });
await b.join([a.address]);

a.respondTo("load", () => "0.31");
b.respondTo("load", () => {
  throw new Error("no such file");
});
const results: MemberResult[] = await b.queryResults("load");
assert.deepEqual(
  results.map(({ node, state, output, error }) => [node, state, output, error]),
  [["a", "ok", "0.31", ""], ["b", "failed", "", "no such file"]],
);
assert.equal(b.isUnreachable("a"), false);

// Tags are a map, and an object in JSON.
const [member] = b.members({ tags: { role: "web" } });
assert.deepEqual(member?.tags, new Map(Object.entries(tags)));
assert.deepEqual(JSON.parse(JSON.stringify(member)).tags, tags);

await b.close();
await a.close();
