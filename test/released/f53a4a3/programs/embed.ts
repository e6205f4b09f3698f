/** Joins a node, and reads its address from the member list. */

import assert from "node:assert/strict";
import { SerfNode } from "@serf/serf";

const options = { bind: "127.0.0.1:0", profile: "local" } as const;
const a = await SerfNode.start({ ...options, name: "a" });
const b = await SerfNode.start({ ...options, name: "b" });
await b.join([a.address]);

const seen = b.members().find(({ name }) => name === "a");
assert.equal(seen?.status, "alive");
assert.equal(`127.0.0.1:${seen?.port}`, a.address);
await b.close();
await a.close();
