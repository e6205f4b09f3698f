/**
 * Configuration files and flags for our agent and HashiCorp's. Both must start
 * with the same settings and show them in the same way. `test/cmd/agent_test.ts` has
 * recordings of single flags.
 */

import assert from "node:assert/strict";
import { outputSinceSignal, withBoth } from "./both_kinds.ts";
import {
  type Agent,
  type Cluster,
  hasIpv6,
  type Kind,
  KINDS,
  testCluster,
} from "../tools/e2e/harness.ts";

/** The output before the log begins, without the own addresses. */
function startUp(agent: Agent): string {
  const [head = ""] = agent.output.split("==> Log data will now stream in");
  const { port } = agent.gossip;
  return head.replaceAll(agent.rpc.text, "RPC")
    .replaceAll(agent.gossip.text, "GOSSIP")
    .replaceAll(`127.0.0.1:${port}`, "LOOPBACK");
}

/** The settings that `serf info` shows. */
async function settingsIn(agent: Agent): Promise<unknown> {
  const text = await agent.succeed("hashicorp", "info", ["-format=json"]);
  const { agent: self, tags, serf } = JSON.parse(text);
  const { encrypted, members } = serf;
  // HashiCorp's agent lacks these keys.
  delete self.serf_release;
  delete self.drain_storage;
  return { self, tags, encrypted, members };
}

/** Writes the files of a directory; returns its path. */
function writeDirectory(
  cluster: Cluster,
  name: string,
  files: Record<string, unknown>,
): string {
  for (const [file, content] of Object.entries(files)) {
    cluster.writeFile(
      `${name}/${file}`,
      typeof content === "string" ? content : JSON.stringify(content),
    );
  }
  return cluster.writeFile(`${name}/README`, "not read").replace("/README", "");
}

const TOKEN = "s3cret";

/** As a distribution ships it, and what its administrator adds. */
const SHIPPED = {
  "serf.json": `{
  "interface": "lo",
  "profile": "wan",
  "log_level": "warn",
  "tags": {
  }
}
`,
  "site.json": {
    node_name: "web-1",
    tags: { role: "web", dc: "east" },
    rpc_auth: TOKEN,
    leave_on_terminate: true,
    enable_compression: false,
  },
  "serf.json.dpkg-old": "no longer JSON",
};

testCluster(
  "both start alike with a configuration directory from a distribution",
  async (cluster, step) => {
    const directory = writeDirectory(cluster, "etc", SHIPPED);
    const agents: Agent[] = [];
    for (const kind of KINDS) {
      // Only the addresses come from flags: two agents cannot share them.
      agents.push(
        await cluster.start({
          kind,
          name: "",
          logLevel: "",
          host: "0.0.0.0",
          rpcAuth: TOKEN,
          isTokenInFile: true,
          extraArgs: [`-config-dir=${directory}`],
        }),
      );
    }
    const both = async <T>(ask: (agent: Agent) => T | Promise<T>) => {
      const [ours, theirs] = await Promise.all(agents.map(ask)) as [T, T];
      assert.deepEqual(ours, theirs);
      return theirs;
    };

    await step("the start-up table", async () => {
      assert.equal(
        await both(startUp),
        "==> Using interface 'lo' address '127.0.0.1'\n" +
          "==> Starting Serf agent...\n" +
          "==> Starting Serf agent RPC...\n" +
          "==> Serf agent running!\n" +
          "                      Node name: 'web-1'\n" +
          "                      Bind addr: 'LOOPBACK'\n" +
          "                       RPC addr: 'RPC'\n" +
          "                      Encrypted: false\n" +
          "                       Snapshot: false\n" +
          "                        Profile: wan\n" +
          "    Message Compression Enabled: true\n\n",
      );
    });

    await step("members, tags and figures", async () => {
      const members = await both(async (agent) => {
        const [self] = (await agent.members()).values();
        assert.ok(self);
        return { name: self.Name, tags: self.Tags, status: self.Status };
      });
      assert.deepEqual(members, {
        name: "web-1",
        tags: { role: "web", dc: "east" },
        status: "alive",
      });
      assert.deepEqual(await both(settingsIn), {
        self: { name: "web-1" },
        tags: { role: "web", dc: "east" },
        encrypted: "false",
        members: "1",
      });
    });

    await step("the log level, and SIGTERM", async () => {
      const end = await both(async (agent) => {
        await agent.closeRpc();
        agent.signal("SIGTERM");
        const { code } = await cluster.exitOf(agent);
        return { code, said: outputSinceSignal(agent) };
      });
      assert.deepEqual(end, {
        code: 0,
        said:
          "==> Caught signal: terminated\n==> Gracefully shutting down agent...\n",
      });
      for (const { output } of agents) assert.doesNotMatch(output, /\[INFO\]/);
    });
  },
  { needs: ["serf"] },
);

