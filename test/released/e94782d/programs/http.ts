/** Looks for failed members, as a monitoring script does. Argument: the address. */

import assert from "node:assert/strict";
import { HttpClient } from "@serf/serf";

const [address = ""] = Deno.args;
using client = new HttpClient({ address: `http://${address}` });

const { members } = await client.members({ where: { status: "failed" } });
assert.deepEqual(members, []);

await client.userEvent("checked", `${members.length}`);
