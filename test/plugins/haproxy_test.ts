/** The plug-in for HAProxy against a real one. */

import assert from "node:assert/strict";
import { isDeepStrictEqual } from "node:util";
import { loadKind } from "../../lib/parts/plugins/registry.ts";
import { lacks } from "../tools/programs.ts";
import { PluginBench } from "../tools/plugins/harness.ts";
import { viewMember } from "../tools/fake_agent.ts";
import { until } from "../tools/until.ts";
import { HaproxyBench } from "./haproxy_bench.ts";

/** A line of an earlier agent. */
const OLD = "server old 127.0.0.1:9";

/** A test beside a real HAProxy, whose backend "web" has these further lines. */
function test(
  name: string,
  use: (haproxy: HaproxyBench) => Promise<void>,
  backend: readonly string[] = [],
): void {
  Deno.test({
    name: `haproxy: ${name}`,
    ignore: lacks("haproxy"),
    async fn() {
      await using haproxy = await HaproxyBench.start(backend);
      await use(haproxy);
    },
  });
}

function entryFor({ file, socket }: HaproxyBench, more = {}) {
  return { use: "haproxy", backend: "web", file, socket, ...more };
}

/** Makes members with a service on this port. */
function memberAt(port: string) {
  return (name: string, tags = {}, more = {}) =>
    viewMember(name, { port, ...tags }, { ip: "127.0.0.1", ...more });
}

/** Makes a member whose web server answers with its name. */
function serving(haproxy: HaproxyBench, name: string) {
  const web = memberAt(haproxy.serve(name));
  return (tags = {}) => web(name, tags);
}

test("servers come, drain, fail, return and go without a reload", async (haproxy) => {
  const web = memberAt(haproxy.serve("a"));
  await using plugin = await PluginBench.start(entryFor(haproxy), [
    web("a"),
    web("b", { drain: "yes", weight: "7" }),
    web("c", { weight: "70" }, { status: "failed" }),
    web("d", {}, { status: "left" }),
    web("e", { check: "critical:http" }),
    web("f", { check: "warning:disk" }),
  ]);
  await plugin.inStep();
  assert.equal(
    await haproxy.states(),
    "a:UP b:DRAIN c:MAINT e:MAINT f:UP",
  );
  assert.equal(await haproxy.get(), "a");
  plugin.set([
    web("b", { weight: "7" }),
    web("c", { weight: "700" }),
    web("new; show info"),
  ]);
  await plugin.inStep();
  assert.match(
    await haproxy.states(),
    /^a:MAINT b:UP c:UP e:MAINT f:MAINT new-show-info-\w{6}:UP$/,
  );
  const before = await haproxy.ask("show stat web 4 -1");
  assert.match(before, /^web,c,.*,UP.*,256,/m);
  plugin.set([]);
  await plugin.inStep();
  assert.doesNotMatch(await haproxy.states(), /UP/);
  assert.equal(await haproxy.get(), "503");
  const text = await Deno.readTextFile(haproxy.file);
  assert.match(
    text,
    /\nbackend web\n {4}# BEGIN serf web\n {4}# END serf web\n$/,
  );
});

test(
  "nothing is lost by a reload, a restart or an old file",
  async (haproxy) => {
    const web = memberAt(haproxy.serve("ok"));
    await haproxy.stop();
    await using plugin = await PluginBench.start(entryFor(haproxy), [web("a")]);
    assert.match(
      await plugin.failure(),
      /^HAProxy at .*admin\.sock: (no such file|connection refused)/,
    );
    const text = await Deno.readTextFile(haproxy.file);
    assert.match(text, /\n {4}server a 127\.0\.0\.1:\d+ weight 1 check\n/);
    await haproxy.run();
    await plugin.inStep();
    assert.equal(await haproxy.states(), "a:UP mine:MAINT");

    plugin.set([web("a"), web("b")]);
    await plugin.inStep();
    await haproxy.reload();
    assert.equal(await haproxy.states(), "a:UP b:UP mine:MAINT");

    // Somebody brings the file of yesterday back, and reloads.
    const yesterday = text.replace(/server a .*/, OLD);
    await Deno.writeTextFile(haproxy.file, yesterday);
    await haproxy.reload();
    await until(
      "all servers",
      async () => await haproxy.states() === "a:UP b:UP mine:MAINT old:MAINT",
    );
    assert.equal(await haproxy.get(), "ok");
  },
  [
    "# BEGIN serf web",
    OLD,
    "# END serf web",
    "server mine 127.0.0.1:9 disabled",
  ],
);

