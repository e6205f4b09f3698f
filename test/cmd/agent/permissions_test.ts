import assert from "node:assert/strict";
import { agentNeeds } from "../../../cmd/agent/permissions.ts";
import { DEFAULT_SETTINGS } from "../../../lib/agent/config/table.ts";
import { RpcClient } from "../../../lib/api/rpc_client.ts";
import { parseHandler } from "../../../lib/parts/handlers/spec.ts";
import { TestAgent } from "../../agent/test_agent.ts";
import { serf } from "../../tools/command.ts";
import { FakeTerminal } from "../../tools/fake_terminal.ts";
import { tempFolder } from "../../tools/folder.ts";
import { until } from "../../tools/until.ts";

Deno.test("agentNeeds() follows from the files and scripts that are named", () => {
  const plain = { ...DEFAULT_SETTINGS, eventHandlers: [] };
  const usual = { hasConfigFiles: false, isInit: false };
  const files = ["read", "write"];
  const cases: readonly [
    Partial<typeof DEFAULT_SETTINGS>,
    ...string[],
  ][] = [
    [{}],
    [{ bodiesDir: "b" }, ...files],
    [{ keyringFile: "k" }, ...files],
    [{ snapshotPath: "s" }, ...files],
    [{ tagsFile: "t" }, ...files],
    [{ rpcAddr: "unix:///run/serf.sock" }, ...files],
    [{ httpAddr: "unix:///run/serf/http.sock" }, ...files],
    [{ eventLog: "e" }, ...files],
    [{ enableSyslog: true }],
    [{ retryJoin: ["10.0.0.1"] }],
    [{ startJoin: ["file:7946"] }],
    [{ retryJoin: ["srv:_serf._udp.example.com"] }],
    [{ startJoin: ["https://example.com/seeds"] }, "env"],
    [{ retryJoin: ["file:/etc/serf/seeds"] }, "read"],
    [{ startJoin: ["k8s:service=serf"] }, "read", "env"],
    [{ retryJoin: ["exec:seeds.sh"] }, "run"],
    [{ eventHandlers: [parseHandler("true")] }, "run"],
  ];
  for (const [settings, ...needs] of cases) {
    const given = { ...plain, ...settings };
    assert.deepEqual(agentNeeds(given, usual), ["sys", ...needs]);
  }
  assert.deepEqual(agentNeeds(plain, { ...usual, isInit: true }), [
    ...["sys", "run"],
  ]);
  // A configuration file may bring scripts and plug-ins at a reload.
  assert.deepEqual(agentNeeds(plain, { ...usual, hasConfigFiles: true }), [
    ...["sys", "read", "write", "run", "env"],
  ]);
});

Deno.test("a command gives up everything once it is connected", async () => {
  const terminal = new FakeTerminal();
  assert.equal((await serf(["members"], { terminal })).code, 0);
  assert.deepEqual(terminal.kept, []);
});

Deno.test({
  name: "only a staged push over a Unix socket keeps its access to files",
  ignore: Deno.build.os === "windows",
  async fn(): Promise<void> {
    using folder = tempFolder({ "app.conf": "new" });
    const socket = `unix://${folder.at("s")}`;
    await using overSocket = await TestAgent.start("a", { rpcAddr: socket });
    await using overTcp = await TestAgent.start("b");
    const push = ["config", "push", "app", folder.at("app.conf")];
    const files = ["read", "write"];
    for (
      const [agent, args, kept] of [
        [overSocket, [...push, "-canary=nobody"], files],
        [overSocket, ["config", "rollback", "-batch=1", "app"], files],
        [overSocket, ["rollout", "-resume", "config:app"], files],
        [overSocket, ["rollout", "-resume", "deploy"], []],
        [overSocket, push, []],
        [overTcp, [...push, "-canary=nobody"], []],
      ] as const
    ) {
      const terminal = new FakeTerminal();
      await serf(args, { agent, terminal });
      assert.deepEqual(terminal.kept, kept, args.join(" "));
    }
  },
});

Deno.test("an agent gives up what its flags do not name once it runs", async () => {
  using folder = tempFolder({ "a.json": "{}" });
  for (
    const [flags, kept] of [
      [[], ["sys"]],
      [
        [`-config-file=${folder.at("a.json")}`],
        ["sys", "read", "write", "run", "env"],
      ],
    ] as const
  ) {
    const terminal = new FakeTerminal();
    const addresses = ["-bind=127.0.0.1:0", "-rpc-addr=127.0.0.1:0"];
    const args = ["agent", "-node=n1", ...addresses, ...flags];
    const ended = serf(args, { terminal });
    const rpcAddr = () => /RPC addr: '(.*)'/.exec(terminal.stdout)?.[1];
    await until("the agent runs", () => rpcAddr() !== undefined);
    assert.deepEqual(terminal.kept, kept);
    using client = await RpcClient.connect({ address: rpcAddr() ?? "" });
    await client.leave();
    await ended;
  }
});
