/** Connects without a scheme, and lists the members. Argument: `HOST:PORT`. */

import assert from "node:assert/strict";
import { HttpClient } from "@serf/serf";

const [address = ""] = Deno.args;
using client = new HttpClient({ address });

const { members } = await client.members();
assert.deepEqual(members.map(({ name }) => name), ["a", "b"]);
