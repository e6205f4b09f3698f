/** `serf join` with real agents. Its answers for HashiCorp's are captured calls. */

import assert from "node:assert/strict";
import { TestAgent } from "../agent/test_agent.ts";
import { serf } from "../tools/command.ts";

Deno.test("serf join says if only the agent itself has answered", async () => {
  await using a = await TestAgent.start("a");
  await using b = await TestAgent.start("b");
  const join = async (...args: string[]) => {
    const { code, stdout } = await serf(["join", ...args], { agent: b });
    return [code, stdout];
  };
  // Without a port, it is b's own. Scripts do this on each machine, so it is no error.
  assert.deepEqual(await join("127.0.0.1"), [
    0,
    "Only this agent itself has answered, so it has not joined any other.\n" +
    "An address without a port means the agent's own gossip port.\n",
  ]);
  assert.deepEqual(await join("-format=json", b.gossipAddress), [
    0,
    '{\n  "contacted": 1,\n  "alone": true\n}\n',
  ]);
  assert.deepEqual(await join(b.gossipAddress, a.gossipAddress), [
    0,
    "Successfully joined cluster by contacting 2 nodes.\n",
  ]);
});

Deno.test("serf join names a conflict of names, until it is solved", async () => {
  await using own = await TestAgent.start("web");
  await using twin = await TestAgent.start("web");
  await using other = await TestAgent.start("db");
  const join = ({ gossipAddress }: TestAgent, ...flags: string[]) =>
    serf(["join", ...flags, gossipAddress], { agent: own });
  const warning =
    `The agent at ${twin.gossipAddress} is called "web", like this one. ` +
    "Give one of them another name, with -node or node_name, and restart it.\n";
  const text = await join(twin);
  assert.deepEqual(
    [text.code, text.stdout, text.stderr],
    [0, "This agent has not joined any other.\n", warning],
  );
  assert.equal((await join(twin, "-format=json")).stderr, warning);
  assert.equal((await join(other)).stderr, "");
});
