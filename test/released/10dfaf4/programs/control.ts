/** Asks for results with the filters and options that this release added. Argument: the control port of `a`. */

import assert from "node:assert/strict";
import { RpcClient } from "@serf/serf/rpc";

const [address = ""] = Deno.args;
using client = await RpcClient.connect({ address });

const away: string[] = [];
const results = await client.queryResults("version", {
  tags: { role: "web" },
  onAway: (names) => away.push(...names),
});
assert.deepEqual(results.map(({ node, state }) => [node, state]), [
  ["a", "no-handler"],
]);
assert.deepEqual(away, []);

assert.deepEqual(await client.queryResults("version", { nodes: [] }), []);
await assert.rejects(
  client.queryResults("version", { tags: { role: "" } }),
  RangeError,
);
await client.leave();
await client.closed;
