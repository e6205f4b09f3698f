/** A drain is confirmed only if a real nginx sends the member no new request. */

import assert from "node:assert/strict";
import { ReloadTracker } from "../../../../../lib/parts/plugins/kinds/nginx/workers.ts";
import { viewMember } from "../../../../tools/fake_agent.ts";
import { PluginBench } from "../../../../tools/plugins/harness.ts";
import { CONDA_FOLDER, lacks, pathOf } from "../../../../tools/programs.ts";
import { run } from "../../../../tools/run.ts";
import { until } from "../../../../tools/until.ts";
import { connectTo } from "../../web_servers.ts";
import { NginxBench } from "./bench.ts";
import { upgradable } from "./upgrade.ts";

const DRAINED = { drain: "yes" };

function test(name: string, use: (nginx: NginxBench) => Promise<void>): void {
  const ignore = Deno.build.os !== "linux" || lacks("nginx", "pgrep");
  Deno.test(`nginx: ${name}`, { ignore }, async () => {
    await using nginx = await NginxBench.start();
    await use(nginx);
  });
}

function testWithNewNginx(
  name: string,
  use: (nginx: NginxBench) => Promise<void>,
): void {
  const ignore = Deno.build.os !== "linux" || lacks("nginx>=1.27.4", "pgrep");
  Deno.test(`new nginx: ${name}`, { ignore }, async () => {
    await using nginx = await NginxBench.start(`${CONDA_FOLDER}/sbin/nginx`);
    await use(nginx);
  });
}

function entryFor({ file, command }: NginxBench) {
  return { use: "nginx", file, nginx: command, reload_every: "10ms" };
}

function serving(nginx: NginxBench, name: string) {
  const port = nginx.serve(name);
  return (tags = {}) =>
    viewMember(name, { port, ...tags }, { ip: "127.0.0.1" });
}

function edit({ folder }: NginxBench, before: string, after: string): void {
  const text = Deno.readTextFileSync(`${folder}/nginx.conf`);
  assert.ok(text.includes(before));
  Deno.writeTextFileSync(`${folder}/nginx.conf`, text.replace(before, after));
}

async function reload(nginx: NginxBench): Promise<void> {
  const old = await nginx.children();
  const [program = "", ...args] = nginx.command;
  const path = program === "nginx" ? pathOf(program) : program;
  await run([path, ...args, "-s", "reload"]);
  await until(
    "the reload",
    async () => !(await nginx.children()).some((pid) => old.includes(pid)),
  );
}

/** Who answers six requests, each name once. */
async function answers(nginx: NginxBench): Promise<string> {
  const names = new Set<string>();
  for (let i = 0; i < 6; i++) names.add(await nginx.get());
  return [...names].sort().join();
}

test("a hand-written line stops a drain exactly while the workers have it", async (nginx) => {
  const [a, b] = [serving(nginx, "a"), serving(nginx, "b")];
  await using plugin = await PluginBench.start(entryFor(nginx), [
    a(DRAINED),
    b(),
  ]);
  const verdict = () => plugin.host.drainVerdict(new Set(["a"]), true);
  assert.equal((await plugin.verdict("a")).obstacle, undefined);

  const line = `server 127.0.0.1:${a().service.port}`;
  edit(nginx, "include web", `${line}; $&`);
  await reload(nginx);
  assert.equal(await answers(nginx), "a,b");
  const { obstacle = "" } = await plugin.verdict("a");
  assert.ok(obstacle.startsWith(`the line "${line}" of upstream web lists a`));

  edit(nginx, `${line};`, "");
  const waiting = await verdict();
  assert.equal(waiting.obstacle, undefined);
  assert.match(waiting.lag ?? "", /reload nginx/);
  await reload(nginx);
  assert.equal((await plugin.verdict("a")).obstacle, undefined);
  assert.equal(await answers(nginx), "b");
});