test(
  "no member can take the name of another server",
  async (haproxy) => {
    const web = memberAt(haproxy.serve("ok"));
    await using plugin = await PluginBench.start(entryFor(haproxy), [
      web("a"),
      web("mine"),
      web("spare2"),
    ]);
    await plugin.inStep();
    assert.match(
      await haproxy.states(),
      /^a:UP mine-\w{6}:UP mine:MAINT spare1:MAINT spare2-\w{6}:UP spare2:MAINT$/,
    );
  },
  [
    "server mine 127.0.0.1:9 disabled",
    "server-template spare 2 127.0.0.1:9 disabled",
  ],
);

test("a refused file changes nothing", async (haproxy) => {
  const before = await Deno.readTextFile(haproxy.file);
  const web = memberAt("80");
  for (
    const [more, reason] of [
      [
        { server_args: "chek" },
        /^HAProxy refuses a, b: unknown keyword 'chek'; did [^.]*$/,
      ],
      [{ backend: "wep" }, /haproxy\.cfg has no line "backend wep"/],
    ] as const
  ) {
    const entry = entryFor(haproxy, more);
    const members = [web("a"), web("b")];
    await using plugin = await PluginBench.start(entry, members);
    assert.match(await plugin.failure(), reason);
    assert.equal(await Deno.readTextFile(haproxy.file), before);
    assert.equal(await haproxy.states(), "");
  }
});

