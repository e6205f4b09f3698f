/** Filters with the deprecated type, which needs no `where`. Argument: the RPC port of `a`. */

import assert from "node:assert/strict";
import { type MemberFilter, RpcClient } from "@serf/serf/rpc";

const [address = ""] = Deno.args;
using client = await RpcClient.connect({ address });

const filter: MemberFilter = {
  name: "",
  status: "alive",
  tags: new Map([["role", "web"]]),
};
const webs = await client.members(filter);
assert.deepEqual(webs.map(({ name }) => name), ["a"]);

const job = { where: { role: "web" }, statuses: ["open"] };
const results = await client.queryResults("version", job);
assert.deepEqual(results.map(({ node, state }) => [node, state]), [
  ["a", "no-handler"],
]);
await client.leave();
await client.closed;
