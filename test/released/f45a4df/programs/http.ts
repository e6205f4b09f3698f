/** Reads the first list of a watch, as a load balancer's script does. Argument: the address. */

import assert from "node:assert/strict";
import { HttpClient } from "@serf/serf";

const [address = ""] = Deno.args;
using client = new HttpClient({ address: `http://${address}` });

const lists = client.watchMembers({ where: { role: "web" } });
for await (const { members } of lists) {
  assert.deepEqual(members.map(({ name }) => name), ["a"]);
  break;
}