test(
  "with slots, members move in and out of fixed servers",
  async (haproxy) => {
    const web = memberAt(haproxy.serve("ok"));
    const entry = entryFor(haproxy, { slots: 3 });
    await using plugin = await PluginBench.start(entry, [web("a"), web("b")]);
    assert.equal(
      await plugin.failure(),
      "HAProxy has no server web/slot1 yet: reload it once",
    );
    await haproxy.reload();
    await plugin.inStep();
    assert.equal(await haproxy.states(), "slot1:UP slot2:UP slot3:MAINT");
    plugin.set([
      web("b"),
      web("c", {}, { status: "failed" }),
      web("d"),
      // With this method, HAProxy takes another weight only at its next reload.
      web("e", { weight: "3" }),
    ]);
    await plugin.inStep();
    assert.equal(await haproxy.states(), "slot1:UP slot2:UP slot3:UP");
    assert.equal(await haproxy.get(), "ok");
    assert.deepEqual(
      (await Deno.readTextFile(haproxy.file)).match(/# \w( .*)?$/gm),
      ["# d", "# b", "# e", "# c is left out: all 3 slots are taken"],
    );
    // Fixed servers cannot become backups while HAProxy runs.
    plugin.set([web("b", { backup: "yes" })]);
    assert.equal(
      await plugin.failure(),
      "In HAProxy, slot2 has other arguments: reload HAProxy once",
    );
    await haproxy.reload();
    await plugin.inStep();
    assert.equal(await haproxy.get(), "ok");
  },
  ["balance source"],
);

test(
  "inspect() finds the backend, the version and mistakes",
  async (haproxy) => {
    const { file, socket } = haproxy;
    const kind = await loadKind("haproxy");
    const good = await kind.inspect?.({ file, socket, slots: 0 });
    assert.deepEqual(good?.[0]?.options, { backend: "web" });
    assert.deepEqual(good?.map(({ isGood }) => isGood), [true, true]);
    assert.match(good?.[1]?.text ?? "", /^HAProxy [\d.]+ answers at /);
    haproxy.edit("option redispatch", "");
    const risky = await kind.inspect?.({ file, socket, slots: 0 });
    assert.deepEqual(risky?.map(({ isGood }) => isGood), [true, false, true]);
    assert.match(risky?.[1]?.advice ?? "", /^Add "option redispatch 1"/);
    const bad = await kind.inspect?.({
      file: "/none",
      socket: `${socket}.none`,
      slots: 0,
    });
    assert.deepEqual(bad?.map(({ text }) => text), [
      "open /none: no such file or directory",
      `HAProxy at ${socket}.none: no such file or directory`,
    ]);
  },
);

test("it survives that a member leaves whose requests are tried again", async (haproxy) => {
  // Nobody listens there.
  const gone = viewMember("gone", { port: "9" }, { ip: "127.0.0.1" });
  await using plugin = await PluginBench.start(
    entryFor(haproxy, { server_args: "" }),
    [gone],
  );
  await plugin.inStep();
  const pid = await haproxy.workerPid();
  const requests = Array.from({ length: 5 }, () => haproxy.get());
  await until(
    "the first tries",
    async () => Number((await haproxy.column("wretr")).gone) > 0,
  );
  plugin.set([]);
  await plugin.inStep();
  assert.deepEqual(new Set(await Promise.all(requests)), new Set(["503"]));
  assert.equal(await haproxy.workerPid(), pid);
  assert.equal(await haproxy.states(), "gone:MAINT");
});

test("a server that leaves finishes its requests", async (haproxy) => {
  const { promise, resolve } = Promise.withResolvers<void>();
  const slow = memberAt(haproxy.serve("slow", promise))("slow");
  const fast = memberAt(haproxy.serve("fast"))("fast");
  await using plugin = await PluginBench.start(entryFor(haproxy), [slow]);
  await plugin.inStep();
  const answer = haproxy.get();
  await until(
    "the request",
    async () =>
      /^web,slow,\d+,\d+,1,/m.test(await haproxy.ask("show stat web 4 -1")),
  );
  plugin.set([fast]);
  await plugin.inStep();
  assert.equal(await haproxy.states(), "fast:UP slow:DRAIN");
  assert.equal(await haproxy.get(), "fast");
  resolve();
  assert.equal(await answer, "slow");
  await until(
    "the end",
    async () => await haproxy.states() === "fast:UP slow:MAINT",
  );
});

test("connections to added servers are used again, and end quietly", async (haproxy) => {
  const a = serving(haproxy, "a");
  const b = serving(haproxy, "b");
  await using plugin = await PluginBench.start(entryFor(haproxy), [a()]);
  await plugin.inStep();
  const client = Deno.createHttpClient({ poolMaxIdlePerHost: 1 });
  for (let i = 0; i < 50; i++) {
    assert.equal(await (await fetch(haproxy.url, { client })).text(), "a");
  }
  const connections = Number((await haproxy.column("connect")).a);
  assert.ok(connections < 5, `${connections} connections for 50 requests`);
  plugin.set([b()]);
  await plugin.inStep();
  client.close();
  assert.deepEqual(plugin.log.filter((line) => !/^DEBUG/.test(line)), []);
});

test("a mistake elsewhere in its file does not keep members out", async (haproxy) => {
  const a = serving(haproxy, "a");
  const b = serving(haproxy, "b");
  await using plugin = await PluginBench.start(entryFor(haproxy), [a()]);
  await plugin.inStep();
  haproxy.edit("defaults", "backend other\n    blance roundrobin\ndefaults");
  const before = await Deno.readTextFile(haproxy.file);
  plugin.set([b()]);
  await plugin.inStep();
  assert.equal(await haproxy.get(), "b");
  assert.equal(await Deno.readTextFile(haproxy.file), before);
  const { verified, warnings = [], error } = plugin.status;
  assert.deepEqual([verified, error], [true, null]);
  assert.match(
    warnings.join(),
    /^Only the running program has the members, .*unknown keyword 'blance'/s,
  );
  haproxy.edit("blance", "balance");
  await until("the file", () => plugin.status.warnings?.length === 0);
  assert.match(await Deno.readTextFile(haproxy.file), /server b 127/);
});

test("the backend of the web service page repeats only what may be repeated", async (haproxy) => {
  const page = await Deno.readTextFile("docs/web-service.md");
  const [, lines = ""] = /^backend web\n([^`]+)/m.exec(page) ?? [];
  haproxy.edit(
    "    option redispatch\n    retry-on all-retryable-errors\n",
    "",
  );
  haproxy.edit("\nbackend web\n", `\nbackend web\n${lines}`);
  await haproxy.reload();
  // It takes a request, and dies without an answer.
  using dying = Deno.listen({ hostname: "127.0.0.1", port: 0 });
  (async () => {
    for await (using conn of dying) await conn.read(new Uint8Array(4_096));
  })().catch(() => {});
  const good = serving(haproxy, "good")();
  // Without checks, HAProxy never finds out.
  const entry = entryFor(haproxy, { server_args: "" });
  await using plugin = await PluginBench.start(entry, [
    good,
    memberAt("9")("closed"),
  ]);
  const statuses = async (method: string) => {
    await plugin.inStep();
    const found = new Set<number>();
    for (let i = 0; i < 6; i++) {
      const response = await fetch(haproxy.url, {
        method,
        headers: { connection: "close" },
      });
      await response.body?.cancel();
      found.add(response.status);
    }
    return [...found].sort();
  };
  assert.deepEqual(await statuses("POST"), [200]);
  plugin.set([good, memberAt(`${dying.addr.port}`)("dying")]);
  assert.deepEqual(await statuses("GET"), [200]);
  assert.deepEqual(await statuses("POST"), [200, 502]);
});

test("its own verdict on the servers is reported", async (haproxy) => {
  const a = serving(haproxy, "a");
  // Nobody listens there.
  const closed = memberAt("9");
  const out = [
    closed("drains", { drain: "yes" }),
    closed("failed", {}, { status: "failed" }),
  ];
  const entry = entryFor(haproxy, { server_args: "check inter 200ms" });
  await using plugin = await PluginBench.start(entry, [
    a(),
    closed("b"),
    ...out,
  ]);
  const { host } = plugin;
  const text = "HAProxy has b DOWN: connection refused";
  const down = [{ member: "b", text }];
  const says = (servers: unknown) =>
    until(
      "the verdict",
      () =>
        plugin.status.in_step &&
        isDeepStrictEqual(plugin.status.servers, servers),
    );
  await says({ up: 1, down });
  assert.deepEqual(host.findings(""), [{
    plugin: "haproxy",
    level: "warn",
    text,
  }]);
  assert.deepEqual(
    ["a", "b", "drains", "failed"].map((name) => host.findings(name)[0]?.level),
    ["ok", "fail", undefined, undefined],
  );
  // For a rollout, a drain has not ended before the server is up.
  assert.equal(await host.drainLagText(new Set(["a"]), false), undefined);
  assert.equal(
    await host.drainLagText(new Set(["a", "b"]), false),
    `plug-in haproxy: ${text}`,
  );
  assert.deepEqual(host.downMembers(), ["b"]);

  plugin.set([a({ drain: "yes" }), closed("b")]);
  await says({ up: 0, down });
  assert.deepEqual(host.findings(""), [
    { plugin: "haproxy", level: "fail", text: `no server is up: ${text}` },
  ]);

  // A server that was disabled in the file counts as up when it is enabled.
  plugin.set([a({ check: "critical:web" }), closed("b", { drain: "yes" })]);
  await says({ up: 0, down: [] });
  await haproxy.reload();
  plugin.set([a()]);
  await says({ up: 1, down: [] });
  await haproxy.stop();
  await plugin.failure();
  assert.equal(plugin.status.servers, undefined);
});

test("the reason of an HTTP check is reported", async (haproxy) => {
  await using plugin = await PluginBench.start(entryFor(haproxy), [
    serving(haproxy, "a")(),
  ]);
  await until("the verdict", () => plugin.status.servers?.up === 0);
  assert.match(
    plugin.status.servers?.down[0]?.text ?? "",
    /^HAProxy has a DOWN: status 200 \w[^"]*$/,
  );
}, [
  "option httpchk GET /",
  'http-check expect status 204 on-error "wrong, sorry"',
]);

test("a slow check of the file does not delay the running HAProxy", async (haproxy) => {
  const [a, b, c] = ["a", "b", "c"].map((name) => serving(haproxy, name)());
  const gate = `${haproxy.folder}/gate`;
  const script = 'while test -e "$0"; do touch "$0.reached"; sleep 0.05; done';
  const entry = entryFor(haproxy, { haproxy: ["sh", "-c", script, gate] });
  await using plugin = await PluginBench.start(entry, [a!, b!, c!]);
  await plugin.inStep();
  const before = await Deno.readTextFile(haproxy.file);
  const has = (states: string) =>
    until(states, async () => await haproxy.states() === states);
  await Deno.writeTextFile(gate, "");
  try {
    plugin.set([b!, c!]);
    await has("a:MAINT b:UP c:UP");
    await until(
      "the check",
      () => Deno.stat(`${gate}.reached`).then(() => true, () => false),
    );
    // The check of the last change is still running.
    plugin.set([c!]);
    await has("a:MAINT b:MAINT c:UP");
    // A reload brings the servers of the old file back, but not for long.
    await haproxy.reload();
    await has("a:MAINT b:MAINT c:UP");
    assert.equal(await Deno.readTextFile(haproxy.file), before);
    assert.deepEqual([plugin.status.in_step, plugin.status.error], [
      false,
      null,
    ]);
  } finally {
    await Deno.remove(gate);
  }
  await plugin.inStep();
  const text = await Deno.readTextFile(haproxy.file);
  assert.deepEqual(text.match(/server \w(?= )/g), ["server c"]);
});

test("a member becomes a backup, and gets other arguments", async (haproxy) => {
  const a = serving(haproxy, "a");
  const b = serving(haproxy, "b");
  const answers = async () =>
    new Set(
      await Promise.all(Array.from({ length: 6 }, () => haproxy.get())),
    );
  {
    await using plugin = await PluginBench.start(entryFor(haproxy), [
      a(),
      b(),
    ]);
    await plugin.inStep();
    assert.deepEqual(await answers(), new Set(["a", "b"]));
    plugin.set([a(), b({ backup: "yes" })]);
    await plugin.inStep();
    assert.deepEqual(await answers(), new Set(["a"]));
    assert.equal(await haproxy.states(), "a:UP b:1:UP b:MAINT");
    plugin.set([b({ backup: "yes" })]);
    await plugin.inStep();
    assert.deepEqual(await answers(), new Set(["b"]));
    // It was away for a moment, and HAProxy still knows it as a backup.
    plugin.set([]);
    await plugin.inStep();
    plugin.set([a(), b()]);
    await plugin.inStep();
    assert.deepEqual(await answers(), new Set(["a", "b"]));
  }
  const entry = entryFor(haproxy, { server_args: "check maxconn 7" });
  await using plugin = await PluginBench.start(entry, [a(), b()]);
  await plugin.inStep();
  const limits = await haproxy.column("slim");
  assert.deepEqual([limits["a:1"], limits["b:2"]], ["7", "7"]);
  // A reload finds the same.
  await haproxy.reload();
  await plugin.inStep();
  // They get their names back when nothing else has them.
  await until(
    "the old names",
    async () => await haproxy.states() === "a:1:MAINT a:UP b:2:MAINT b:UP",
  );
}, ["balance roundrobin"]);

test("a process with an older file gets the present servers", async (haproxy) => {
  const a = serving(haproxy, "a");
  const b = serving(haproxy, "b");
  await using plugin = await PluginBench.start(entryFor(haproxy), [a(), b()]);
  await plugin.inStep();
  const old = await Deno.readTextFile(haproxy.file);
  plugin.set([a({ backup: "yes" }), b()]);
  await plugin.inStep();
  const present = await Deno.readTextFile(haproxy.file);
  // Somebody reloads with the old file, and puts the present one back at once.
  await Deno.writeTextFile(haproxy.file, old);
  await haproxy.reload();
  await Deno.writeTextFile(haproxy.file, present);
  await until(
    "the backup",
    async () =>
      Object.entries(await haproxy.column("bck"))
        .some(([name, bck]) => name.startsWith("a:") && bck === "1"),
  );
  await plugin.inStep();
  assert.equal(await haproxy.get(), "b");
});

test(
  "added servers have cookies, checks and what default-server says",
  async (haproxy) => {
    const a = serving(haproxy, "a");
    await using plugin = await PluginBench.start(
      entryFor(haproxy, {
        server_args: 'check fall "5" agent-check agent-port 9',
      }),
      [a()],
    );
    const look = async () => {
      await plugin.inStep();
      const response = await fetch(haproxy.url);
      assert.equal(await response.text(), "a");
      assert.match(response.headers.get("set-cookie") ?? "", /^SRV=\w{16};/);
      assert.deepEqual(await haproxy.column("slim"), { a: "50" });
      assert.notEqual((await haproxy.column("check_status")).a, "");
      assert.notEqual((await haproxy.column("agent_status")).a, "");
    };
    await look();
    await haproxy.reload();
    await look();
    assert.match(
      await Deno.readTextFile(haproxy.file),
      /inter 1s\n {4}# BEGIN serf web\n/,
    );
  },
  [
    "cookie SRV insert indirect nocache dynamic",
    "dynamic-cookie-key secret",
    "default-server maxconn 50 init-addr none",
    "default-server inter 1s",
  ],
);

test(
  "two backends of one file, with sockets that may fail",
  async (haproxy) => {
    const web = memberAt(haproxy.serve("ok"));
    const socket = `${haproxy.folder}/other.sock`;
    await using plugins = await PluginBench.start([
      entryFor(haproxy),
      { ...entryFor(haproxy, { backend: "api", socket }), name: "api" },
    ], [web("a")]);
    await until(
      "the reason",
      () =>
        plugins.log.some((line) =>
          /^WARN .*api: HAProxy at .*other\.sock: no such file/.test(line)
        ),
    );
    await until("the other", async () => await haproxy.states() === "a:UP");
    Deno.symlinkSync(haproxy.socket, socket);
    await until(
      "both",
      () => plugins.host.report().every((each) => each.in_step),
    );
    assert.match(await haproxy.ask("show stat api 4 -1"), /^api,a,.*,UP/m);
    // Neither has overwritten the block of the other.
    const text = await Deno.readTextFile(haproxy.file);
    assert.equal(text.match(/server a /g)?.length, 2);
  },
  ["", "backend api"],
);

test("servers that are listed already are named", async (haproxy) => {
  const a = serving(haproxy, "a");
  const line = `    server a 127.0.0.1:${a().service.port} check\n`;
  haproxy.edit("\nbackend web\n", `\nbackend web\n${line}`);
  await haproxy.reload();
  const kind = await loadKind("haproxy");
  const { file, socket } = haproxy;
  const findings = await kind.inspect?.({ file, socket, backend: "web" });
  assert.deepEqual(findings?.map(({ isGood }) => isGood), [
    true,
    false,
    true,
  ]);
  assert.match(findings?.[1]?.text ?? "", /lists servers already: a$/);
  assert.match(findings?.[1]?.advice ?? "", /^Delete these lines/);

  await using plugin = await PluginBench.start(entryFor(haproxy), [a()]);
  await plugin.inStep();
  assert.match(
    plugin.status.warnings?.join() ?? "",
    /lists a-\w{6} a second time. Delete the line "server a" and reload/,
  );
  haproxy.edit(line, "");
  await until("the end of it", () => plugin.status.warnings?.length === 0);
  await plugin.inStep();
  await until(
    "its own name",
    async () => /^a-\w{6}:MAINT a:1:UP a:MAINT$/.test(await haproxy.states()),
  );
  assert.equal(await haproxy.get(), "a");
});

test(
  "servers that somebody has added without these are replaced",
  async (haproxy) => {
    const a = serving(haproxy, "a");
    const { port } = a().service;
    await haproxy.ask(
      `add server web/a 127.0.0.1:${port} check;set server web/a state ready`,
    );
    await using plugin = await PluginBench.start(entryFor(haproxy), [a()]);
    await plugin.inStep();
    // Newer versions need no second server.
    assert.match(await haproxy.states(), /^(a:UP|a:1:UP a:MAINT)$/);
    const response = await fetch(haproxy.url);
    assert.equal(await response.text(), "a");
    assert.match(response.headers.get("set-cookie") ?? "", /^SRV=\w{16};/);
  },
  [
    "cookie SRV insert indirect nocache dynamic",
    "dynamic-cookie-key secret",
  ],
);

test("a certificate that came later needs a reload", async (haproxy) => {
  const a = serving(haproxy, "a");
  const authority = `${haproxy.folder}/ca.pem`;
  await Deno.copyFile("test/access/certificates/ca.pem", authority);
  const entry = entryFor(haproxy, {
    server_args: `check-ssl ssl verify required ca-file ${authority}`,
  });
  await using plugin = await PluginBench.start(entry, [a()]);
  assert.match(
    await plugin.failure(),
    /unable to load .*ca\.pem\. It reads such files only when it starts: reload it once$/,
  );
  await haproxy.reload();
  await plugin.inStep();
});

test(
  "addresses and weights that members write otherwise",
  async (haproxy) => {
    const [a, b, c] = ["a", "b", "c"].map((name) => serving(haproxy, name));
    await using plugin = await PluginBench.start(entryFor(haproxy), [
      a!({ addr: "::FFFF:127.0.0.1", weight: "1000" }),
      b!({ addr: "0:0:0:0:0:0:0:1", weight: "500" }),
      c!({ weight: "100" }),
      viewMember("d"),
      viewMember("e", {}, { status: "left" }),
    ]);
    await plugin.inStep();
    assert.deepEqual(await haproxy.column("weight"), {
      a: "256",
      b: "128",
      c: "26",
    });
    assert.deepEqual(plugin.status.warnings, [
      "d is left out: its tags have no port",
    ]);
    plugin.set([viewMember("d")]);
    await plugin.inStep();
    assert.deepEqual(plugin.status.warnings, [
      "backend web has no servers, so its clients get errors",
      "d is left out: its tags have no port",
    ]);
  },
);
