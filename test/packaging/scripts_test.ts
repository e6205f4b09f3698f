/** The shell scripts: the SysV script with a real agent, and the handler. */

import assert from "node:assert/strict";
import { dirname } from "node:path";
import { startScript } from "../../build/start_script.ts";
import { type FreeAddress, PortSource } from "../tools/e2e/ports.ts";
import { until } from "../tools/until.ts";
import { INSTALLER, lacks, lacksAbility } from "../tools/programs.ts";
import { SERF } from "../tools/serf.ts";
import { type Outcome, run } from "../tools/run.ts";
import { tempFolder } from "../tools/folder.ts";
import { filesBelow, read } from "./tools.ts";

const SYSV = "packaging/sysv/serf";
const HANDLER = "packaging/handlers/haproxy.sh";
const ROOT = "packaging/root/serf-root";
const NPM = "packaging/npm/serf";
const DEBIAN = ["preinst", "postinst", "prerm", "postrm"]
  .map((name) => `packaging/debian/${name}`);

Deno.test({
  name: "shellcheck finds nothing in the scripts (wants shellcheck)",
  ignore: lacks("shellcheck"),
  fn: async () => {
    const { code, stdout } = await run([
      ...[
        "shellcheck",
        "--shell=sh",
        "--external-sources",
        SYSV,
        HANDLER,
        ROOT,
        NPM,
        INSTALLER,
        ...DEBIAN,
        "packaging/linux/upgrade",
        "packaging/ansible/inventory.sh",
        "packaging/ansible/deploy.sh",
      ],
    ]);
    assert.equal(code, 0, stdout);
    const bash = await run([
      "shellcheck",
      "packaging/compose/deploy.sh",
      "packaging/compose/with-serf.sh",
      "packaging/patching/patch-role",
      ...filesBelow("test/tools/containers").filter((path) =>
        path.endsWith(".sh")
      ),
    ]);
    assert.equal(bash.code, 0, bash.stdout);
  },
});

