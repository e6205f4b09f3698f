/** Lists the live members of a role. Argument: the address. */

import assert from "node:assert/strict";
import { HttpClient } from "@serf/serf";

const [address = ""] = Deno.args;
using client = new HttpClient({ address: `http://${address}` });

const { members } = await client.members({ where: { role: "web" } });
assert.deepEqual(members.map(({ name }) => name), ["a"]);
