/** The plug-in for nginx against a real one. */

import assert from "node:assert/strict";
import { fileURLToPath } from "node:url";
import { lacks, lacksOwnMounts, pathOf } from "../../../tools/programs.ts";
import { PluginBench } from "../../../tools/plugins/harness.ts";
import { freeAddress } from "../../../tools/e2e/ports.ts";
import { viewMember } from "../../../tools/fake_agent.ts";
import { run } from "../../../tools/run.ts";
import { until } from "../../../tools/until.ts";
import { NginxBench } from "./nginx/bench.ts";

/** A test beside a real nginx. */
function test(
  name: string,
  use: (nginx: NginxBench) => Promise<void>,
): void {
  Deno.test(`nginx: ${name}`, { ignore: lacks("nginx") }, async () => {
    await using nginx = await NginxBench.start();
    await use(nginx);
  });
}

function entryFor({ file, command }: NginxBench, more = {}) {
  return { use: "nginx", file, nginx: command, reload_every: "10ms", ...more };
}

test("servers come, drain, fail and go, the last one too", async (nginx) => {
  const web = (name: string, tags = {}, more = {}) =>
    viewMember(
      name,
      { port: nginx.serve(name), ...tags },
      { ip: "127.0.0.1", ...more },
    );
  const a = web("a");
  const b = web("b");
  await using plugin = await PluginBench.start(
    entryFor(nginx, { server_args: "max_fails=0" }),
    [
      a,
      web("c", { drain: "yes" }),
      web("critical", { check: "critical:http" }),
      web("d", { weight: "3", backup: "yes" }, { status: "failed" }),
      viewMember("e", { port: "1", addr: "no.such.host" }),
      viewMember("f} http {"),
    ],
  );
  await plugin.inStep();
  await nginx.answers("a");
  const text = await Deno.readTextFile(nginx.file);
  assert.equal(
    text.replace(/:\d+/g, ":PORT").replace(/-\w{6} /, "-SUM "),
    `# Written by serf. Your changes would be lost.
server 127.0.0.1:PORT max_fails=0; # a
server 127.0.0.1:PORT down max_fails=0; # c
server 127.0.0.1:PORT down max_fails=0; # critical
server 127.0.0.1:PORT weight=3 backup down max_fails=0; # d
# e is left out: its tag addr is no IP address
# f-http-SUM is left out: its tags have no port
`,
  );
  plugin.set([b]);
  await plugin.inStep();
  await nginx.answers("b");
  plugin.set([]);
  await plugin.inStep();
  await nginx.answers("502");
  plugin.set([web("g", { backup: "yes" })]);
  await plugin.inStep();
  await nginx.answers("g");
});

test("what it refuses is never left in its file", async (nginx) => {
  const good = await Deno.readTextFile(nginx.file);
  const members = [viewMember("a", { port: "80" })];
  await using plugin = await PluginBench.start(
    entryFor(nginx, { server_args: "max_fials=1" }),
    members,
  );
  assert.match(await plugin.failure(), /invalid parameter "max_fials=1"/);
  assert.equal(await Deno.readTextFile(nginx.file), good);
});

