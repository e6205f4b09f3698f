/** Drains the agent `a` and asks for results, in the words of this release. Argument: the address. */

import assert from "node:assert/strict";
import { HttpClient, type MemberResultJson } from "@serf/serf";

const [address = ""] = Deno.args;
const client = new HttpClient({ address: `http://${address}` });

await client.request("POST", "/v1/drain", { reason: "new disk" });
for await (const { members } of client.watchMembers({ name: "a" })) {
  if (members[0]?.tags["drain.reason"] === "new disk") break;
}
await client.request("POST", "/v1/drain", { undo: true });

const results: MemberResultJson[] = await client.queryResults("version", {
  tags: { role: "web" },
});
assert.deepEqual(
  results.map(({ node, state, exit_code }) => [node, state, exit_code]),
  [["a", "no-handler", null]],
);
client.close();
