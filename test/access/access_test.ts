/** Tokens at the ports of a running agent. */

import assert from "node:assert/strict";
import { digestOf } from "../../lib/access/token_registry.ts";
import { AgentAccess } from "../../lib/access/access.ts";
import { RpcClient } from "../../lib/api/rpc_client.ts";
import { Metrics } from "../../lib/kit/metrics.ts";
import { RPC_METRICS } from "../../lib/net/metrics.ts";
import { RpcServer } from "../../lib/rpc/port/server.ts";
import { RPC_LIMITS } from "../../lib/rpc/limits.ts";
import { recordedLog, TestAgent } from "../agent/test_agent.ts";
import { serf } from "../tools/command.ts";
import { FakeTerminal } from "../tools/fake_terminal.ts";
import { type Folder, tempFolder } from "../tools/folder.ts";
import { run } from "../tools/run.ts";
import { until } from "../tools/until.ts";
import { lacks } from "../tools/programs.ts";
import { FakeTarget } from "../tools/fake_agent.ts";

interface Token {
  readonly name: string;
  readonly allow: readonly string[];
  readonly expires?: string;
}

/** Writes a file in which each token is `token of NAME`, and returns its path. */
function writeTokens(folder: Folder, tokens: readonly Token[]): string {
  const list = tokens.map((token) => ({
    ...token,
    ...(token.name !== "anonymous" &&
      { sha256: digestOf(`token of ${token.name}`).toHex() }),
  }));
  return folder.write("tokens.json", JSON.stringify(list));
}

/** Runs `test` with an agent that has these tokens. */
async function withTokens(
  tokens: readonly Token[],
  test: (agent: TestAgent, folder: Folder, path: string) => Promise<void>,
  rpcAuth = "",
): Promise<void> {
  using folder = tempFolder();
  const tokensFile = writeTokens(folder, tokens);
  await using agent = await TestAgent.start("a", { tokensFile, rpcAuth });
  await test(agent, folder, tokensFile);
}

async function reload(
  { agent }: TestAgent,
  tokensFile: string,
  rpcAuth = "",
): Promise<void> {
  (await agent.access.read({ tokensFile, rpcAuth }))();
}

Deno.test("an agent lets each token do its part, and records the changes", () =>
  withTokens([
    { name: "ci", allow: ["read", "event:deploy", "tags:release"] },
  ], async (a) => {
    await assert.rejects(
      (async () => {
        using client = await a.connect();
        await client.members();
      })(),
      { message: "Authentication required" },
    );
    await assert.rejects(a.connect("token of somebody"), {
      message: /Invalid authentication token/,
    });
    using client = await a.connect("token of ci");
    assert.equal((await client.members()).length, 1);
    await client.userEvent("deploy", "now");
    await client.changeTags({ set: new Map([["release", "7"]]) });
    const refused = /^Permission denied: the token does not allow/;
    await assert.rejects(client.userEvent('x" result=ok\n'), {
      message: refused,
    });
    await assert.rejects(client.changeTags({ delete: ["release", "role"] }), {
      message: /'tags:role'/,
    });
    await assert.rejects(client.join(["127.0.0.1:1"]), { message: refused });
    await assert.rejects(client.listKeys(), { message: refused });
    // The connection has stayed in step.
    assert.equal((await client.members())[0]?.tags?.get("release"), "7");
    const audit = a.lines.filter((line) => line.includes("agent.access:"))
      .map((line) => line.replace(/127\.0\.0\.1:\d+/, "PEER"));
    const by = "agent.access: token=ci from=PEER";
    assert.deepEqual(audit, [
      `[INFO] ${by} change="event deploy" result=ok`,
      `[INFO] ${by} change="tags release" result=ok`,
      `[WARN] ${by} change="event x\\" result=ok\\n" result=refused`,
      `[WARN] ${by} change="tags -release -role" result=refused`,
      `[WARN] ${by} change="join 127.0.0.1:1" result=refused`,
      `[WARN] ${by} change="keys list" result=refused`,
    ]);
    const { changes, denials } = a.agent.metrics.of(RPC_METRICS);
    assert.deepEqual([changes.value, denials.value], [2, 4]);
  }));

