/** Reloads the agent, and looks for plug-ins that need attention. Argument: the RPC port of `a`. */

import assert from "node:assert/strict";
import { RpcClient } from "@serf/serf/rpc";

const [address = ""] = Deno.args;
using client = await RpcClient.connect({ address });

const { changed, problems } = await client.reloadReport();
assert.deepEqual([changed, problems], [[], []]);

const { plugins } = await client.plugins();
assert.deepEqual(plugins.flatMap(({ error }) => error?.next ?? []), []);

await client.leave();
await client.closed;
