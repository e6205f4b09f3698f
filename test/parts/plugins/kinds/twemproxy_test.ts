/** The plug-in for twemproxy against a real one, with real caches. */

import assert from "node:assert/strict";
import { PLUGIN_METRICS } from "../../../../lib/parts/plugins/metrics.ts";
import { KIND } from "../../../../lib/parts/plugins/kinds/twemproxy.ts";
import { tempFolder } from "../../../tools/folder.ts";
import { lacks } from "../../../tools/programs.ts";
import { type CacheKind, Caches } from "../../../../demo/caches.ts";
import { DemoSandbox, pathOf } from "../../../../demo/sandbox.ts";
import { PluginBench } from "../../../tools/plugins/harness.ts";
import { viewMember } from "../../../tools/fake_agent.ts";
import { until } from "../../../tools/until.ts";

/** The hash of twemproxy spreads texts that differ at their beginnings. */
const KEYS = Array.from({ length: 300 }, (_, i) => `${i}-of-the-keys`);
const IN_AN_HOUR = new Date(Date.now() + 3_600_000);

function entryFor({ file, pidFile, statsPort }: Caches, more = {}) {
  return {
    use: "twemproxy",
    pool: "cache",
    file,
    pid_file: pidFile,
    stats_port: statsPort,
    restart_every: "10ms",
    ...more,
  };
}

function cacheAt(port: number, name: string, slot = name, more = {}) {
  return viewMember(
    name,
    { port: `${port}`, slot },
    { ip: "127.0.0.1", ...more },
  );
}

for (const kind of ["memcached", "redis"] satisfies CacheKind[]) {
  Deno.test({
    name: `twemproxy: a replaced ${kind} costs its share of the keys only`,
    ignore: lacks(
      "nutcracker",
      kind === "redis" ? "redis-server" : "memcached",
    ),
    async fn() {
      await using stage = new DemoSandbox();
      await using caches = new Caches(stage, kind);
      const ports: number[] = [];
      while (ports.length < 4) ports.push((await caches.start()).port);
      const members = ports.map((port, i) => cacheAt(port, `cache${i + 1}`));
      await using plugin = await PluginBench.start(
        entryFor(caches),
        members,
      );
      await plugin.inStep();
      await caches.store(KEYS);
      assert.equal(await caches.find(KEYS), KEYS.length);
      const share = await caches.keysAt(ports[2] as number);
      assert.ok(share > 0 && share < KEYS.length / 2);

      // The old connection is served by the old process, and no new one is refused.
      using conn = await caches.connect();
      members[2] = cacheAt((await caches.start()).port, "new", "cache3");
      plugin.set(members);
      await until("the new process serves", async () => {
        await caches.find(["none"]);
        return plugin.status.in_step;
      }, { everyMs: 0 });
      // First, because the old process ends after some seconds.
      assert.equal(await conn.write(new Uint8Array(1)), 1);
      assert.equal(await caches.find(KEYS), KEYS.length - share);
    },
  });
}

Deno.test("twemproxy: on TCP it is restarted, and again if it dies", {
  ignore: lacks("nutcracker", "memcached"),
}, async () => {
  await using stage = new DemoSandbox();
  const listen = `127.0.0.1:${stage.takePort()}`;
  await using caches = new Caches(stage, "memcached", listen);
  const members = [cacheAt((await caches.start()).port, "a")];
  await using plugin = await PluginBench.start(
    entryFor(caches),
    members,
  );
  await plugin.inStep();
  await caches.store(KEYS.slice(0, 10));
  const pidOf = async () => {
    const texts = await Promise.all(
      [caches.pidFile, `${caches.pidFile}.2`].map((file) =>
        Deno.readTextFile(file).catch(() => "")
      ),
    );
    return Number(texts.join(""));
  };
  const first = await pidOf();
  // A failure moves no keys, so it causes no restart.
  plugin.set([...members, cacheAt(1, "old", "a", { status: "failed" })]);
  await plugin.inStep();
  assert.equal(await pidOf(), first);
  Deno.kill(first, "SIGKILL");
  await until(
    "another process",
    async () => await caches.find(KEYS.slice(0, 10)).catch(() => 0) === 10,
  );
  assert.notEqual(await pidOf(), first);
  plugin.set([]);
  await plugin.inStep();
  assert.match(
    await Deno.readTextFile(caches.file),
    /^cache:\n {2}# BEGIN serf cache\n {2}servers:\n {4}- 127\.0\.0\.1:9:1 nowhere\n {2}# END/,
  );
});

