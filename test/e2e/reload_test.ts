/** Reloads of whole agents: by SIGHUP, which HashiCorp's knows, too, and by `serf reload`. */

import assert from "node:assert/strict";
import { withBoth } from "./both_kinds.ts";
import {
  type Agent,
  type Cluster,
  type Kind,
  runCli,
  testCluster,
} from "../tools/e2e/harness.ts";
import { tempFolder } from "../tools/folder.ts";

/** An agent with a file of its own, which can be changed. */
class Reloadable {
  private constructor(
    readonly cluster: Cluster,
    readonly agent: Agent,
    readonly file: string,
  ) {}

  static async start(
    cluster: Cluster,
    kind: Kind,
    config: unknown,
  ): Promise<Reloadable> {
    const file = cluster.writeFile(
      `reload-${kind}-${crypto.randomUUID()}.json`,
      JSON.stringify(config),
    );
    const agent = await cluster.start({
      kind,
      name: "n1",
      logLevel: "",
      extraArgs: [`-config-file=${file}`],
    });
    return new Reloadable(cluster, agent, file);
  }

  /**
   * Reloads with another file; returns what the agent says to it, without its
   * log.
   */
  async reload(config: unknown, until: string): Promise<string> {
    const { agent, cluster } = this;
    // A line and its end may be read one after the other.
    await cluster.eventually(
      `${agent.kind} has finished its line`,
      () => agent.output.endsWith("\n"),
    );
    const before = agent.output.length;
    Deno.writeTextFileSync(
      this.file,
      typeof config === "string" ? config : JSON.stringify(config),
    );
    agent.signal("SIGHUP");
    const said = () => agent.output.slice(before);
    await cluster.eventually(
      `${agent.kind} says ${until}`,
      () => {
        const text = said();
        return text.includes(until) && text.endsWith("\n") || text;
      },
    );
    return said().replaceAll(/^ {4}\d{4}\/.*\n/gm, "")
      .replaceAll(this.file, "FILE");
  }

  async tags(): Promise<Record<string, string> | undefined> {
    return (await this.agent.members()).get("n1")?.Tags;
  }
}

testCluster("SIGHUP reloads, again and again", async (cluster) => {
  const transcript = await withBoth(async (kind) => {
    const node = await Reloadable.start(cluster, kind, {
      tags: { a: "1" },
      log_level: "debug",
    });
    const said: string[] = [];
    await hasTags(node, '{"a":"1"}');
    said.push(await node.reload({ tags: { b: "2" } }, "Reloading"));
    await hasTags(node, '{"b":"2"}');
    said.push(await node.reload('{"tagz": {}, "x": 1}', "Failed to reload"));
    await hasTags(node, '{"b":"2"}');
    said.push(await node.reload({ role: "web" }, "Deprecation"));
    await hasTags(node, '{"role":"web"}');
    // Our additional messages about the same errors.
    return said.join("").replaceAll(/^ {4}line .*\n/gm, "");
  });
  assert.equal(
    transcript,
    "==> Caught signal: hangup\n==> Reloading configuration...\n" +
      "==> Caught signal: hangup\n==> Reloading configuration...\n" +
      "==> Error decoding 'FILE': 1 error(s) decoding:\n\n" +
      "* '' has invalid keys: tagz, x\n==> Failed to reload configs\n" +
      "==> Caught signal: hangup\n==> Reloading configuration...\n" +
      "==> Deprecation warning: 'Role' has been replaced with 'Tags'\n",
  );
}, { needs: ["serf"] });

/** Waits for the tags of an agent. */
function hasTags(node: Reloadable, text: string): Promise<unknown> {
  return node.cluster.eventually(`${node.agent.kind} has ${text}`, async () => {
    const tags = JSON.stringify(await node.tags());
    return tags === text || tags;
  });
}

testCluster(
  "our reload keeps the changes of `serf tags`",
  async (cluster) => {
    const node = await Reloadable.start(cluster, "ours", {
      tags: { a: "1", b: "1", c: "1" },
    });
    const changes = ["-set", "a=2", "-set", "d=2", "-delete", "c"];
    await node.agent.succeed("ours", "tags", changes);
    await hasTags(node, '{"a":"2","b":"1","d":"2"}');
    await node.reload(
      { tags: { a: "1", b: "3", c: "1" } },
      "agent: Reload keeps what 'serf tags' has changed: set: a, d; deleted: c",
    );
    await hasTags(node, '{"a":"2","b":"3","d":"2"}');
    await node.reload(
      { tags: { a: "3", b: "3", c: "1" } },
      "agent: Edited settings replace what 'serf tags' had changed: a",
    );
    await hasTags(node, '{"a":"3","b":"3","d":"2"}');
  },
);

