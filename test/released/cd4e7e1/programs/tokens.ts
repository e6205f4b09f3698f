/** Uses the agent `b`, which has a token. Arguments: its RPC address, its HTTP address, the token. */

import assert from "node:assert/strict";
import { HttpClient, HttpClientError, RpcClient } from "@serf/serf";

const [rpc = "", http = "", token = ""] = Deno.args;
const hasStatus = (status: number) => (error: unknown) =>
  error instanceof HttpClientError && error.status === status;

using anonymous = new HttpClient({ address: `http://${http}` });
await assert.rejects(anonymous.userEvent("ping", "v1"), hasStatus(401));

using client = new HttpClient({ address: `http://${http}`, token });
await client.userEvent("ping", "v1");
const results = await client.queryResults("version", { nodes: ["b"] });
assert.deepEqual(results.map(({ node, state }) => [node, state]), [
  ["b", "no-handler"],
]);

using control = await RpcClient.connect({ address: rpc, authKey: token });
const drained = async () =>
  (await control.members({ where: { drain: "yes" } })).map(({ name }) => name);
const path = "/v1/members/b/actions";
const { actions } = await client.request<{ actions: { action: string }[] }>(
  "GET",
  path,
);
assert.deepEqual(actions.map(({ action }) => action), ["drain"]);
await client.request("POST", path, { action: "drain", reason: "new disk" });
assert.deepEqual(await drained(), ["b"]);
await assert.rejects(
  client.request("POST", path, { action: "undo", reason: "done" }),
  hasStatus(400),
);
await client.request("POST", path, { action: "undo" });
assert.deepEqual(await drained(), []);