test("the advice for a member's second instance keeps it out only during the drain", async (nginx) => {
  const second = nginx.serve("c");
  const [first, b] = [serving(nginx, "a"), serving(nginx, "b")];
  const a = (tags = {}) => first({ "port.second": second, ...tags });
  const line = `server 127.0.0.1:${second}`;
  edit(nginx, "include web", `${line}; $&`);
  await using plugin = await PluginBench.start(entryFor(nginx), [
    a(DRAINED),
    b(),
  ]);
  const { obstacle = "" } = await plugin.verdict("a");
  assert.equal(await answers(nginx), "b,c");
  const [, word] =
    /Add "(.*)" to it .* restore it .* after the drain/.exec(obstacle) ?? [];
  edit(nginx, `${line};`, `${line} ${word};`);
  await reload(nginx);
  await untilDrained(plugin, "a");
  assert.equal(await answers(nginx), "b");

  edit(nginx, `${line} ${word};`, `${line};`);
  await reload(nginx);
  plugin.set([a(), b()]);
  await plugin.verdict("a", false);
  assert.equal(await answers(nginx), "a,b,c");
});

testWithNewNginx(
  "a line that only nginx can resolve stops the drains of the list's members",
  async (nginx) => {
    const [a, b] = [serving(nginx, "a"), serving(nginx, "b")];
    // No resolver sends a name with an empty label to a name server.
    const line = "server web..invalid:9 resolve";
    const resolver = `resolver 127.0.0.1:${nginx.serve("no name server")};`;
    edit(nginx, "include web", `zone web 256k; ${resolver} ${line}; $&`);
    await using plugin = await PluginBench.start(entryFor(nginx), [
      a(DRAINED),
      b(),
    ]);
    plugin.outsiders.push(viewMember("db", DRAINED));
    const { obstacle = "" } = await plugin.verdict("a");
    assert.match(
      obstacle,
      /^the line "server web..invalid:9" .* delete it and reload/,
    );
    await untilDrained(plugin, "db");

    for (const harmless of ["", `${line} down;`]) {
      edit(nginx, `${line};`, `${harmless} # here\n`);
      assert.match(await plugin.lag(["a"], true) ?? "", /reload nginx/);
      await reload(nginx);
      await untilDrained(plugin, "a");
      assert.equal(await answers(nginx), "b");
      edit(nginx, `${harmless} # here`, `${line};`);
      await reload(nginx);
      assert.equal((await plugin.verdict("a")).obstacle, obstacle);
    }
  },
);

testWithNewNginx(
  "with keepalive_min_timeout, the old workers that have a member are open",
  async (nginx) => {
    await nginx.repair("keepalive_min_timeout 10m; keepalive_timeout 10m;\n");
    const [a, b, c] = [
      serving(nginx, "a"),
      serving(nginx, "b"),
      serving(nginx, "c"),
    ];
    await using plugin = await PluginBench.start(entryFor(nginx), [a()]);
    const open = async (closes = false): Promise<number> => {
      await untilDrained(plugin, "a");
      return (await plugin.host.drainVerdict(new Set(["a"]), true, closes))
        .open;
    };
    for (const _drain of [1, 2]) {
      plugin.set([a()]);
      await plugin.verified();
      using before = await connectTo(nginx.url);
      assert.equal(await before.get(), "a");
      plugin.set([a(DRAINED), b()]);
      await until("one worker", async () => await open() === 1);

      using after = await connectTo(nginx.url);
      assert.equal(await after.get(), "b");
      plugin.set([a(DRAINED), c()]);
      await plugin.verified();
      assert.equal(await open(true), 1);
      assert.equal(await before.get(), "a");
      await until("the worker's end", async () => await open() === 0);
      assert.equal(await after.get(), "b", "a later worker is still open");
    }
  },
);

