/** Sets a tag, and waits until the agent lists it. Argument: the RPC port of `a`. */

import assert from "node:assert/strict";
import { RpcClient } from "@serf/serf/rpc";

const [address = ""] = Deno.args;
using client = await RpcClient.connect({ address, handshakeMsMax: 60_000 });

const updates = await client.events({ types: ["member-update"] });
await client.changeTags({ set: { version: "v42" } });
for await (const _ of updates) break;

const members = await client.members({ tags: { version: "v42" } });
assert.deepEqual(members.map(({ name }) => name), ["a"]);

await client.leave();
await client.closed;