Deno.test("the SysV script has the header of the Linux Standard Base", () => {
  const [, header = ""] =
    /^### BEGIN INIT INFO\n([\s\S]*?)^### END INIT INFO$/m.exec(read(SYSV)) ??
      [];
  const keys = [...header.matchAll(/^# ([A-Z][\w-]+): +\S/gm)].map(([, key]) =>
    key
  );
  for (
    const key of [
      ...["Provides", "Required-Start", "Required-Stop", "Default-Start"],
      ...["Default-Stop", "Short-Description", "Description"],
    ]
  ) assert.ok(keys.includes(key), key);
});

/** Options of `start-stop-daemon` in BusyBox 1.35, as far as dpkg's program has them. */
const COMMON_OPTIONS = [
  ...["start", "stop", "test", "signal", "quiet", "oknodo", "background"],
  ...["make-pidfile", "pidfile", "user", "chuid", "exec", "startas", "name"],
];

Deno.test("the SysV script uses only options that BusyBox has, too", () => {
  const calls = read(SYSV).replaceAll("\\\n", "")
    .match(/start-stop-daemon --.*/g) ?? [];
  const used = calls.flatMap((call) =>
    (call.split(" -- ")[0] as string).match(/(?<= --)[a-z-]+/g) ?? []
  );
  assert.ok(used.includes("chuid"));
  assert.deepEqual(used.filter((name) => !COMMON_OPTIONS.includes(name)), []);
});

/** The script with settings of its own, in a directory of the test's. */
class SysV {
  readonly logFile: string;
  readonly pidFile: string;
  readonly #defaults: string;

  constructor(readonly folder: string, gossip: FreeAddress, rpc: FreeAddress) {
    this.logFile = `${folder}/serf.log`;
    this.pidFile = `${folder}/serf.pid`;
    this.#defaults = `${folder}/default`;
    // As if it were installed; the agent's own home is empty.
    const program = `${folder}/serf`;
    Deno.writeTextFileSync(
      program,
      `#!/bin/sh\nHOME='${Deno.env.get("HOME") ?? ""}'\nexport HOME\n` +
        `exec ${SERF.map((word) => `'${word}'`).join(" ")} "$@"\n`,
      { mode: 0o755 },
    );
    Deno.mkdirSync(`${folder}/etc`);
    this.configure({ bind: gossip.text, rpc_addr: rpc.text });
    Deno.writeTextFileSync(
      this.#defaults,
      [
        `DAEMON='${program}'`,
        `DAEMON_ARGS="-config-dir=${folder}/etc -node=sysv"`,
        "RUN_AS=root",
        `LOG_FILE='${this.logFile}'`,
        `PID_FILE='${this.pidFile}'`,
        `STATE_DIRECTORY='${folder}'`,
        `export SERF_RPC_ADDR='${rpc.text}'`,
        "",
      ].join("\n"),
    );
  }

  configure(settings: Record<string, unknown>): void {
    const file = `${this.folder}/etc/serf.json`;
    Deno.writeTextFileSync(file, JSON.stringify(settings));
  }

  call(action: string): Promise<Outcome> {
    return run([SYSV, action], { env: { SERF_DEFAULTS: this.#defaults } });
  }

  async code(action: string): Promise<number> {
    return (await this.call(action)).code;
  }

  log(): string {
    return Deno.readTextFileSync(this.logFile);
  }

  get pid(): number {
    return Number(Deno.readTextFileSync(this.pidFile));
  }

  /** Ends what a failed test has left. */
  kill(): void {
    try {
      Deno.kill(this.pid, "SIGKILL");
    } catch {
      // It has ended.
    }
  }
}

Deno.test({
  name:
    "the SysV script starts, reloads and stops an agent (wants root and start-stop-daemon)",
  ignore: Deno.build.os !== "linux" || lacks("start-stop-daemon") ||
    lacksAbility("root on Linux", Deno.uid() === 0),
  fn: async () => {
    using folder = tempFolder();
    using ports = new PortSource();
    const [gossip, rpc] = [ports.take("127.0.0.1"), ports.take("127.0.0.1")];
    const script = new SysV(folder.path, gossip, rpc);
    try {
      assert.equal(await script.code("status"), 3);
      assert.equal(await script.code("reload"), 7);

      const started = await script.call("start");
      assert.deepEqual(started, {
        code: 0,
        stdout: "serf has started\n",
        stderr: "",
      });
      const { pid } = script;
      assert.equal(await script.code("status"), 0);
      assert.equal((await script.call("start")).stdout, "serf is running\n");
      assert.equal(script.pid, pid);

      script.configure({
        bind: gossip.text,
        rpc_addr: rpc.text,
        tags: { role: "reloaded" },
      });
      assert.deepEqual(await script.call("reload"), {
        code: 0,
        stdout: "Reloaded. Changed: tags\n",
        stderr: "",
      });

      // A wrong file never ends the agent, and does not reach it.
      const reloads = () => script.log().split("Reloading config").length - 1;
      assert.equal(reloads(), 1);
      script.configure({ bind: "nonsense" });
      for (const action of ["check", "reload", "restart"]) {
        const refused = await script.call(action);
        assert.equal(refused.code, 6, action);
        assert.match(refused.stderr, /nonsense/, action);
      }
      assert.deepEqual([reloads(), script.pid], [1, pid]);
      assert.equal(await script.code("status"), 0);

      // A reload closes the agent. What it cannot close makes it fail.
      const closed = { bind: gossip.text, rpc_addr: rpc.text, rpc_auth: "x" };
      script.configure({ ...closed, label: "x" });
      assert.equal(await script.code("check"), 0);
      const halfClosed = await script.call("reload");
      assert.equal(halfClosed.code, 1);
      assert.match(halfClosed.stdout, /Restart the agent: label/);
      const signalled = await script.call("reload");
      assert.equal(signalled.code, 0);
      assert.match(
        signalled.stdout,
        /cannot be asked: Authentication required/,
      );
      await until("the third reload", () => reloads() === 3);

      // It answers that it wants a token, which is enough.
      const restarted = await script.call("restart");
      assert.deepEqual(
        [restarted.code, restarted.stdout],
        [0, "serf has stopped\nserf has started\n"],
      );
      assert.notEqual(script.pid, pid);

      const stopped = await script.call("stop");
      assert.deepEqual(
        [stopped.code, stopped.stdout],
        [0, "serf has stopped\n"],
      );
      assert.match(script.log(), /Gracefully shutting down agent/);
      assert.throws(() => Deno.statSync(script.pidFile));
      assert.equal(await script.code("stop"), 0);
      assert.equal(await script.code("status"), 3);
    } finally {
      script.kill();
    }
  },
});

Deno.test({
  name:
    "the SysV script explains why an agent cannot start (wants root and start-stop-daemon)",
  ignore: Deno.build.os !== "linux" || lacks("start-stop-daemon") ||
    lacksAbility("root on Linux", Deno.uid() === 0),
  fn: async () => {
    using folder = tempFolder();
    using ports = new PortSource();
    const [gossip, rpc] = [ports.take("127.0.0.1"), ports.take("127.0.0.1")];
    const script = new SysV(folder.path, gossip, rpc);
    try {
      script.configure({ profile: "moon" });
      const misconfigured = await script.call("start");
      assert.equal(misconfigured.code, 6);
      assert.match(misconfigured.stderr, /moon/);

      // What no check can foresee: the address is taken.
      script.configure({ bind: gossip.text, rpc_addr: rpc.text });
      const [hostname, port] = [gossip.host, gossip.port];
      using _taken = Deno.listen({ hostname, port });
      const failed = await script.call("start");
      assert.equal(failed.code, 1);
      assert.match(failed.stderr, /the agent has exited; see .*serf\.log/);
      assert.equal(await script.code("status"), 3);

      // A number that no process has.
      Deno.writeTextFileSync(script.pidFile, "999999999");
      assert.equal(await script.code("status"), 1);
      assert.equal(await script.code("nonsense"), 2);
    } finally {
      script.kill();
    }
  },
});

Deno.test({
  name: "the npm command starts nothing from a directory that others can write",
  ignore: Deno.build.os === "windows",
  fn: async () => {
    using folder = tempFolder();
    const home = `${folder.path}/home`;
    const program = `${folder.path}/package/dist/npm/program`;
    const deno =
      `${folder.path}/package/build/deno/node_modules/@deno/here/deno`;
    const command = `${folder.path}/package/${NPM}`;
    const cache = `${home}/.cache/serf/npm`;
    for (const path of [`${program}/own.sh`, deno, command, `${home}/x`]) {
      Deno.mkdirSync(dirname(path), { recursive: true });
    }
    Deno.copyFileSync(NPM, command);
    Deno.writeTextFileSync(deno, "", { mode: 0o755 });
    Deno.writeTextFileSync(`${program}/own.sh`, startScript("@OWN@\n"));
    Deno.writeTextFileSync(
      `${program}/run.sh`,
      'printf "%s\\n%s\\n" "$runtime" "$cache"',
    );
    const start = async (...variables: readonly string[]) => {
      const env = ["env", "-u", "HOME", "-u", "XDG_CACHE_HOME", ...variables];
      const { code, stdout, stderr } = await run([...env, "sh", command]);
      assert.deepEqual([code, stderr], [0, ""]);
      return stdout.trimEnd().split("\n");
    };
    const [ours, safe] = [[`${cache}/serf`, cache], [deno, `${program}/cache`]];
    assert.deepEqual(await start(`HOME=${home}`), ours);
    assert.deepEqual(await start(`XDG_CACHE_HOME=${home}/.cache`), ours);
    for (const path of [cache, dirname(cache)]) {
      for (const mode of [0o777, 0o770]) {
        Deno.chmodSync(path, mode);
        assert.deepEqual(await start(`HOME=${home}`), safe);
      }
      Deno.chmodSync(path, 0o755);
      assert.deepEqual(await start(`HOME=${home}`), ours);
    }
    Deno.renameSync(cache, `${home}/elsewhere`);
    Deno.symlinkSync(`${home}/elsewhere`, cache);
    assert.deepEqual(await start(`HOME=${home}`), safe);
    assert.deepEqual(await start(), safe);
  },
});

/** What `serf members -format=json` prints of these addresses, by name. */
function membersJson(addresses: Readonly<Record<string, string>>): string {
  const members = Object.entries(addresses).map(([name, addr]) => ({
    name,
    addr,
    port: 7946,
    tags: { role: "web", addr: "10.9.9.9:7946" },
    status: "alive",
  }));
  return `${JSON.stringify({ members }, undefined, 2)}\n`;
}

Deno.test("an upgrade of the Debian package joins members, whatever their names are", async () => {
  using folder = tempFolder();
  const hostile = "0 -rpc-addr=10.0.0.9:9999";
  const members = {
    [hostile]: "10.0.0.1:7946",
    "web\n10.0.0.9:1": "[fd00::2]:7946",
    ...Object.fromEntries(
      Array.from({ length: 20 }, (_, i) => [`n${i}`, `10.0.1.${i}:7946`]),
    ),
  };
  // The words that the scripts used before, too.
  const table = Object.entries(members)
    .map(([name, addr]) => `${name}  ${addr}  alive`).join("\n");
  Deno.writeTextFileSync(`${folder.path}/table`, table);
  Deno.writeTextFileSync(`${folder.path}/json`, membersJson(members));
  Deno.writeTextFileSync(
    `${folder.path}/serf`,
    `#!/bin/sh
case "$*" in
  join*) printf '%s\\n' "$@" > '${folder.path}/joined' ;;
  *json*) cat '${folder.path}/json' ;;
  *) cat '${folder.path}/table' ;;
esac
`,
    { mode: 0o755 },
  );
  const [end = ""] = /^if \[ -s \/run\/serf-members[^]*/m
    .exec(read("packaging/debian/postinst")) ?? [];
  for (const script of [read("packaging/debian/preinst"), end]) {
    const here = script.replaceAll("/run/", `${folder.path}/`);
    const env = { PATH: `${folder.path}:${Deno.env.get("PATH")}` };
    const done = await run(["sh", "-c", here, "script", "upgrade"], { env });
    assert.deepEqual(done, { code: 0, stdout: "", stderr: "" });
  }
  assert.deepEqual(
    Deno.readTextFileSync(`${folder.path}/joined`).trim().split("\n"),
    ["join", ...Object.values(members).slice(0, 16)],
  );
});

Deno.test("haproxy.sh lists the web servers, and reloads HAProxy when they change", async () => {
  using folder = tempFolder();
  const config = `${folder.path}/haproxy.cfg`;
  const members = `${folder.path}/members`;
  Deno.writeTextFileSync(
    `${folder.path}/serf`,
    `#!/bin/sh\necho "$@" >> '${folder.path}/asked'\ncat '${members}'\n`,
    { mode: 0o755 },
  );
  const handle = () =>
    run([HANDLER], {
      env: {
        PATH: `${folder.path}:${Deno.env.get("PATH")}`,
        HAPROXY_CONFIG: config,
        HAPROXY_RELOAD: `touch ${folder.path}/reloaded`,
      },
    });
  const reloaded = () => {
    try {
      Deno.removeSync(`${folder.path}/reloaded`);
      return true;
    } catch {
      return false;
    }
  };
  const listed = membersJson({
    "web2": "10.0.0.2:7946",
    "web1": "10.0.0.1:7946",
    "web6": "[fd00::6]:7946",
    "x;y": "10.0.0.9:7946",
    "web1 10.0.0.8:7946  alive": "10.0.0.9:7946",
    'web7", "10.0.0.9:7946': "10.0.0.9:7946",
  });
  Deno.writeTextFileSync(members, listed);
  assert.deepEqual(await handle(), { code: 0, stdout: "", stderr: "" });
  assert.equal(
    Deno.readTextFileSync(config),
    [
      "backend web",
      "  balance roundrobin",
      "  server web1 10.0.0.1:8080 check",
      "  server web2 10.0.0.2:8080 check",
      "  server web6 [fd00::6]:8080 check",
      "",
    ].join("\n"),
  );
  assert.ok(reloaded());
  assert.equal(
    Deno.readTextFileSync(`${folder.path}/asked`),
    "members -status=alive -tag role=web -format=json\n",
  );

  assert.equal((await handle()).code, 0);
  assert.ok(!reloaded(), "nothing has changed");

  // Without an answer of the agent, the old file stays.
  const before = Deno.readTextFileSync(config);
  Deno.removeSync(members);
  assert.notEqual((await handle()).code, 0);
  assert.equal(Deno.readTextFileSync(config), before);
  assert.ok(!reloaded());
});