test("an error in somebody else's config does not take its file away", async (nginx) => {
  // The upstream includes it, so nginx would not even start without it.
  await Deno.remove(nginx.file);
  await nginx.break();
  const web = viewMember("a", { port: nginx.serve("a") }, { ip: "127.0.0.1" });
  await using plugin = await PluginBench.start(entryFor(nginx), [web]);
  assert.match(await plugin.failure(), /unknown directive "mistake"/);
  assert.match(await Deno.readTextFile(nginx.file), /# a\n/);
  assert.equal(await nginx.get(), "502");
  await nginx.repair();
  await plugin.inStep();
  await nginx.answers("a");
});

test("a backup does no harm where the method knows none", async (nginx) => {
  const config = `${nginx.folder}/nginx.conf`;
  const text = await Deno.readTextFile(config);
  await Deno.writeTextFile(
    config,
    text.replace("upstream web {", "upstream web { hash $remote_addr;"),
  );
  await using plugin = await PluginBench.start(entryFor(nginx), [
    viewMember("a", { port: nginx.serve("a") }, { ip: "127.0.0.1" }),
    viewMember("b", { port: "1", backup: "yes" }, { ip: "127.0.0.1" }),
  ]);
  await nginx.answers("a");
  await plugin.inStep();
});

test("its death is noticed although no member changes", async (nginx) => {
  const members = [
    viewMember("a", { port: nginx.serve("a") }, { ip: "127.0.0.1" }),
  ];
  await using plugin = await PluginBench.start(entryFor(nginx), members);
  await plugin.verified();
  await nginx.kill();
  assert.equal(await plugin.failure(), "nginx does not run");
  assert.equal(plugin.status.in_step, false);
  await nginx.run();
  await plugin.inStep();
});

test("an agent that starts again does not reload it", async (nginx) => {
  const web = viewMember("a", { port: nginx.serve("a") }, { ip: "127.0.0.1" });
  for (const count of [1, 1]) {
    await using plugin = await PluginBench.start(
      entryFor(nginx, { reload: nginx.countedReload }),
      [web],
    );
    await plugin.inStep();
    assert.equal(plugin.status.verified, true);
    assert.equal(await nginx.get(), "a");
    assert.equal(nginx.reloads, count);
  }
});

test("its process is found where its build says", async (nginx) => {
  await nginx.stop();
  const config = `${nginx.folder}/nginx.conf`;
  const text = await Deno.readTextFile(config);
  // Leads to the same file from every directory.
  const pid = `${"../".repeat(20)}.${nginx.folder}/nginx.pid`;
  await Deno.writeTextFile(config, text.replace("nginx.pid", pid));
  await nginx.run();
  await using plugin = await PluginBench.start(
    entryFor(nginx, { nginx: ["nginx", "-c", config] }),
    [viewMember("a", { port: nginx.serve("a") }, { ip: "127.0.0.1" })],
  );
  await plugin.inStep();
  assert.equal(plugin.status.verified, true);
});

test("it has to include the file, and to list no member itself", async (nginx) => {
  const port = nginx.serve("a");
  const a = viewMember("a", { port, weight: "65535" }, { ip: "127.0.0.1" });
  const b = viewMember("b", { port: "9", weight: "1" }, { ip: "::1" });
  const config = `${nginx.folder}/nginx.conf`;
  const text = await Deno.readTextFile(config);
  const include = "include web.servers;";
  await Deno.writeTextFile(
    config,
    text.replace(include, "server 127.0.0.2:9;"),
  );
  await using plugin = await PluginBench.start(entryFor(nginx), [a, b]);
  assert.match(
    await plugin.failure(),
    /^nginx does not read .*: add "include .*web.servers;" to an upstream$/,
  );
  await Deno.writeTextFile(
    config,
    text.replace(include, `server 127.0.0.1:${port};\n${include}`),
  );
  await plugin.inStep();
  assert.match(await Deno.readTextFile(nginx.file), / weight=100; # a\n/);
  plugin.set([b, a]);
  await plugin.inStep();
  assert.match(
    plugin.status.warnings?.join() ?? "",
    /^\S+:\d+ lists \w+ a second time\. Delete the line/,
  );
});

test("a drain stops at a member that a hand-written line keeps in use", async (nginx) => {
  const portOf = Object.fromEntries(
    ["used", "down", "both", "unlisted"].map((
      name,
    ) => [name, nginx.serve(name)]),
  );
  const config = `${nginx.folder}/nginx.conf`;
  const lines = [
    `server 127.0.0.1:${portOf.used};`,
    `server 127.0.0.1:${portOf.down} down;`,
    `server 127.0.0.1:${portOf.both};`,
    `server 127.0.0.1:${portOf.both} down;`,
  ];
  const text = await Deno.readTextFile(config);
  await Deno.writeTextFile(
    config,
    text.replace("include web.servers;", `${lines.join("\n")}\n$&`),
  );
  const members = Object.entries(portOf).map(([name, port]) =>
    viewMember(name, { port, drain: "yes" }, { ip: "127.0.0.1" })
  );
  await using plugin = await PluginBench.start(entryFor(nginx), members);
  await plugin.verified();
  const stopped: string[] = [];
  for (const name of Object.keys(portOf)) {
    if ((await plugin.verdict(name)).obstacle) stopped.push(name);
  }
  assert.deepEqual(stopped, ["used", "both"]);
});

test("one error does not suspend the only server that gets traffic", async (nginx) => {
  // nginx counts this status as a failed attempt, as it does a broken connection.
  await nginx.repair("proxy_next_upstream error http_500;\n");
  let isBroken = true;
  const { host: hostname, port } = freeAddress();
  await using _server = Deno.serve(
    { hostname, port, onListen() {} },
    () => new Response("a", { status: isBroken ? 500 : 200 }),
  );
  const a = viewMember("a", { port: `${port}` }, { ip: "127.0.0.1" });
  const tags = { port: nginx.serve("b") };
  const b = viewMember("b", tags, { ip: "127.0.0.1" });
  const entry = entryFor(nginx, { server_args: "fail_timeout=1h" });
  await using plugin = await PluginBench.start(entry, [a, b]);
  await plugin.verified();
  plugin.set([
    a,
    viewMember("b", { ...tags, drain: "yes" }, { ip: "127.0.0.1" }),
  ]);
  await plugin.verified();
  assert.notEqual(await nginx.get(), "a");
  isBroken = false;
  assert.equal(await nginx.get(), "a");
  plugin.set([a, b]);
  await nginx.answers("b");
});

test("beside a hand-written server, a drained member keeps its place in a hash", async (nginx) => {
  const config = `${nginx.folder}/nginx.conf`;
  const line = `server 127.0.0.1:${nginx.serve("old")};`;
  const text = Deno.readTextFileSync(config);
  Deno.writeTextFileSync(config, text.replace("include web", `${line} $&`));
  const a = viewMember("a", { port: "80" });
  await using plugin = await PluginBench.start(entryFor(nginx), [a]);
  await plugin.verified();
  plugin.set([a, viewMember("b", { port: "81", drain: "yes" })]);
  await plugin.verified();
  assert.match(Deno.readTextFileSync(nginx.file), /:81 down; # b\n/);
});

test("an untidy configuration is understood", async (nginx) => {
  await nginx.stop();
  const { folder } = nginx;
  const port = nginx.serve("a");
  const config = `${folder}/nginx.conf`;
  const text = await Deno.readTextFile(config);
  await Deno.mkdir(`${folder}/conf.d`);
  await Deno.writeTextFile(
    `${folder}/conf.d/a.main`,
    `"pid"\n"${folder}/a b";`,
  );
  await Deno.writeTextFile(`${folder}/by hand`, `server '127.0.0.1:${port}';`);
  await Deno.writeTextFile(
    config,
    `# configuration file ${config}:\n` + text
      .replace("pid nginx.pid;", "include conf.d/*.main;")
      .replace("http {", 'http { map $uri $x { pid /no; "~a{2}#" "}"; }')
      .replace("web {", '"web"{ # }\n include "by hand";'),
  );
  await nginx.run();
  const a = viewMember("a", { port }, { ip: "127.0.0.1" });
  await using plugin = await PluginBench.start(entryFor(nginx), [a]);
  await plugin.verified();
  plugin.set([{ ...a }]);
  await until("the warning", () => plugin.status.warnings?.length === 1);
  assert.match(plugin.status.warnings?.join() ?? "", / a second time\./);
});

test("another file with the same name is not its file", async (nginx) => {
  await Deno.mkdir(`${nginx.folder}/other`);
  const file = `${nginx.folder}/other/web.servers`;
  await using plugin = await PluginBench.start(entryFor(nginx, { file }), [
    viewMember("a", { port: "80" }),
  ]);
  assert.match(await plugin.failure(), /^nginx does not read .*other/);
});

test("a configuration that is too long to read is named as the problem", async (nginx) => {
  await Deno.writeTextFile(
    `${nginx.folder}/nginx.conf`,
    `#${"x".repeat(1_023)}\n`.repeat(16 * 1_024),
    { append: true },
  );
  // The directive `pid` is cut off, and the default of the build is another file.
  const script = `case $* in
    *-V) echo configure arguments: --pid-path=${nginx.folder}/other.pid ;;
    *) exec ${pathOf("nginx")} "$@"
  esac`;
  const program = `${nginx.folder}/nginx`;
  await Deno.writeTextFile(program, `#!/bin/sh\n${script}`, { mode: 0o755 });
  await using plugin = await PluginBench.start(
    entryFor(nginx, { nginx: [program, ...nginx.command.slice(1)] }),
    [viewMember("a", { port: nginx.serve("a") }, { ip: "127.0.0.1" })],
  );
  assert.match(await plugin.failure(), /prints more than 16777216 bytes$/);
  await nginx.answers("a");
});

test("an upstream with host names is handed over by its messages", async (nginx) => {
  const config = `${nginx.folder}/nginx.conf`;
  const text = Deno.readTextFileSync(config);
  const [a = "", b = ""] = ["a", "b"].map((name) => nginx.serve(name));
  const include = "include web.servers;";
  Deno.writeTextFileSync(
    config,
    text.replace(include, `ip_hash; server localhost:${a}; ${include}`),
  );
  const web = (name: string, port: string, tags = {}) =>
    viewMember(name, { port, ...tags }, { ip: "127.0.0.1" });
  await using plugin = await PluginBench.start(entryFor(nginx), [
    web("a", a, { drain: "yes" }),
    web("b", b),
  ]);
  await plugin.verified();
  assert.match(
    `${plugin.status.warnings}`,
    /Delete the line "server localhost:\d+" and reload nginx, .* moves keys or clients$/,
  );
  Deno.writeTextFileSync(config, text);
  await run([pathOf("nginx"), ...nginx.command.slice(1), "-s", "reload"]);
  await until("the warning ends", () => plugin.status.warnings?.length === 0);
  await nginx.answers("b");
});

test("another process with the id in the pid file gets no signal", async (nginx) => {
  await nginx.stop();
  const stranger = new Deno.Command("cat", { stdin: "piped" }).spawn();
  Deno.writeTextFileSync(`${nginx.folder}/nginx.pid`, `${stranger.pid}\n`);
  await using plugin = await PluginBench.start(entryFor(nginx), []);
  assert.equal(await plugin.failure(), "nginx does not run");
  await stranger.stdin.close();
  assert.equal((await stranger.status).signal, null);
});

Deno.test("nginx: it may be process 1 of a container", {
  ignore: lacks("nginx", "unshare") || lacksOwnMounts(),
}, async () => {
  await using nginx = await NginxBench.start();
  await nginx.stop();
  const program = fileURLToPath(new URL("../one_plugin.ts", import.meta.url));
  const script = `(until [ -s ${nginx.folder}/nginx.pid ]; do sleep 0.1; done
    "$@"; kill 1) & exec ${nginx.command.join(" ")} -g 'daemon off;'`;
  const { stdout, stderr } = await run([
    ...["unshare", "--pid", "--kill-child", "--mount-proc"],
    ...["sh", "-c", script, "sh", Deno.execPath(), "run", "-A", program],
    ...[JSON.stringify(entryFor(nginx)), "a=127.0.0.1"],
  ]);
  assert.match(stdout, /"verified":true/, stderr);
});