testCluster(
  "a reload of ours names what has to wait, and closes doors",
  async (cluster) => {
    const http = cluster.takeAddress().text;
    const node = await Reloadable.start(cluster, "ours", { http_addr: http });
    const late = { http_addr: http, profile: "wan", label: "x" };
    const said = await node.reload({ ...late, tags: { a: "b" } }, "Restart");
    assert.equal(
      said.split("\n").at(-3),
      "==> Changed, but used only after a restart: profile, label",
    );
    const status = async (host: string) => {
      const [, port = ""] = http.split(":");
      using conn = await Deno.connect({ hostname: "127.0.0.1", port: +port });
      const request = `GET /v1/members HTTP/1.1\r\nHost: ${host}\r\n` +
        "Connection: close\r\n\r\n";
      await conn.write(new TextEncoder().encode(request));
      const answer = await new Response(conn.readable).text();
      return answer.split(" ")[1];
    };
    const { agent } = node;
    const reload = async (settings: unknown) => {
      Deno.writeTextFileSync(node.file, JSON.stringify(settings));
      return await agent.command("ours", "reload");
    };
    assert.equal(await status("serf.example.com"), "421");
    const opened = {
      http_addr: http,
      http: { allow_hosts: ["serf.example.com"] },
    };
    const { code, stdout } = await reload({ ...opened, profile: "wan" });
    assert.equal(
      stdout,
      "Reloaded. Changed: tags, http.allow_hosts\n" +
        "Used only after a restart: profile\n" +
        "Before the restart, run 'serf agent -check' with the agent's flags. As root, add -user=USER with the agent's user\n",
    );
    assert.equal(code, 0);
    assert.equal(await status("serf.example.com"), "200");
    const closed = await reload({ ...opened, rpc_auth: "secret", label: "x" });
    assert.equal(closed.code, 1);
    assert.match(
      closed.stdout,
      /^Reloaded\. Changed: rpc_auth\nError reloading: Restart the agent: label affects access.*\nBefore the restart.*\nWarning: Every user /,
    );
    assert.equal(await status("serf.example.com"), "401");
    const event = await agent.command("ours", "event", ["hack"]);
    assert.match(event.stdout, /Authentication required/);
    const pid = `-pid=${agent.process.pid}`;
    Deno.writeTextFileSync(node.file, "{}");
    const told = await agent.succeed("ours", "reload", [pid]);
    assert.match(told, /^The agent cannot be asked: Authentication required\n/);
    await cluster.eventually(
      "the HTTP port is closed",
      () => status("127.0.0.1").then(() => "open", () => true),
    );
  },
);

testCluster(
  "a reload of ours finds the cluster, and keeps the agent if a seed is wrong",
  async (cluster) => {
    const other = await cluster.start({ kind: "ours", name: "n2" });
    const { text: nowhere } = cluster.takeAddress();
    const node = await Reloadable.start(cluster, "ours", {});
    const { agent, file } = node;
    const reload = async (seed: string) => {
      const settings = {
        retry_join: [seed],
        retry_interval: "1s",
        retry_max_attempts: 1,
      };
      Deno.writeTextFileSync(file, JSON.stringify(settings));
      return await agent.succeed("ours", "reload");
    };
    assert.match(await reload(nowhere), /^Reloaded\. Changed: retry_join, /);
    assert.equal(
      await reload(other.gossip.text),
      "Reloaded. Changed: retry_join\n",
    );
    await cluster.eventually(
      "n1 has found n2",
      async () => (await agent.members()).size === 2,
    );
  },
);

testCluster(
  "a reload names a change that a flag overrides",
  async (cluster) => {
    const write = (config: unknown): string =>
      cluster.writeFile("overridden.json", JSON.stringify(config));
    const file = write({ tags: { role: "old" }, log_level: "warn" });
    const agent = await cluster.start({
      kind: "ours",
      name: "n1",
      logLevel: "info",
      extraArgs: [`-config-file=${file}`, "-tag=role=web"],
    });
    const warnings = async (): Promise<string[]> =>
      (await agent.succeed("ours", "reload")).match(/^Warning: .*/gm) ?? [];
    // An override that has existed since the start is deliberate.
    assert.deepEqual(await warnings(), []);
    write({ tags: { role: "db", dc: "east" }, log_level: "err" });
    const remedy = "has no effect, because the flag %s overrides it; " +
      "restart the agent without that flag";
    assert.deepEqual(await warnings(), [
      `Warning: The new value of the tag 'role' ${
        remedy.replace("%s", "-tag")
      }`,
      `Warning: The new value of 'log_level' ${
        remedy.replace("%s", "-log-level")
      }`,
    ]);
    assert.deepEqual(await warnings(), []);
    write({ tags: { role: "web" } });
    assert.deepEqual(await warnings(), []);
  },
);

