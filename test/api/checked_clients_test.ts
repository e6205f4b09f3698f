/**
 * Unknown options of clients that talk to an RPC port. `checked_calls_test.ts` has the
 * other cases, and must do without such a port, because it also runs on Node and Bun.
 */

import assert from "node:assert/strict";
import { HttpClient, RpcClient, SerfNode } from "../../lib/mod.ts";
import { TestAgent } from "../agent/test_agent.ts";
import { FakeRpcPort } from "../tools/command.ts";
import { FakeTarget, member, userEvent } from "../tools/fake_agent.ts";

const { signal } = new AbortController();
const tags = { role: "web" };

Deno.test("a misspelled key or token is refused", async () => {
  const bind = "127.0.0.1:0";
  for (const field of ["encrypt_key", "encryptionKey", "encrypt"]) {
    await assert.rejects(SerfNode.start({ bind, [field]: "KEY" }), {
      name: "TypeError",
      message:
        `start(): options.${field} is unknown. Did you mean "encryptKey"?`,
    });
  }
  await using port = new FakeRpcPort(new FakeTarget());
  const address = port.rpcAddress;
  for (const field of ["authkey", "auth_key", "CA"]) {
    const connecting = RpcClient.connect({ address, [field]: "secret" });
    await assert.rejects(connecting, /is unknown. Did you mean "(authKey|ca)"/);
  }
  const misspelled = { address: `http://${address}`, tokn: "secret" };
  assert.throws(() => new HttpClient(misspelled), /Did you mean "token"/);
});

Deno.test("a client takes objects with more fields than it needs", async () => {
  const agent = new FakeTarget({ memberList: [member("a", { tags })] });
  await using port = new FakeRpcPort(agent);
  const login = { address: port.rpcAddress, token: "for HTTP", cb: "x" };
  using client = await RpcClient.connect(login);
  const context = { signal, requestId: "r1" };
  await (await client.query("load", context)).collect();
  const event = userEvent();
  await client.userEvent(event.name, event.payload, event);
  const state = { since: "", seen: 0 };
  assert.equal((await client.readEvents(state)).lost, 0);
  const [first] = await client.members();
  assert.deepEqual(await client.members(first as object), [first]);
});

Deno.test("a program's own fields are not taken for internal options", async () => {
  await using node = await SerfNode.start({ name: "a", bind: "127.0.0.1:0" });
  node.respondTo("load", () => "idle");
  const job = {
    timeoutMs: 60_000,
    statuses: ["failed"],
    onResult: "print",
    here: "eu",
    there: "us",
  };
  const results = await node.queryResults("load", job);
  assert.deepEqual(results.map(({ output }) => output), ["idle"]);
  const { responses } = await node.query("load", job).collect();
  assert.equal(responses.length, 1);

  await using agent = await TestAgent.start("b");
  using client = await RpcClient.connect({ address: agent.rpcAddress });
  const viaRpc = await client.queryResults("load", job);
  assert.deepEqual(viaRpc.map(({ node }) => node), ["b"]);
});
