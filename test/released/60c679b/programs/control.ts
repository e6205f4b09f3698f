/** Drains the agent by its tag, and undoes that. Argument: the RPC port of `a`. */

import assert from "node:assert/strict";
import { RpcClient } from "@serf/serf/rpc";

const [address = ""] = Deno.args;
using client = await RpcClient.connect({ address });

const updates = await client.events({ types: ["member-update"] });
await client.changeTags({ set: { drain: "yes" } });
for await (const _ of updates) break;
const drained = await client.members({ tags: { drain: "yes" } });
assert.deepEqual(drained.map(({ name }) => name), ["a"]);

await client.changeTags({ delete: ["drain"] });
assert.equal((await client.stats()).get("tags")?.get("drain"), undefined);

await client.leave();
await client.closed;
