import assert from "node:assert/strict";
import { RpcServer } from "../../lib/control/port/server.ts";
import { FakeTarget, member } from "../../test/tools/fake_agent.ts";
import { LoadClient, MEMBERS } from "./rpc_load.ts";

Deno.test("LoadClient.repeat() counts the answers of a server", async () => {
  const target = new FakeTarget();
  target.memberList = [member("b"), member("a")];
  let asked = 0;
  const members = target.members.bind(target);
  target.members = () => {
    asked++;
    return members();
  };
  const server = new RpcServer({
    target,
    at: { host: "127.0.0.1", port: 0 },
  });
  const at = { host: "127.0.0.1", port: server.port };
  const client = await LoadClient.open(at);
  assert.deepEqual(await client.memberNames(), ["a", "b"]);
  asked = 0;
  const answers = await client.repeat(MEMBERS, 3, performance.now() + 1);
  assert.ok(asked >= 3, "all requests in flight are sent at least once");
  assert.equal(answers, asked);
  client.close();
  await server.shutdown();
});