test("an old worker that only finishes a request is not open", async (nginx) => {
  await nginx.repair("# keepalive_min_timeout 10m;\n");
  const { promise, resolve: finish } = Promise.withResolvers<void>();
  let hasRequest = false;
  const at = { hostname: "127.0.0.1", port: 0, onListen() {} };
  await using server = Deno.serve(at, () => {
    hasRequest = true;
    return promise.then(() => new Response("a"));
  });
  const port = `${server.addr.port}`;
  const a = (tags = {}) =>
    viewMember("a", { port, ...tags }, { ip: "127.0.0.1" });
  await using plugin = await PluginBench.start(entryFor(nginx), [a()]);
  await plugin.verified();
  const answer = nginx.get();
  try {
    await until("the request", () => hasRequest);
    plugin.set([a(DRAINED)]);
    assert.equal((await plugin.verdict("a")).open, 0);
    assert.notDeepEqual(await nginx.children("shutting down"), []);
  } finally {
    finish();
  }
  assert.equal(await answer, "a");
});

test("an error page at localhost stops the drain of the balancer only if the list has it", async (nginx) => {
  edit(nginx, "include web", "server 127.0.0.1:9 backup; $&");
  const web = viewMember("web", { port: "9" }, { ip: "192.0.2.2" });
  const balancer = (tags: Record<string, string>) =>
    viewMember("lb", { ...tags, ...DRAINED }, { ip: "127.0.0.1" });
  await using plugin = await PluginBench.start(entryFor(nginx), [
    balancer({ "port.errors": "9" }),
    web,
  ]);
  assert.equal((await plugin.verdict("lb")).obstacle, undefined);
  plugin.set([balancer({ port: "9" }), web]);
  assert.match(
    (await plugin.verdict("lb")).obstacle ?? "",
    /server 127.0.0.1:9" .* lists lb too/,
  );
});

test("an error page does not hide a line in use for the same server", async (nginx) => {
  edit(
    nginx,
    "include web",
    "server 127.0.0.1:9; server 127.0.0.1:9 backup; $&",
  );
  await using plugin = await PluginBench.start(entryFor(nginx), [
    viewMember("lb", { "port.app": "9", ...DRAINED }, { ip: "127.0.0.1" }),
    viewMember("web", { port: "9" }, { ip: "192.0.2.2" }),
  ]);
  assert.match((await plugin.verdict("lb")).obstacle ?? "", /lists lb/);
});

test("the line of another plug-in in the same upstream only delays a drain", async (nginx) => {
  const extra = `${nginx.folder}/extra.servers`;
  const a = serving(nginx, "a");
  const port = nginx.serve("b");
  const b = (tags = {}) =>
    viewMember("b", { "port.extra": port, ...tags }, { ip: "127.0.0.1" });
  Deno.writeTextFileSync(extra, "");
  edit(nginx, "include web", "include extra.servers; $&");
  const entry = entryFor(nginx);
  await using plugin = await PluginBench.start(
    [entry, { ...entry, name: "extra", file: extra, port: "extra" }],
    [a(), b()],
  );
  await until("both servers", async () => await answers(nginx) === "a,b");
  plugin.set([a(), b(DRAINED)]);
  assert.equal((await plugin.verdict("b")).obstacle, undefined);
  assert.equal(await answers(nginx), "a");
});

test("a verdict knows other addresses, and names the upstreams without a plug-in", async (nginx) => {
  const api = `${nginx.folder}/api.servers`;
  Deno.writeTextFileSync(api, "server 127.0.0.2:8;\n");
  // No request is made, so nginx connects to none of these addresses.
  await nginx.repair(`
    upstream tls { server 127.0.0.2:8443; }
    upstream off { server 127.0.0.2:8443 down; server 192.0.2.98; }
    upstream api { include api.servers; }
  `);
  edit(nginx, "include web", "server 192.0.2.3:9; server 192.0.2.99:9; $&");
  const entry = entryFor(nginx);
  await using plugin = await PluginBench.start(
    [entry, { ...entry, name: "api", file: api, port: "8" }],
    [2, 3].map((n) =>
      viewMember(`m${n}`, { port: "9", ...DRAINED }, { ip: `127.0.0.${n}` })
    ),
  );
  plugin.otherAddresses.set("m3", ["192.0.2.3"]);
  const { obstacle, lists, unmanaged } = await plugin.verdict("m2");
  assert.equal(obstacle, undefined);
  assert.deepEqual(lists.map(({ name }) => name), [
    "upstream web",
    "upstream api",
  ]);
  assert.deepEqual(unmanaged, ["upstream tls"]);
  assert.match(
    (await plugin.verdict("m3")).obstacle ?? "",
    /^the line "server 192.0.2.3:9" of upstream web lists m3/,
  );
});