Deno.test(
  "twemproxy: it runs with its old list while an exclusion stops the plug-in",
  {
    ignore: lacks("nutcracker", "memcached"),
  },
  async () => {
    await using stage = new DemoSandbox();
    await using caches = new Caches(stage, "memcached");
    const members = [cacheAt((await caches.start()).port, "a")];
    await using plugin = await PluginBench.start(
      entryFor(caches, { where: { "name!": "b,c" } }),
      members,
    );
    await plugin.inStep();
    await caches.store(["key"]);
    plugin.set([...members, cacheAt(1, "b")]);
    assert.match(await plugin.failure(), /excludes no member/);
    Deno.kill(Number(Deno.readTextFileSync(caches.pidFile)), "SIGKILL");
    Deno.removeSync(caches.listen);
    await until(
      "another process",
      async () => await caches.find(["key"]).catch(() => 0) === 1,
    );
  },
);

Deno.test("twemproxy: two pools of one file share its process", {
  ignore: lacks("nutcracker", "memcached"),
}, async () => {
  await using stage = new DemoSandbox();
  await using caches = new Caches(stage, "memcached");
  const text = await Deno.readTextFile(caches.file);
  const listen = `${stage.folder}/other.sock`;
  const other = text.replace("cache:", "other:")
    .replace(caches.listen, listen);
  await Deno.writeTextFile(caches.file, text + other);
  const { port } = await caches.start();
  const entry = entryFor(caches);
  await using plugins = await PluginBench.start(
    [entry, { ...entry, name: "other", pool: "other" }],
    [cacheAt(port, "a")],
  );
  await plugins.inStep();
  for (const name of ["b", "c", "d"]) {
    plugins.set([cacheAt(port, name)]);
    await plugins.inStep();
    await caches.store(["key"]);
    using conn = await Deno.connect({ transport: "unix", path: listen });
    await conn.write(new TextEncoder().encode("get key\r\n"));
    const answer = new Uint8Array(64);
    const length = await conn.read(answer) ?? 0;
    const words = new TextDecoder().decode(answer.subarray(0, length));
    assert.match(words, /^VALUE key /, plugins.log.join("\n"));
  }
  // The process that stays is known, so that the next agent finds it.
  await plugins.host.close();
  const files = [...Deno.readDirSync(stage.folder)].map(({ name }) => name);
  assert.equal(files.filter((name) => /\.pid(\.2)?$/.test(name)).length, 1);
});

Deno.test("twemproxy: the new process is known after the clock was set back", {
  ignore: lacks("nutcracker"),
}, async () => {
  await using stage = new DemoSandbox();
  await using caches = new Caches(stage, "memcached");
  const entry = entryFor(caches);
  await using plugin = await PluginBench.start(entry, [cacheAt(1, "a")]);
  await plugin.verified();
  Deno.utimeSync(caches.pidFile, IN_AN_HOUR, IN_AN_HOUR);
  plugin.set([cacheAt(1, "b")]);
  await plugin.verified();
  assert.deepEqual(plugin.log.filter((line) => /has not read/.test(line)), []);
});

