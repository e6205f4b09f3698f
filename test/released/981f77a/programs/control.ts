/** Sends a user event, and receives it from a stream. Argument: the RPC port of `a`. */

import assert from "node:assert/strict";
import { RpcClient } from "@serf/serf/rpc";

const [address = ""] = Deno.args;
using client = await RpcClient.connect({ address });

const events = await client.events({ types: ["user:deployed"] });
await client.userEvent("deployed", "v42");
for await (const event of events) {
  assert.equal(event.type === "user" && event.name, "deployed");
  break;
}

await client.leave();
await client.closed;