function untilDrained(plugin: PluginBench, name: string): Promise<void> {
  return until("the drain", async () => {
    const { lag, obstacle } = await plugin.verdict(name);
    return (lag ?? obstacle) === undefined;
  });
}

for (const ending of ["finished", "taken back", "taken back in steps"]) {
  test(`no drain is confirmed until a binary upgrade is ${ending}`, async (nginx) => {
    using daemon = await upgradable(nginx);
    const [a, b] = [serving(nginx, "a"), serving(nginx, "b")];
    await using plugin = await PluginBench.start(entryFor(nginx), [a(), b()]);
    await plugin.verified();
    await daemon.upgrade();
    plugin.set([a(DRAINED), b()]);
    await plugin.verified();
    if (ending === "finished") {
      const { obstacle = "" } = await plugin.verdict("a");
      await run(["sh", "-c", /kill .*/.exec(obstacle)?.[0] ?? "false"]);
    } else if (ending === "taken back") {
      await daemon.goBack();
    } else {
      assert.match((await plugin.verdict("a")).obstacle ?? "", /kill -QUIT/);
      Deno.kill(await daemon.master(), "SIGWINCH");
      await until("no advice to end the only master with workers", async () => {
        const { lag = "", obstacle } = await plugin.host.drainVerdict(
          new Set(["a"]),
          true,
        );
        return obstacle === undefined && lag.includes("old master");
      });
      await daemon.goBack();
    }
    await untilDrained(plugin, "a");
    assert.equal(await answers(nginx), "b");
    await until("no warning", () => plugin.status.warnings?.length === 0);
    assert.equal(plugin.takeInterference().length, 1);
  });
}

test("a drain outlasts the return to an old master whose workers had ended", async (nginx) => {
  const [a, b] = [serving(nginx, "a"), serving(nginx, "b")];
  Deno.writeTextFileSync(nginx.file, `server 127.0.0.1:${a().service.port};`);
  using daemon = await upgradable(nginx);
  await daemon.upgrade();
  Deno.kill(daemon.old, "SIGWINCH");
  await until("the end of the old workers", async () => {
    const active = ["pgrep", "-P", `${daemon.old}`, "-f", "worker process"];
    return (await run(active)).stdout === "";
  });
  await using plugin = await PluginBench.start(entryFor(nginx), [
    a(DRAINED),
    b(),
  ]);
  await untilDrained(plugin, "a");
  // The old master now starts workers with the list that it has.
  await daemon.goBack();
  await untilDrained(plugin, "a");
  assert.equal(await answers(nginx), "b");
});

test("an old master lacks the file after a return to it, until anybody reloads it", async (nginx) => {
  const [a, b] = [serving(nginx, "a"), serving(nginx, "b")];
  Deno.writeTextFileSync(nginx.file, `server 127.0.0.1:${a().service.port};`);
  using daemon = await upgradable(nginx);
  const tracker = new ReloadTracker(nginx.file);
  Deno.writeTextFileSync(nginx.file, `server 127.0.0.1:${b().service.port};`);
  const untilRead = () =>
    until(
      "new workers",
      async () => await tracker.hasRead(await daemon.master()) === true,
    );
  await tracker.beforeReload(daemon.old);
  // Only the new master reads this version.
  await daemon.upgrade();
  await untilRead();
  await daemon.goBack();
  assert.equal((await tracker.peek(daemon.old)).isTakenBack, true);
  assert.equal(await tracker.hasRead(daemon.old), false);
  assert.equal((await tracker.peek(daemon.old)).isTakenBack, true);

  Deno.kill(daemon.old, "SIGHUP");
  await until(
    "the reload",
    async () => !(await tracker.peek(daemon.old)).isTakenBack,
  );
  await tracker.beforeReload(daemon.old);
  await untilRead();
  assert.equal(await answers(nginx), "b");
});