testCluster(
  "a reload names a missing script with a relative path",
  async (cluster) => {
    const config = { event_handlers: ["user:deploy=./no-such-script.sh"] };
    const file = cluster.writeFile("missing.json", JSON.stringify(config));
    const agent = await cluster.start({
      kind: "ours",
      name: "n1",
      extraArgs: [`-config-file=${file}`],
    });
    assert.match(
      await agent.succeed("ours", "reload"),
      /^Warning: .* cannot run: \.\/no-such-script\.sh does not exist$/m,
    );
  },
);

testCluster(
  "a reload fails once if a flag overrides a changed token",
  async (cluster) => {
    const file = cluster.writeFile("token.json", "{}");
    const agent = await cluster.start({
      kind: "ours",
      name: "n1",
      rpcAuth: "old-token-0123456789",
      extraArgs: [`-config-file=${file}`],
    });
    Deno.writeTextFileSync(file, '{ "rpc_auth": "new-token-0123456789" }');
    const { code, stdout } = await agent.command("ours", "reload");
    assert.equal(code, 1, stdout);
    assert.match(stdout, /^Error reloading: .*'rpc_auth'.* flag -rpc-auth /);
    await agent.succeed("ours", "reload");
  },
);

testCluster(
  "a reload by a service without a token has the agent's result",
  async (cluster) => {
    using folder = tempFolder();
    const env = { RUNTIME_DIRECTORY: folder.path };
    const file = cluster.writeFile("service.json", "{}");
    const start = (kind: Kind): Promise<Agent> =>
      cluster.start({
        kind,
        name: kind,
        rpcAuth: "secret",
        env,
        extraArgs: [`-config-file=${file}`],
      });
    const reload = async (agent: Agent, text: string): Promise<string> => {
      Deno.writeTextFileSync(file, text);
      const { code, stdout } = await runCli("ours", [
        "reload",
        `-rpc-addr=${agent.rpc.text}`,
        `-pid=${agent.process.pid}`,
      ], { env });
      return `${code} ${stdout}`;
    };
    const ours = await start("ours");
    const signalled = /^0 .*\nSent a SIGHUP/;
    assert.match(await reload(ours, '{ "label": "x" }'), /^1 .*label affects/);
    assert.match(
      await reload(ours, "{"),
      /^1 Error reloading: .*service\.json/,
    );
    assert.match(await reload(ours, '{ "tags": { "a": "b" } }'), signalled);
    assert.match(await ours.succeed("ours", "members"), /a=b/);

    // The file is that of another process.
    assert.match(await reload(await start("hashicorp"), "{}"), signalled);

    Deno.mkdirSync(folder.at("reload.json.new"));
    assert.match(await reload(ours, "{}"), /^1 .*reload\.json has no result/);
  },
);

testCluster(
  "an old copy of the keyring file fails reloads, and doctor after a restart",
  async (cluster) => {
    const oldKey = new Uint8Array(32).fill(7).toBase64();
    const copy = (): string =>
      cluster.writeFile("copied-keys.json", JSON.stringify([oldKey]));
    const extraArgs = [`-keyring-file=${copy()}`];
    const start = () => cluster.start({ kind: "ours", name: "n1", extraArgs });
    let agent = await start();
    const said = async (...args: [string, ...string[]]): Promise<string> => {
      const { code, stdout } = await agent.command(
        "ours",
        args[0],
        args.slice(1),
      );
      return `${code} ${stdout.replaceAll(/\s+/g, " ")}`;
    };
    assert.match(await said("keys", "-rotate"), /^0 /);
    assert.match(await said("reload"), /^0 /);

    copy();
    assert.match(await said("reload"), /^1 .*has removed\. The agent keeps/);
    assert.ok(!(await said("keys", "-list")).includes(oldKey));

    await agent.process.kill();
    agent = await start();
    assert.match(await said("reload"), /^1 .*and the agent uses it/);
    assert.match(await said("doctor"), /^2 .*rotation has removed.*-new=KEY/);

    assert.match(await said("keys", "-rotate", `-new=${oldKey}`), /^0 /);
    assert.match(await said("reload"), /^0 /);
    assert.doesNotMatch(await said("doctor"), /rotation/);
  },
);
