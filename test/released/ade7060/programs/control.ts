/** Asks all members for results, in the words of this release. Argument: the control port of `a`. */

import assert from "node:assert/strict";
import { type ResultState, RpcClient } from "@serf/serf/rpc";

const [address = ""] = Deno.args;
using client = await RpcClient.connect({ address });

const results = await client.queryResults("version", { nodes: ["a", "n9"] });
const states: ResultState[] = results.map(({ state }) => state);
assert.deepEqual(states, ["no-handler", "no-answer"]);

const [member] = await client.members({ name: "a" });
assert.equal(JSON.parse(JSON.stringify(member)).tags.role, "web");
await client.leave();
await client.closed;
