import assert from "node:assert/strict";
import { memberOf, nodeFacts } from "../../../lib/serf/member/member.ts";
import { nodeOf } from "../../tools/serf/parts.ts";

Deno.test("memberOf() reads the meta of protocol 2 as the role", () => {
  const node = { ...nodeOf("a"), meta: new TextEncoder().encode("db") };
  assert.deepEqual(memberOf(node, "alive").tags, new Map([["role", "db"]]));
});

Deno.test("nodeFacts() keeps the tags before a break, and the reason", () => {
  const meta = nodeOf("a", 1, new Map([["dc", "east"], ["role", "web"]])).meta;
  const facts = nodeFacts({ ...nodeOf("a"), meta: meta.subarray(0, -1) });
  assert.deepEqual(facts.tags, new Map([["dc", "east"]]));
  assert.match(facts.tagsError?.detail ?? "", /^Failed to decode tags: /);
});