Deno.test("twemproxy: it says why it does not start", {
  ignore: lacks("nutcracker"),
}, async () => {
  await using stage = new DemoSandbox();
  const hostname = "127.0.0.1";
  const port = stage.takePort();
  const taken = Deno.listen({ hostname, port });
  await using caches = new Caches(stage, "memcached", `${hostname}:${port}`);
  const stats = Deno.listen({ hostname, port: caches.statsPort });
  const entry = entryFor(caches);
  await using plugin = await PluginBench.start(entry, []);
  const reasons = () => plugin.log.join("\n");
  await plugin.failure();
  assert.match(
    reasons(),
    /Another program listens at 127\.0\.0\.1:\d+\. If it/,
  );
  taken.close();
  await until(
    "another reason",
    () =>
      /twemproxy does not start: bind on .* failed: Address already in use$/
        .test(reasons()),
  );
  stats.close();
  await plugin.inStep();
});

Deno.test(
  "twemproxy: it can belong to somebody else, with a command to restart it",
  { ignore: lacks("nutcracker", "memcached") },
  async () => {
    await using stage = new DemoSandbox();
    await using caches = new Caches(stage, "memcached");
    const statsPort = stage.write("stats_port", `${caches.statsPort}`);
    // Like a service manager, it waits for the old process to exit and for the new PID file.
    // The first wait is limited, because `kill` also succeeds for a zombie.
    const script = stage.write(
      "restart.sh",
      `if [ -e ${caches.pidFile} ]; then
  old=$(cat ${caches.pidFile})
  for _ in $(seq 30); do kill $old 2>/dev/null || break; sleep 0.1; done
  rm -f ${caches.pidFile}
fi
echo restarted >>${stage.folder}/restarts
if rm ${stage.folder}/fails 2>/dev/null; then exit 0; fi
${pathOf("nutcracker")} -d -a 127.0.0.1 -s $(cat ${statsPort}) \\
  -c ${caches.file} -p ${caches.pidFile} -o ${stage.folder}/log || exit
until [ -s ${caches.pidFile} ]; do sleep 0.1; done
`,
    );
    const entry = entryFor(caches, { restart: ["sh", script] });
    const { port } = await caches.start();
    const restarts = async () =>
      (await Deno.readTextFile(`${stage.folder}/restarts`)).length / 10;
    {
      await using plugin = await PluginBench.start(entry, [cacheAt(port, "a")]);
      await plugin.inStep();
      await until(
        "twemproxy",
        () => caches.store(["key"]).then(() => true, () => false),
      );
      assert.equal(await caches.keysAt(port), 1);
      await plugin.reload();
      await until("its word", () => plugin.status.verified === true);
    }
    // An agent that starts again leaves it alone.
    {
      await using plugin = await PluginBench.start(entry, [cacheAt(port, "a")]);
      await plugin.inStep();
      assert.equal(await restarts(), 1);
      plugin.set([cacheAt(port, "b")]);
      await plugin.inStep();
      assert.equal(await restarts(), 2);
    }
    // After the clock was set back, the file is from the future. That costs one restart.
    Deno.utimeSync(caches.file, IN_AN_HOUR, IN_AN_HOUR);
    await using plugin = await PluginBench.start(entry, [cacheAt(port, "b")]);
    await plugin.verified();
    assert.equal(await restarts(), 3);
    // The names in its statistics do not show a new address.
    const other = await caches.start();
    plugin.set([cacheAt(other.port, "b")]);
    await plugin.verified();
    await until(
      "twemproxy",
      () => caches.store(["key"]).then(() => true, () => false),
    );
    assert.deepEqual(
      [await restarts(), await caches.keysAt(other.port)],
      [4, 1],
    );
    // systemd reports success, although the new process exits at once.
    stage.write("fails", "");
    plugin.set([cacheAt(other.port, "c")]);
    assert.match(await plugin.failure(), /after its restart$/);
    const [, time = ""] =
      /^It is tried again at (\S+)$/.exec(plugin.status.error?.next ?? "") ??
        [];
    await plugin.verified();
    assert.ok(Date.now() >= Date.parse(time), time);
    assert.equal(await restarts(), 6);
    // It runs, but with another statistics port. Several more cycles do not restart it.
    stage.write("stats_port", `${caches.statsPort + 1}`);
    plugin.set([cacheAt(other.port, "d")]);
    assert.match(await plugin.failure(), /^A program listens at .* no statis/);
    const { failures } = plugin.metrics.of(PLUGIN_METRICS);
    const before = failures.value;
    await until("more cycles", () => failures.value >= before + 3);
    assert.equal(await restarts(), 7);
  },
);

