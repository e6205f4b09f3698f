/** Sets a tag with a space, and selects by it. Argument: the RPC port of `a`. */

import assert from "node:assert/strict";
import { RpcClient } from "@serf/serf/rpc";

const [address = ""] = Deno.args;
using client = await RpcClient.connect({ address });

await client.changeTags({ set: { os: "Debian 12" } });
const found = await client.members({ tags: { os: "Debian 12" } });
assert.deepEqual(found.map(({ name }) => name), ["a"]);
assert.deepEqual(await client.members({ tags: { os: "Debian" } }), []);

await client.leave();
await client.closed;
