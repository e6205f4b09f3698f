/** Reports a check as Consul's clients do, in the words of this release. Argument: the address. */

import assert from "node:assert/strict";
import { HttpClient, type HttpMember } from "@serf/serf";

const [address = ""] = Deno.args;
const client = new HttpClient({ address: `http://${address}` });

const passed = await fetch(`http://${address}/v1/agent/check/pass/web?dc=dc1`, {
  method: "PUT",
});
assert.equal(passed.status, 200, await passed.text());

const filter = { tags: { role: "web" } };
const getsWork = (member: HttpMember) => member.gets_work === true;
for await (const { members } of client.watchMembers(filter)) {
  if (members.length > 0) break;
}
const { members } = await client.members(filter);
assert.deepEqual(members.filter(getsWork).map(({ name }) => name), ["a"]);
client.close();