Deno.test("twemproxy: an agent that starts again restarts nothing", {
  ignore: lacks("nutcracker"),
}, async () => {
  await using stage = new DemoSandbox();
  await using caches = new Caches(stage, "memcached");
  const restarts = stage.write("restarts", "");
  // Nobody tells what it has, as when its statistics have another port.
  const entry = entryFor(caches, {
    restart: ["sh", "-c", `echo >>${restarts}`],
  });
  for (const [name, count] of [["a", 1], ["a", 1], ["b", 2]] as const) {
    await using plugin = await PluginBench.start(entry, [cacheAt(1, name)]);
    await plugin.inStep();
    assert.equal(Deno.readTextFileSync(restarts).length, count);
    const { verified, warnings } = plugin.status;
    assert.equal(verified, false);
    assert.match(`${warnings}`, /^twemproxy has no statistics at 127.0.0.1:/);
  }
});

Deno.test(
  "twemproxy: a pool that lists its servers is refused with the reason",
  { ignore: lacks("nutcracker") },
  async () => {
    await using stage = new DemoSandbox();
    await using caches = new Caches(stage, "memcached");
    const text = await Deno.readTextFile(caches.file);
    await Deno.writeTextFile(
      caches.file,
      `${text.trimEnd()}\n  servers:\n    - 127.0.0.1:1:1 old\n`,
    );
    await using plugin = await PluginBench.start(entryFor(caches), []);
    assert.match(await plugin.failure(), /The pool has "servers" already/);
    await Deno.writeTextFile(caches.file, text);
    await plugin.inStep();
  },
);

Deno.test(
  "twemproxy: the command may return before the old process has ended",
  { ignore: lacks("nutcracker") },
  async () => {
    await using stage = new DemoSandbox();
    await using caches = new Caches(stage, "memcached");
    const pidFile = stage.write("old.pid", `${Deno.pid}`);
    Deno.utimeSync(pidFile, 0, 0);
    const restarts = stage.write("restarts", "");
    const entry = entryFor(caches, {
      pid_file: pidFile,
      restart: ["sh", "-c", `echo >>${restarts}`],
    });
    await using plugin = await PluginBench.start(entry, [cacheAt(1, "a")]);
    await plugin.inStep();
    assert.equal(Deno.readTextFileSync(restarts), "\n");
  },
);

Deno.test("twemproxy: a frozen process is not in step", {
  ignore: lacks("nutcracker"),
}, async () => {
  await using stage = new DemoSandbox();
  await using caches = new Caches(stage, "memcached");
  await using plugin = await PluginBench.start(entryFor(caches), [
    cacheAt(1, "a"),
  ]);
  await plugin.verified();
  const pid = Number(await Deno.readTextFile(caches.pidFile));
  Deno.kill(pid, "SIGSTOP");
  try {
    assert.match(await plugin.failure(), /^twemproxy does not answer at /);
  } finally {
    Deno.kill(pid, "SIGCONT");
  }
  await plugin.verified();
});

