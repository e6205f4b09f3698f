/** Selects members with `where`, as this release added it. Argument: the RPC port of `a`. */

import assert from "node:assert/strict";
import { RpcClient } from "@serf/serf/rpc";

const [address = ""] = Deno.args;
using client = await RpcClient.connect({ address });

const others = await client.members({ where: { "role!": "web" } });
assert.deepEqual(others.map(({ name }) => name), ["b"]);

const where = { role: "web|api", status: "alive" };
const results = await client.queryResults("version", { where });
assert.deepEqual(results.map(({ node, state }) => [node, state]), [
  ["a", "no-handler"],
]);
const replies = await client.query("version", {
  where: { "name!": "a" },
  acks: true,
});
for await (const { kind, from } of replies) {
  assert.deepEqual([kind, from], ["ack", "b"]);
  break;
}

await assert.rejects(client.members({ where: { role: "(" } }), SyntaxError);
await assert.rejects(
  client.queryResults("version", { where: { role: "web|" } }),
  RangeError,
);
await client.leave();
await client.closed;
