/**
 * The service files. Where the machine has the programs that read them, or a parser for
 * their format, these check them. The most important settings are always checked.
 */

import assert from "node:assert/strict";
import { AGENT_FLAGS } from "../../cmd/agent.ts";
import { allHelp } from "../../build/man.ts";
import { lacks } from "../tools/programs.ts";
import { run } from "../tools/run.ts";
import { tempFolder } from "../tools/folder.ts";
import { read } from "./tools.ts";

const UNIT = "packaging/systemd/serf.service";
const AS_ROOT = "packaging/systemd/as-root.conf";
const PLIST = "packaging/launchd/serf.agent.plist";

/** The settings of a unit: section, key, value. */
function settingsOf(unit: string): Map<string, string[]> {
  const settings = new Map<string, string[]>();
  let section = "";
  for (const line of unit.split("\n")) {
    if (line === "" || line.startsWith("#")) continue;
    const title = /^\[(\w+)\]$/.exec(line)?.[1];
    const [, key, value = ""] = /^(\w+)=(.*)$/.exec(line) ?? [];
    assert.ok(title ?? key, `no setting: ${line}`);
    if (title !== undefined) section = title;
    else {
      const name = `${section}.${key}`;
      settings.set(name, [...settings.get(name) ?? [], value]);
    }
  }
  return settings;
}

Deno.test("the systemd unit has the settings for operation and safety", () => {
  const settings = settingsOf(read(UNIT));
  const expected = {
    "Service.Type": "notify",
    "Service.NotifyAccess": "main",
    "Service.User": "serf",
    "Service.KillSignal": "SIGINT",
    "Service.Restart": "on-failure",
    "Service.WatchdogSec": "60s",
    "Service.WatchdogSignal": "SIGKILL",
    "Service.LimitCORE": "0:infinity",
    "Service.MemoryMax": "1G",
    "Service.OOMPolicy": "continue",
    "Service.TasksMax": "512",
    "Service.LimitNOFILE": "16384:524288",
    "Service.StateDirectory": "serf",
    "Service.ConfigurationDirectory": "serf",
    "Service.NoNewPrivileges": "yes",
    "Service.ProtectSystem": "strict",
    "Service.PrivateTmp": "yes",
    "Service.CapabilityBoundingSet": "",
    "Service.SystemCallFilter": "@system-service @pkey",
    "Service.RestrictAddressFamilies": "AF_INET AF_INET6 AF_UNIX AF_NETLINK",
    "Install.WantedBy": "multi-user.target",
  };
  for (const [key, value] of Object.entries(expected)) {
    assert.deepEqual(settings.get(key), [value], key);
  }
  // V8 needs memory that it writes and executes.
  assert.ok(!settings.has("Service.MemoryDenyWriteExecute"));
  // A leave may take three seconds.
  const [stop = ""] = settings.get("Service.TimeoutStopSec") ?? [];
  assert.ok(parseInt(stop) > 3, stop);
});

Deno.test("as-root.conf lifts every restriction of the unit", () => {
  const restricting =
    /^Service\.(User|Group|WorkingDirectory|UMask|\w+Max|NoNew|Capability|Protect|Private|ReadWrite|Remove|Restrict|Lock|SystemCall)/;
  const keys = [...settingsOf(read(UNIT)).keys()]
    .filter((key) => restricting.test(key));
  assert.deepEqual([...settingsOf(read(AS_ROOT)).keys()].sort(), keys.sort());
});

Deno.test("the services use flags that exist", () => {
  const used = [
    UNIT,
    PLIST,
    "packaging/sysv/serf",
    "packaging/docker/Dockerfile",
  ]
    .map((path) => /agent\b[^-]{0,40}-([a-z-]+)=/.exec(read(path))?.[1]);
  const windows = read("packaging/windows/serf-service.xml");
  used.push(/<arguments>agent -([a-z-]+)=/.exec(windows)?.[1]);
  // The script keeps the arguments elsewhere.
  used[2] ??= /DAEMON_ARGS="-([a-z-]+)=/.exec(read("packaging/sysv/serf"))?.[1];
  for (const flag of used) {
    assert.ok(flag !== undefined && Object.hasOwn(AGENT_FLAGS, flag), flag);
  }
});

