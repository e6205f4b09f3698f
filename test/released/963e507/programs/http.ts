/** Asks for results from a role that has no members. Argument: the address. */

import assert from "node:assert/strict";
import { HttpClient } from "@serf/serf";

const [address = ""] = Deno.args;
using client = new HttpClient({ address: `http://${address}` });

const results = await client.queryResults("uptime", { where: { role: "db" } });
assert.deepEqual(results, []);
