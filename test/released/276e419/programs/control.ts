/** Asks the agent `a` who gets work, in the words of this release. Argument: its control port. */

import assert from "node:assert/strict";
import { RpcClient, type WorkReport } from "@serf/serf/rpc";

const [address = ""] = Deno.args;
using client = await RpcClient.connect({ address });

const work: WorkReport | undefined = (await client.why("a")).work;
assert.equal(work?.gets_work, true);
assert.ok(Array.isArray(work.lists));
assert.equal(typeof work.text, "string");

const { uid, gid, plugins } = await client.plugins();
assert.deepEqual([uid, gid, plugins], [Deno.uid(), Deno.gid(), []]);
await client.leave();
await client.closed;