Deno.test({
  name: "systemd accepts the unit (wants systemd-analyze)",
  ignore: lacks("systemd-analyze"),
  fn: async () => {
    using folder = tempFolder();
    const path = `${folder.path}/serf.service`;
    // Programs and pages that this machine need not have.
    const unit = read(UNIT).replaceAll("/usr/local/bin/serf", "/bin/sh")
      .replace(/^Documentation=.*\n/m, "");
    Deno.writeTextFileSync(path, unit);
    const verified = await run(["systemd-analyze", "verify", path]);
    assert.deepEqual(
      [verified.code, verified.stdout, verified.stderr],
      [0, "", ""],
    );
    const rated = await run([
      ...["systemd-analyze", "security", "--offline=true", "--no-pager"],
      // The scale goes from 0, safe, to 100.
      ...["--threshold=20", path],
    ]);
    assert.equal(rated.code, 0, rated.stdout);

    Deno.mkdirSync(`${path}.d`);
    Deno.writeTextFileSync(`${path}.d/as-root.conf`, read(AS_ROOT));
    const asRoot = await run(["systemd-analyze", "verify", path]);
    assert.deepEqual([asRoot.code, asRoot.stderr], [0, ""]);
  },
});

Deno.test({
  name: "systemd accepts the units for commands that need root",
  ignore: lacks("systemd-analyze"),
  fn: async () => {
    using folder = tempFolder();
    const paths = ["serf-root.socket", "serf-root@.service"].map((name) => {
      const path = `${folder.path}/${name}`;
      const unit = read(`packaging/root/${name}`)
        .replaceAll("/usr/local/lib/serf/serf-root", "/bin/sh")
        .replace(/^Documentation=.*\n/m, "");
      Deno.writeTextFileSync(path, unit);
      return path;
    });
    const { code, stdout, stderr } = await run([
      ...["systemd-analyze", "verify", ...paths],
    ]);
    assert.deepEqual([code, stdout, stderr], [0, "", ""]);
  },
});

/** Python's own parsers; the name that stands in tests is of the program. */
const PYTHON = "python3";

Deno.test({
  name: "the file for launchd is a valid property list (wants python3)",
  ignore: lacks(PYTHON),
  fn: async () => {
    const { code, stdout, stderr } = await run([
      ...[PYTHON, "-c"],
      "import json, plistlib, sys\n" +
      "print(json.dumps(plistlib.load(open(sys.argv[1], 'rb'))))",
      PLIST,
    ]);
    assert.equal(code, 0, stderr);
    const list = JSON.parse(stdout);
    assert.equal(list.Label, "serf.agent");
    assert.equal(PLIST.split("/").at(-1), `${list.Label}.plist`);
    assert.deepEqual(list.ProgramArguments.slice(1), [
      "agent",
      "-config-dir=/usr/local/etc/serf",
    ]);
    assert.deepEqual(list.KeepAlive, { SuccessfulExit: false });
    assert.ok(list.ExitTimeOut > 3);
    assert.equal(list.Umask, 0o077);
    assert.deepEqual(list.SoftResourceLimits, { NumberOfFiles: 10_240 });
  },
});

Deno.test({
  name: "the file for WinSW is XML with the required elements (wants python3)",
  ignore: lacks(PYTHON),
  fn: async () => {
    const { code, stdout, stderr } = await run([
      ...[PYTHON, "-c"],
      "import json, sys, xml.etree.ElementTree as tree\n" +
      "root = tree.parse(sys.argv[1]).getroot()\n" +
      "print(json.dumps([root.tag, {e.tag: e.text for e in root}]))",
      "packaging/windows/serf-service.xml",
    ]);
    assert.equal(code, 0, stderr);
    const [tag, elements] = JSON.parse(stdout);
    assert.equal(tag, "service");
    for (const name of ["id", "name", "description", "executable"]) {
      assert.ok(elements[name], name);
    }
    assert.match(elements.stoptimeout, /^1\d sec$/);
  },
});

// `docker/docker_test.ts` builds the image, but substitutes its base and its build stage.
Deno.test("the Dockerfile downloads two pinned images, and the pinned Deno", () => {
  const text = read("packaging/docker/Dockerfile");
  const [base = "", build = "", ...others] = text.match(/^FROM .*/gm) ?? [];
  assert.match(base, /@sha256:[\da-f]{64} AS debian$/);
  assert.match(build, /^FROM node:26-\w+@sha256:[\da-f]{64} AS build$/);
  assert.deepEqual(others, ["FROM debian"]);
  assert.match(text, /^COPY build\/deno \.$/m);
});

Deno.test("the probes of services ask whether the agent is ready", () => {
  assert.match(
    read("packaging/docker/Dockerfile"),
    /HEALTHCHECK [^]*?CMD \["serf", "info", "-ready"\]\n/,
  );
  assert.match(
    read("packaging/sysv/serf"),
    /until "\$DAEMON" info -ready > \/dev\/null 2>&1; do/,
  );
});

Deno.test("each command that the pages name exists", async () => {
  const names = (await allHelp()).map(({ name }) => name);
  const pages = ["docs/reference/commands.md", "docs/reference/install.md"].map(
    read,
  ).join("\n");
  for (const [, name = ""] of pages.matchAll(/`serf ([a-z-]+)/g)) {
    assert.ok(names.includes(name), name);
  }
});
