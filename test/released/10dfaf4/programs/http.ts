/** Reads the summary of a role through a drain, as this release added it. Argument: the address. */

import assert from "node:assert/strict";
import { HttpClient } from "@serf/serf";

interface Role {
  readonly role: string;
  readonly servers: number;
  readonly serving: number;
  readonly members: readonly { name: string; state: string }[];
}

const [address = ""] = Deno.args;
using client = new HttpClient({ address: `http://${address}` });

/** Waits until the role `web` has this many servers that get traffic. */
async function webWith(serving: number): Promise<Role> {
  while (true) {
    const { roles } = await client.request<{ roles: Role[] }>(
      "GET",
      "/v1/roles",
    );
    const web = roles.find(({ role }) => role === "web");
    if (web?.serving === serving) return web;
    await new Promise((resolve) => setTimeout(resolve, 100));
  }
}

assert.equal((await webWith(1)).servers, 1);
await client.request("POST", "/v1/drain", { reason: "new disk" });
const { members } = await webWith(0);
assert.deepEqual(members.map(({ name, state }) => [name, state]), [
  ["a", "drained"],
]);
await client.request("POST", "/v1/drain", { undo: true });
await webWith(1);

assert.deepEqual(await client.queryResults("version", { nodes: [] }), []);
await assert.rejects(
  client.queryResults("version", { tags: { role: "" } }),
  RangeError,
);