Deno.test("serf monitor names the right that is enough for it", () =>
  withTokens([
    { name: "ci", allow: ["read"] },
    { name: "events", allow: ["stream"] },
  ], async (a) => {
    for (const name of ["ci", "events"]) {
      const terminal = new FakeTerminal({ SERF_RPC_AUTH: `token of ${name}` });
      const { code, stdout } = await serf(["monitor"], { agent: a, terminal });
      assert.equal(code, 1);
      assert.match(
        stdout,
        /Permission denied: the token does not allow 'admin'\n$/,
      );
    }
  }));

Deno.test("a reload revokes tokens and ends their streams; a broken file changes nothing", () =>
  withTokens([
    { name: "ci", allow: ["stream", "read"] },
    { name: "other", allow: ["stream", "read"] },
  ], async (a, folder, path) => {
    using ci = await a.connect("token of ci");
    using other = await a.connect("token of other");
    await ci.stream("*", () => {});
    await other.stream("*", () => {});
    folder.write("tokens.json", '[{"name": "ci"');
    await assert.rejects(reload(a, path), {
      message: /^Failed to read tokens file/,
    });
    assert.equal((await ci.members()).length, 1);
    writeTokens(folder, [{ name: "other", allow: ["read", "stream"] }]);
    await reload(a, path);
    await ci.closed;
    assert.equal((await other.members()).length, 1);
    await assert.rejects(a.connect("token of ci"), { message: /Invalid/ });
  }));

Deno.test("a reload closes an open agent, also for clients that are connected", async () => {
  using folder = tempFolder();
  const path = writeTokens(folder, [{ name: "ci", allow: ["read"] }]);
  const refused = { message: "Authentication required" };
  for (
    const [tokensFile, rpcAuth, token] of [
      [path, "", "token of ci"],
      ["", "secret", "secret"],
    ] as const
  ) {
    await using a = await TestAgent.start("a");
    const { access } = a.agent;
    const near = await access.identify(undefined, "unix:///http.sock");
    assert.ok("permissions" in near && near.permissions.allows("leave"));
    using streaming = await a.connect();
    await streaming.stream("*", () => {});
    using idle = await a.connect();
    await idle.userEvent("before");

    await reload(a, tokensFile, rpcAuth);
    await streaming.closed;
    await assert.rejects(idle.userEvent("after"), refused);
    assert.ok(!near.permissions.allows("read"), "a stream over HTTP ends, too");
    using unauthenticated = await a.connect().catch(() => undefined);
    if (unauthenticated) {
      await assert.rejects(unauthenticated.members(), refused);
    }
    using friend = await a.connect(token);
    assert.equal((await friend.members()).length, 1);

    // Another token, and then none.
    await reload(a, "", "other");
    await assert.rejects(friend.members());
    await assert.rejects(a.connect(token), { message: /Invalid/ });
    await reload(a, "", "");
    assert.equal((await idle.members()).length, 1);
  }
});

