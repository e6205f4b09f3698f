/** Changes the agent's role, and selects both names. Argument: the RPC port of `a`. */

import assert from "node:assert/strict";
import { RpcClient } from "@serf/serf/rpc";

const [address = ""] = Deno.args;
using client = await RpcClient.connect({ address });

await client.changeTags({ set: { role: "shop" } });
const found = await client.members({ tags: { role: "web|shop" } });
assert.deepEqual(found.map(({ name }) => name), ["a"]);
assert.deepEqual(await client.members({ tags: { role: "web" } }), []);

await client.leave();
await client.closed;
