/**
 * Plug-ins of a real agent, in a cluster with members of HashiCorp's: from `serf plugin
 * install` to its removal, and the faults that need whole processes.
 */

import assert from "node:assert/strict";
import { dirname } from "node:path";
import { SerfProcess } from "../tools/process.ts";
import {
  type Agent,
  type Cluster,
  runCli,
  testCluster,
} from "../tools/e2e/harness.ts";

interface Status {
  readonly in_step: boolean;
  readonly held: { readonly by: string } | null;
  readonly error: { readonly text: string } | null;
}

async function statusOf(agent: Agent, name: string): Promise<Status> {
  const text = await agent.succeed("ours", "plugin", [
    "status",
    name,
    "-format=json",
  ]);
  return JSON.parse(text).plugins[0];
}

/** An agent with a directory of configuration files. */
async function startHub(cluster: Cluster): Promise<[Agent, string]> {
  const folder = dirname(cluster.writeFile("conf/agent.json", "{}"));
  const hub = await cluster.start({
    kind: "ours",
    name: "hub",
    profile: "local",
    extraArgs: [`-config-dir=${folder}`],
  });
  return [hub, folder];
}

function read(path: string): string {
  try {
    return Deno.readTextFileSync(path);
  } catch {
    return "(none)";
  }
}

testCluster(
  "a file follows HashiCorp's members, and not their common death",
  async (cluster, step) => {
    const [hub, folder] = await startHub(cluster);
    const file = `${folder}/servers`;
    const webs = await Promise.all(
      [1, 2, 3, 4].map((i) =>
        cluster.start({
          kind: "hashicorp",
          name: `web${i}`,
          profile: "local",
          tags: { role: "web", port: `808${i}` },
          join: [hub.gossip.text],
        })
      ),
    );
    const all = [1, 2, 3, 4].map((i) => `127.0.0.1:808${i}\n`).join("");

    await step("install", async () => {
      const text = await hub.succeed("ours", "plugin", [
        "install",
        "servers-file",
        "-name=web",
        "-where=role=web",
        `-set=file=${file}`,
        "-set=format=lines",
      ]);
      assert.match(text, /^Wrote .*\/plugin-web\.json\n/);
      await cluster.eventually("all servers are listed", () => {
        const text = read(file);
        return text === all || text;
      });
    });
    await step("a retired one goes", async () => {
      webs[3]?.signal("SIGINT");
      await cluster.eventually("three are left", () => {
        const text = read(file);
        return text === all.replace(/.*8084\n/, "") || text;
      });
    });
    await step(
      "those that die together stay, until they are released",
      async () => {
        const dead = webs.slice(0, 3);
        await Promise.all(dead.map(({ process }) => process.kill()));
        await cluster.eventually(
          "the list is held",
          async () => (await statusOf(hub, "web")).held !== null,
        );
        await cluster.eventually("all are failed", async () => {
          const members = await hub.members();
          return dead.every(({ name }) =>
            members.get(name)?.Status === "failed"
          );
        });
        assert.notEqual(read(file), "");
        await hub.succeed("ours", "plugin", ["release", "web"]);
        await cluster.eventually("none is listed", () => read(file) === "");
      },
    );
    await step("a refused removal leaves the file as it was", async () => {
      const entry = `${folder}/plugin-web.json`;
      await Deno.chmod(entry, 0o600);
      const before = read(entry);
      const broken = cluster.writeFile(
        "conf/broken.json",
        '{"plugins": [{"use": "none"}]}',
      );
      const { code, stdout } = await hub.command("ours", "plugin", [
        "remove",
        "web",
      ]);
      assert.equal(code, 1);
      assert.match(stdout, /There is no plug-in "none"/);
      assert.equal(read(entry), before);
      assert.equal(((await Deno.stat(entry)).mode ?? 0) & 0o777, 0o600);
      await Deno.remove(broken);
    });
    await step("remove", async () => {
      await hub.succeed("ours", "plugin", ["remove", "web"]);
      assert.equal(read(`${folder}/plugin-web.json`), "(none)");
      assert.match(
        await hub.succeed("ours", "plugin", ["status"]),
        /^The agent has no plug-ins/,
      );
    });
    await step("HashiCorp's agent says that it has none", async () => {
      const other = await cluster.start({ kind: "hashicorp", name: "other" });
      const { code, stdout } = await other.command("ours", "plugin", [
        "status",
      ]);
      assert.equal(code, 1);
      assert.match(stdout, /HashiCorp's have none/);
    });
  },
  { needs: ["serf"] },
);

testCluster(
  "a plug-in without the right to write says so, and heals",
  async (cluster) => {
    const file = cluster.writeFile("closed/servers", "old");
    const folder = dirname(file);
    const config = cluster.writeFile(
      "plugins.json",
      JSON.stringify({
        plugins: [
          { use: "servers-file", file, format: "lines" },
          { use: "servers-file", name: "new", file: `${folder}-new/servers` },
        ],
      }),
    );
    Deno.chmodSync(folder, 0o500);
    const rpc = cluster.takeAddress();
    // Root may write everywhere, unless it has lost that capability.
    await using _agent = new SerfProcess([
      ...["agent", "-node=hub", `-config-file=${config}`],
      ...[`-bind=${cluster.takeAddress().text}`, `-rpc-addr=${rpc.text}`],
    ], {
      through: [
        // As the service for systemd has it.
        ...["/bin/sh", "-c", 'umask 077; exec setpriv "$@"', "sh"],
        ...["--bounding-set=-all", "--inh-caps=-all"],
      ],
    });
    const status = async () => {
      const { stdout } = await runCli("ours", [
        "plugin",
        "status",
        "-format=json",
        `-rpc-addr=${rpc.text}`,
      ]);
      return JSON.parse(stdout).plugins as Status[];
    };
    await cluster.eventually("the reason is told", async () => {
      const text = (await status())[0]?.error?.text;
      return /closed\/servers: permission denied for the user .*, set "file" /
        .test(
          text ?? "",
        ) ||
        text;
    });
    assert.equal(read(file), "old");
    Deno.chmodSync(folder, 0o700);
    await cluster.eventually(
      "it heals",
      async () => (await status()).every(({ in_step }) => in_step),
    );
    assert.equal(read(file), "");
    // Other programs can read what was made for them.
    const modeOf = (path: string) => (Deno.statSync(path).mode ?? 0) & 0o777;
    assert.equal(modeOf(`${folder}-new`), 0o755);
    assert.equal(modeOf(`${folder}-new/servers`), 0o644);
  },
  { needs: ["setpriv"] },
);
