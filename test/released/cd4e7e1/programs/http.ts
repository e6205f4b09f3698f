/** Follows the agent `a` over HTTP, and reports to its `ttl` check. Argument: `HOST:PORT`. */

import assert from "node:assert/strict";
import { HttpClient, HttpClientError } from "@serf/serf";

const [address = ""] = Deno.args;
using client = new HttpClient({ address: `http://${address}` });

await client.request("PUT", "/v1/checks/web", { state: "passing" });
const { members } = await client.members({ where: { "role!": "web" } });
assert.deepEqual(members.map(({ name }) => name), ["b"]);
const webs = client.watchMembers({ tags: { role: "web" } });
for await (const { members, held } of webs) {
  if (held?.by === "cold" || !members[0]?.gets_work) continue;
  assert.deepEqual(members.map(({ name }) => name), ["a"]);
  break;
}

const heard = (async () => {
  for await (const event of client.events({ types: "user" })) {
    return [event.type, event.data.name, event.data.payload];
  }
  return [];
})();
// A stream shows only what happens after its start.
const timer = setInterval(() => client.userEvent("ping", "v1"), 100);
assert.deepEqual(await heard, ["user", "ping", "v1"]);
clearInterval(timer);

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
