/** Joins through a seed, which then sees the node leave. */

import assert from "node:assert/strict";
import { SerfNode } from "@serf/serf";

const options = { bind: "127.0.0.1:0", profile: "local" } as const;
const a = await SerfNode.start({ ...options, name: "a" });
const changes = a.events({ types: ["member-join", "member-leave"] });
const b = await SerfNode.start({ ...options, name: "b", seeds: [a.address] });
const statusOfB = () => a.members().find(({ name }) => name === "b")?.status;

for await (const event of changes) {
  if (event.type === "member-leave") break;
  if (statusOfB() === "alive") await b.leave();
}
assert.equal(statusOfB(), "left");
await b.close();
await a.close();