Deno.test(
  "twemproxy: a pool with data is handed over by its messages, and keeps every key",
  {
    ignore: lacks("nutcracker", "memcached"),
  },
  async () => {
    await using stage = new DemoSandbox();
    await using caches = new Caches(stage, "memcached");
    const ports: number[] = [];
    while (ports.length < 3) ports.push((await caches.start()).port);
    const pool = await Deno.readTextFile(caches.file);
    // 127.1 needs the resolver, like a name. twemproxy would take localhost for ::1 on many machines.
    await Deno.writeTextFile(
      caches.file,
      `${pool.trimEnd()}
  servers:
   - 127.0.0.1:${ports[0]}:1
   - 127.1:${ports[1]}:3 # the large one
   - "127.0.0.1:${ports[2]}:1 eu-3"
`,
    );
    const old = stage.start("nutcracker", [
      ...["-c", caches.file, "-o", `${stage.folder}/old.log`],
      ...["-a", "127.0.0.1", "-s", `${stage.takePort()}`],
    ]);
    await until(
      "the keys",
      () => caches.store(KEYS).then(() => true, () => false),
    );
    const memberAt = (port: number, tags = {}) =>
      viewMember(
        `cache${port}`,
        { port: `${port}`, ...tags },
        { ip: "127.0.0.1" },
      );
    await using plugin = await PluginBench.start(
      entryFor(caches),
      ports.map((port) => memberAt(port)),
    );

    const steps = await plugin.failure();
    assert.match(steps, /Deleting that list now moves keys/);
    plugin.set(
      [...steps.matchAll(/at \S+:(\d+), slot=([^\s;]+)(?: and weight=(\d+))?/g)]
        .map(([, port, slot, weight = "1"]) =>
          memberAt(Number(port), { slot, weight })
        ),
    );
    await until(
      "the next step",
      () =>
        /no key moves\..* stop your twemproxy, unless it is the one that the agent runs, and delete that list/
          .test(
            plugin.status.error?.text ?? "",
          ),
    );
    await stage.stop(old);
    await Deno.writeTextFile(caches.file, pool);
    await plugin.inStep();
    assert.equal(await caches.find(KEYS), KEYS.length);
  },
);

Deno.test(
  "twemproxy: another process with the id in the pid file is neither counted nor ended",
  {
    ignore: lacks("nutcracker", "memcached"),
  },
  async () => {
    await using stage = new DemoSandbox();
    await using caches = new Caches(stage, "memcached");
    const stranger = await caches.start();
    const members = [cacheAt(stranger.port, "a")];
    {
      await using before = await PluginBench.start(entryFor(caches), members);
      await before.verified();
    }
    Deno.kill(Number(Deno.readTextFileSync(caches.pidFile)), "SIGKILL");
    Deno.writeTextFileSync(caches.pidFile, `${stranger.process.pid}`);
    await using plugin = await PluginBench.start(entryFor(caches), members);
    for (const name of ["a", "b"]) {
      plugin.set([cacheAt(stranger.port, name)]);
      await plugin.verified();
      await caches.store(["key"]);
    }
    // This ends the replaced process.
    await plugin.host.close();
    assert.equal(await caches.find(["key"]), 1);
  },
);

Deno.test("twemproxy: the copies of a private file are private", {
  ignore: lacks("nutcracker"),
}, async () => {
  await using stage = new DemoSandbox();
  await using caches = new Caches(stage, "memcached");
  Deno.chmodSync(caches.file, 0o600);
  // As an earlier release has left it.
  const copy = `${caches.pidFile}.yml`;
  Deno.writeTextFileSync(copy, "", { mode: 0o644 });
  await using plugin = await PluginBench.start(entryFor(caches), [
    cacheAt(1, "a"),
  ]);
  await plugin.verified();
  assert.equal((Deno.statSync(copy).mode ?? 0) & 0o777, 0o600);
});

Deno.test("twemproxy: an inspection says to keep the pool's servers, because nothing writes others yet", async () => {
  using folder = tempFolder();
  const file = `${folder.path}/pool.yml`;
  Deno.writeTextFileSync(
    file,
    "cache:\n  servers:\n   - 127.0.0.1:11211:1 c1\n",
  );
  const findings = await KIND.inspect?.(
    {
      pool: "cache",
      file,
      port: "",
      nutcracker: ["nutcracker"],
      restart: ["true"],
      restart_every: 0,
      stats_port: 22_222,
      pid_file: "",
    },
    {
      given: new Set(),
      members: () => Promise.resolve([cacheAt(11211, "c1")]),
    },
  );
  assert.match(
    `${findings?.at(-1)?.text}`,
    /no key moves\. When 'serf plugin status' says so, delete that list$/,
  );
});