testCluster("files are merged in order, and flags on top", async (cluster) => {
  const settings = await withBoth(async (kind) => {
    const directory = writeDirectory(cluster, `merge-${kind}`, {
      "b.json": {
        node_name: "b",
        tags: { b: "b", both: "b" },
        Profile: "local",
        skip_leave_on_interrupt: true,
      },
      "B.json": { node_name: "B", tags: { both: "B", B: "B" }, protocol: 4.7 },
      "sub.json/inner.json": "not read",
    });
    const last = cluster.writeFile(
      `last-${kind}.json`,
      '{"node_name": "last"} and more',
    );
    const agent = await cluster.start({
      kind,
      name: "",
      tags: { both: "flag", f: "" },
      logLevel: "err",
      extraArgs: [
        "-config-dir",
        directory,
        `-config-file=${last}`,
        "-protocol=0",
        "-rejoin=false",
      ],
    });
    const [self] = (await agent.members()).values();
    await agent.closeRpc();
    agent.signal("SIGINT");
    const { code } = await cluster.exitOf(agent);
    return {
      table: startUp(agent),
      tags: self?.Tags,
      protocol: self?.DelegateCur,
      code,
    };
  });
  assert.deepEqual(settings.tags, { b: "b", B: "B", both: "flag", f: "" });
  assert.equal(settings.protocol, 4);
  assert.equal(settings.code, 1, "SIGINT does not leave");
  assert.match(settings.table, /Node name: 'last'\n/);
  assert.match(settings.table, /Profile: local\n/);
}, { needs: ["serf"] });

testCluster("agents on [::] gossip over IPv6 and IPv4", async (cluster) => {
  /** Starts one that hears both and tells others one of its addresses. */
  const start = async (kind: Kind, name: string, ip: string, seed?: Agent) => {
    const gossip = cluster.takeAddress("::");
    return await cluster.start(
      {
        kind,
        name,
        extraArgs: [`-advertise=${ip}:${gossip.port}`],
        // Joined at the address of the other family than the one it tells.
        join: seed === undefined ? [] : [`127.0.0.1:${seed.gossip.port}`],
      },
      { gossip, rpc: cluster.takeAddress("127.0.0.1") },
    );
  };
  const first = await start("ours", "first", "[::1]");
  const agents = [
    first,
    await start("ours", "four", "127.0.0.1", first),
    await start("hashicorp", "six", "[::1]", first),
  ];
  for (const agent of agents) {
    await cluster.eventually(`${agent.name} sees three`, async () => {
      const members = [...(await agent.members()).values()];
      return members.filter(({ Status }) => Status === "alive").length === 3;
    });
    const log = await cluster.watch(agent, "user");
    for (const sender of agents) {
      await sender.succeed("ours", "event", [
        "-coalesce=false",
        `${sender.name}-${agent.name}`,
      ]);
      await cluster.eventually(
        `${agent.name} hears ${sender.name}`,
        () => log.userEvents(`${sender.name}-${agent.name}`).length === 1,
      );
    }
  }
}, { ignore: !hasIpv6(), needs: ["serf"] });
