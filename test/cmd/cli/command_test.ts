import assert from "node:assert/strict";
import { RpcServer } from "../../../lib/rpc/port/server.ts";
import { HeldClock } from "../../net/held_clock.ts";
import { FakeRpcPort, NOBODY, serf } from "../../tools/command.ts";
import { FakeTarget } from "../../tools/fake_agent.ts";
import { FakeTerminal } from "../../tools/fake_terminal.ts";
import { tempFolder } from "../../tools/folder.ts";

Deno.test("a command that cannot reach an agent tells people how to fix it", async () => {
  await using agent = new FakeRpcPort(new FakeTarget(), "key");
  using otherServer = Deno.listen({ hostname: "127.0.0.1", port: 0 });
  (async () => {
    for await (const connection of otherServer) connection.close();
  })();
  const here = agent.rpcAddress;
  const cases: readonly (readonly [address: string, RegExp, ...string[]])[] = [
    [NOBODY.rpcAddress, /^No agent accepts commands at this address\./],
    ["unix:///nowhere", /^No agent accepts commands/],
    ["7373", /^-rpc-addr takes HOST:PORT/],
    ["127.0.0.1", /^-rpc-addr takes HOST:PORT/],
    ["http://127.0.0.1:7373", /^-rpc-addr takes .* no other URL/s],
    ["http://127.0.0.1", /^-rpc-addr takes HOST:PORT/],
    ["127.0.0.1:7373:7373", /^-rpc-addr takes HOST:PORT/],
    ["::1", /^-rpc-addr takes .* \[::1\]:7373/],
    [
      `127.0.0.1:${otherServer.addr.port}`,
      /^Something answers here, but not the RPC port/,
    ],
    [here, /^Give a token with -rpc-auth.*serf token create/s],
    [
      here,
      /^It is neither the agent's rpc_auth .*serf reload/s,
      "-rpc-auth=wrong",
    ],
  ];
  for (const [address, hint, ...flags] of cases) {
    const args = ["members", `-rpc-addr=${address}`, ...flags];
    const terminal = new FakeTerminal();
    terminal.isTerminal = true;
    const seen = await serf(args, { terminal });
    assert.match(seen.stderr, hint);
    // Programs read what HashiCorp's command prints. Only the mail of cron gets a hint.
    const { code, stdout, stderr } = await serf(args);
    assert.deepEqual([code, stdout], [1, seen.stdout]);
    assert.match(
      stderr,
      stdout.includes("Authentication required")
        ? /^Authentication required: give a token .*\n$/
        : /^$/,
    );
    assert.match(stdout, /^Error .*\n$/);
  }
});

Deno.test(
  "a command that gives an order waits for an agent that is just starting",
  { ignore: Deno.build.os === "windows" },
  async () => {
    using folder = tempFolder();
    const path = folder.at("s");
    let server: RpcServer | undefined;
    // The command gives up after a time on this clock.
    using _clock = new HeldClock();
    // The agent starts when the first attempt has failed.
    const { connect } = Deno;
    const connectOrStart = (to: Deno.UnixConnectOptions) =>
      connect(to).catch((error) => {
        server ??= new RpcServer({ target: new FakeTarget(), at: { path } });
        throw error;
      });
    Object.assign(Deno, { connect: connectOrStart });
    try {
      const agent = { rpcAddress: `unix://${path}` };
      const { code, stdout } = await serf(["event", "deploy"], { agent });
      assert.equal(code, 0, stdout);
    } finally {
      Object.assign(Deno, { connect });
      await server?.shutdown();
    }
  },
);
