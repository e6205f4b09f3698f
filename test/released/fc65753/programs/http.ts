/** Follows the web servers, and catches a malformed expression. Argument: the address. */

import assert from "node:assert/strict";
import { HttpClient, HttpClientError } from "@serf/serf";

const [address = ""] = Deno.args;
using client = new HttpClient({ address: `http://${address}` });

const tags = { role: "web" };
for await (const { members } of client.watchMembers({ tags })) {
  if (members.length === 0) continue;
  assert.deepEqual(
    members.map(({ name, gets_work }) => [name, typeof gets_work]),
    [["a", "boolean"]],
  );
  break;
}

await assert.rejects(
  client.queryResults("version", { tags: { role: "(" } }),
  (error) => error instanceof HttpClientError && error.status === 400,
);
