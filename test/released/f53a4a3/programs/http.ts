/** Lists all members except those of one role. Argument: the address. */

import assert from "node:assert/strict";
import { HttpClient } from "@serf/serf";

const [address = ""] = Deno.args;
using client = new HttpClient({ address: `http://${address}` });

async function namesWithout(role: string): Promise<string[]> {
  const { members } = await client.members({ where: { "role!": role } });
  return members.map(({ name }) => name);
}

assert.deepEqual(await namesWithout("db"), ["a", "b"]);
assert.deepEqual(await namesWithout("web"), ["b"]);
