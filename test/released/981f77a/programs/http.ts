/** Lists the members with their tags, and sends a user event. Argument: the address. */

import assert from "node:assert/strict";
import { HttpClient } from "@serf/serf";

const [address = ""] = Deno.args;
using client = new HttpClient({ address: `http://${address}` });

const { members } = await client.members({ where: { role: "web" } });
assert.deepEqual(
  members.map(({ name, status, tags }) => [name, status, tags.role]),
  [["a", "alive", "web"]],
);

await client.userEvent("listed", `${members.length}`);