Deno.test("identify() gives HTTP the same tokens, and clients without one their due", async () => {
  const permissionsOf = async (
    access: AgentAccess,
    token: string | undefined,
    from: string,
  ) => {
    const caller = await access.identify(token, from);
    if ("refused" in caller) return caller.refused;
    const { name, permissions } = caller;
    const allowed = (["read", "stream", "leave"] as const)
      .filter((scope) => permissions.allows(scope));
    return `${name}: ${allowed.join(" ")}`;
  };
  const near = "127.0.0.1:5";
  const socket = "unix:///run/serf.sock";
  const far = "10.0.0.1:5";
  await using open = await TestAgent.start("a");
  for (
    const [token, from, expected] of [
      [undefined, near, "-: read stream"],
      [undefined, "[::1]:5", "-: read stream"],
      [undefined, socket, "-: read stream leave"],
      [undefined, far, "-: read stream"],
      [undefined, `proxy:${near}`, "-: read stream"],
      [undefined, `proxy:${socket}`, "-: read stream"],
      [undefined, "[fd00::1]:5", "-: read stream"],
      ["any", near, "wrong"],
    ] as const
  ) assert.equal(await permissionsOf(open.agent.access, token, from), expected);
  await withTokens([
    { name: "ci", allow: ["leave"] },
    { name: "old", allow: ["leave"], expires: "2020-01-01T00:00:00Z" },
    { name: "anonymous", allow: ["read"] },
  ], async ({ agent }) => {
    for (
      const [token, from, expected] of [
        [undefined, near, "-: read"],
        [undefined, far, "-: read"],
        ["token of ci", far, "ci: leave"],
        ["token of old", near, "expired"],
        ["token of anonymous", near, "wrong"],
        ["", near, "wrong"],
        ["master", far, "rpc_auth: read stream leave"],
      ] as const
    ) assert.equal(await permissionsOf(agent.access, token, from), expected);
  }, "master");
  await using closed = await TestAgent.start("b", { rpcAuth: "master" });
  assert.equal(
    await permissionsOf(closed.agent.access, undefined, near),
    "-: ",
  );
});

Deno.test("wrong tokens at one port delay tokens at the other", async () => {
  const metrics = new Metrics();
  const { delayedAuths, wrongTokens } = metrics.of(RPC_METRICS);
  const settings = { rpcAuth: "master", tokensFile: "" };
  const access = await AgentAccess.open(settings, recordedLog().log, metrics, {
    ...RPC_LIMITS,
    guessesPerSource: { perSecond: 0, burst: 2 },
    waitingTokensPerSourceMax: 2,
  });
  const server = new RpcServer({
    target: new FakeTarget({ access, metrics }),
    at: { host: "127.0.0.1", port: 0 },
  });
  const connect = () =>
    RpcClient.connect({
      address: `127.0.0.1:${server.port}`,
      authKey: "master",
    });
  (await connect()).close();
  const from = "127.0.0.1:5";
  for (let i = 0; i < 2; i++) await access.identify(`guess ${i}`, from);
  assert.deepEqual([wrongTokens.value, delayedAuths.value], [2, 0]);
  // Even the right token must wait now, at both ports.
  const connecting = assert.rejects(connect());
  await until("the token is held", () => delayedAuths.value === 1);
  access.identify("master", from);
  assert.equal(delayedAuths.value, 2);
  assert.deepEqual(await access.identify("master", from), { refused: "busy" });
  // Other sources do not wait.
  assert.ok(!("refused" in await access.identify("master", "10.0.0.2:5")));
  await server.shutdown();
  await connecting;
  access.close();
});

Deno.test({
  name: "HashiCorp's client gains permissions by its token, and reads refusals",
  ignore: lacks("serf"),
  fn: () =>
    withTokens([{ name: "ci", allow: ["event:*"] }], async (a) => {
      const theirs = async (command: string, ...args: string[]) => {
        const flags = [`-rpc-addr=${a.rpcAddress}`, "-rpc-auth=token of ci"];
        const { code, stdout, stderr } = await run(
          ["serf", command, ...flags, ...args],
        );
        return `${code} ${stdout}${stderr}`;
      };
      assert.match(await theirs("event", "deploy"), /^0 Event 'deploy' disp/);
      const refusals: [command: string, scope: string, ...args: string[]][] = [
        ["members", "read"],
        ["join", "join", "127.0.0.1:1"],
        ["info", "read"],
        ["keys", "keys", "-list"],
        ["leave", "leave"],
        ["force-leave", "force-leave", "x"],
        ["query", "query:load", "load"],
        ["monitor", "stream"],
        ["tags", "tags:x", "-set", "x=y"],
      ];
      for (const [command, scope, ...args] of refusals) {
        const text = await theirs(command, ...args);
        assert.match(text, /^1 /, command);
        assert.ok(
          text.includes(`the token does not allow '${scope}'`),
          `${command}: ${text}`,
        );
      }
      await until(
        "the event",
        () => a.lines.some((line) => line.endsWith("user-event: deploy")),
      );
    }),
});
