/** Joins through a second node, and learns of the first one. */

import assert from "node:assert/strict";
import { SerfNode } from "@serf/serf";

const options = { bind: "127.0.0.1:0", profile: "local" } as const;
const a = await SerfNode.start({ ...options, name: "a" });
const b = await SerfNode.start({ ...options, name: "b" });
const c = await SerfNode.start({ ...options, name: "c" });
await b.join([a.address]);
await c.join([b.address]);

assert.deepEqual(c.members().map(({ name }) => name).sort(), ["a", "b", "c"]);
for (const node of [c, b, a]) await node.close();
