/** Reads the agent's release, as an inventory script does. Argument: the RPC port of `a`. */

import assert from "node:assert/strict";
import { RpcClient } from "@serf/serf/rpc";

const [address = ""] = Deno.args;
using client = await RpcClient.connect({ address });

const agent = (await client.stats()).get("agent");
assert.equal(agent?.get("name"), "a");
assert.match(agent?.get("serf_release") ?? "", /^\d+\.\d+\.\d+/);

await client.leave();
await client.closed;
