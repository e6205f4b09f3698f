import assert from "node:assert/strict";
import process from "node:process";
import { DEFAULT_SETTINGS } from "../../lib/agent/config/table.ts";
import { ROOT_SOCKET } from "../../lib/parts/plugins/programs/as_root.ts";
import { likelyProblems } from "../../lib/agent/likely_problems.ts";
import { tempFolder } from "../tools/folder.ts";
import { groupName, userName } from "../../lib/disk/denial.ts";

Deno.test("likelyProblems() finds nothing in the defaults", async () => {
  assert.deepEqual(await likelyProblems(DEFAULT_SETTINGS), []);
});

Deno.test("likelyProblems() tells a missing port from the end of an IPv6 address", async () => {
  const blamesVariable = async (bind: string) =>
    (await likelyProblems({ ...DEFAULT_SETTINGS, bind }))
      .some((text) => text.includes("no port after its colon"));
  for (const bind of ["10.0.0.1:", "[::]:"]) {
    assert.ok(await blamesVariable(bind), bind);
  }
  for (const bind of ["::", "fd00::"]) {
    assert.ok(!await blamesVariable(bind), bind);
  }
});

Deno.test("likelyProblems() names scripts and addresses that cannot work", {
  ignore: Deno.build.os === "windows",
}, async () => {
  const settings = {
    ...DEFAULT_SETTINGS,
    eventHandlers: [
      "user=/none/deploy.sh -x",
      "true",
      "/none/deploy.sh",
      "user:deploy*,query:a=true",
    ],
    advertise: "[::]:7946",
    statsdAddr: "10.0.0.1",
    statsiteAddr: "metrics.invalid:8125",
  };
  assert.deepEqual(await likelyProblems(settings), [
    "The event handler 'user:deploy*' matches only events with exactly this name, " +
    "* included; 'user' matches all",
    "An event handler cannot run: /none/deploy.sh does not exist",
    "No other member can reach this one at [::]:7946, which 'advertise' tells them",
    "No metrics are sent to '10.0.0.1', because 'statsd_addr' takes an address " +
    'with a port, such as "127.0.0.1:8125"',
  ]);
});

Deno.test("likelyProblems() finds files that a command could not change", {
  ignore: Deno.build.os === "windows",
}, async () => {
  using folder = tempFolder();
  const settings = {
    ...DEFAULT_SETTINGS,
    keyringFile: folder.at("keys"),
    plugins: [
      new Map([["use", "nginx"], ["file", folder.at("servers")]]),
      new Map([["use", "hosts"], ["file", folder.at("none/hosts")]]),
    ],
    tagsFile: folder.at("none/tags"),
  };
  const missing =
    `'serf tags' will not work here, because it could not write ` +
    `${settings.tagsFile}: no such file or directory`;
  assert.deepEqual(await likelyProblems(settings), [missing]);
  await Deno.chmod(folder.path, 0o555);
  const real = { ...ROOT_SOCKET };
  Object.assign(ROOT_SOCKET, {
    path: folder.at("none"),
    list: folder.at("none"),
  });
  const { uid, gid } = Deno.statSync(folder.path);
  const denied =
    `permission denied for the user ${userName()}: ${folder.path} has ` +
    `the owner ${userName(uid)}:${groupName(gid) ?? gid} and the mode 0555`;
  if (Deno.uid() === 0) process.seteuid?.(65_534);
  try {
    assert.deepEqual(await likelyProblems(settings), [
      "'serf keys' will not work here, because it could not write " +
      `${settings.keyringFile}: ${denied}`,
      missing,
      `The plug-in nginx cannot write ${
        folder.at("servers")
      }: ${denied}. To let root write it, ` +
      "run 'systemctl enable --now serf-root.socket', and add to " +
      `/etc/serf/root-commands: test -s ${folder.at(".servers.serf.new")}`,
    ]);
  } finally {
    if (Deno.uid() === 0) process.seteuid?.(0);
    Object.assign(ROOT_SOCKET, real);
  }
  await Deno.chmod(folder.path, 0o755);
});

Deno.test("likelyProblems() finds a template that cannot be meant", async () => {
  using folder = tempFolder({ in: "{% for s in server %}{% endfor %}" });
  const files = { template: folder.at("in"), file: folder.at("out") };
  const plugins = [new Map(Object.entries({ use: "template", ...files }))];
  const [warning = ""] = await likelyProblems({ ...DEFAULT_SETTINGS, plugins });
  assert.match(
    warning,
    /^The plug-in template changes nothing: "server" does not exist\n/,
  );
});
