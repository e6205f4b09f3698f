/** Nodes that are closed by hand, and errors with codes, in the words of this release. */

import assert from "node:assert/strict";
import { BindError, JoinError, SerfNode } from "@serf/serf";

const options = { bind: "127.0.0.1:0", profile: "local" } as const;
const a = await SerfNode.start({ ...options, name: "a" });
await assert.rejects(
  SerfNode.start({ ...options, name: "b", bind: a.address }),
  (error) => error instanceof BindError && error.code === "EADDRINUSE",
);

// Maps need a replacer to be written as JSON.
await a.setTags({ role: "web" });
const saved = JSON.stringify(a.self, (_, v) => v instanceof Map ? [...v] : v);
assert.equal(new Map(JSON.parse(saved).tags).get("role"), "web");

const b = await SerfNode.start({ ...options, name: "b" });
const leaves = a.events({ types: ["member-leave"] });
await b.join([a.address]);
await b.close();
for await (const event of leaves) {
  if (event.type === "member-leave") break;
}
assert.deepEqual(a.members({ status: "left" }).map(({ name }) => name), ["b"]);

// Only a node with the same name answers.
const namesake = await SerfNode.start({ ...options, name: "a", onLog() {} });
await assert.rejects(namesake.join([a.address]), JoinError);
await namesake.close();
await a.close();
