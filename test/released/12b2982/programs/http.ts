/** Selects members with `where`, as this release added it. Argument: the address. */

import assert from "node:assert/strict";
import { HttpClient, HttpClientError } from "@serf/serf";

const [address = ""] = Deno.args;
using client = new HttpClient({ address: `http://${address}` });

const others = { where: { "role!": "web" } };
for await (const { members } of client.watchMembers(others)) {
  if (members.length === 0) continue;
  assert.deepEqual(members.map(({ name }) => name), ["b"]);
  break;
}

const results = await client.queryResults("version", {
  where: { role: "web|api", status: "alive" },
});
assert.deepEqual(results.map(({ node, state }) => [node, state]), [
  ["a", "no-handler"],
]);

await assert.rejects(
  client.queryResults("version", { where: { role: "(" } }),
  (error) => error instanceof HttpClientError && error.status === 400,
);
assert.equal(
  typeof await client.request<string>("GET", "/v1/status/leader"),
  "string",
);
