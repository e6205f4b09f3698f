import assert from "node:assert/strict";
import { Nagios } from "../../../../demo/nagios/server.ts";
import { DemoSandbox } from "../../../../demo/sandbox.ts";
import { lacks, lacksAbility } from "../../../tools/programs.ts";
import { PluginBench } from "../../../tools/plugins/harness.ts";
import { viewMember } from "../../../tools/fake_agent.ts";
import { until } from "../../../tools/until.ts";
import { isAlive } from "../../../agent/processes.ts";

const local = { ip: "127.0.0.1" };

function entryFor({ file, config }: Nagios, more = {}) {
  return { use: "nagios", file, config, host: "member", ...more };
}

/** Alarms come for failed members, not for those that left. */
async function tellsFailures(): Promise<void> {
  await using stage = new DemoSandbox();
  const nagios = new Nagios(stage);
  await using service = Deno.serve(
    { hostname: "127.0.0.1", port: 0, onListen() {} },
    () => new Response(""),
  );
  const web = { role: "web", port: `${service.addr.port}` };
  const members = [
    viewMember("a", web, local),
    viewMember("b", web, local),
    viewMember("c", { drain: "yes" }, local),
  ];
  await using plugin = await PluginBench.start(
    entryFor(nagios, { services: ["role=web web-server"] }),
    members,
  );
  assert.match(await plugin.failure(), /Nagios does not run/);
  const process = nagios.start();
  await plugin.inStep();
  plugin.set([
    viewMember("a", web, { ...local, status: "failed" }),
    viewMember("b", web, { ...local, status: "left" }),
    viewMember("c", { drain: "yes" }, { ...local, status: "failed" }),
  ]);
  await until("an alarm", () => nagios.alarms().length > 0);
  await plugin.inStep();
  assert.deepEqual(nagios.alarms(), ["a DOWN Serf: failed"]);
  // After a restart, also without its memory, Nagios knows it still.
  await stage.stop(process);
  Deno.removeSync(`${stage.folder}/nagios/retention`);
  nagios.start();
  await until("the alarm again", () => nagios.alarms().length > 1);
  plugin.set(members);
  await until("the end of it", () => nagios.alarms().length > 2);
  assert.deepEqual(nagios.alarms().slice(1), [
    "a DOWN Serf: failed",
    "a UP Serf: alive",
  ]);
  // The service is checked by Nagios, with the port from the tag.
  plugin.set([
    viewMember("b", { ...web, port: `${stage.takePort()}` }, local),
  ]);
  await until("an alarm", () => nagios.alarms().length > 3);
  assert.deepEqual(nagios.alarms().slice(3), ["b web CRITICAL"]);
}

/** A host that is back is up, also after a crash of Nagios. */
async function survivesCrash(): Promise<void> {
  await using stage = new DemoSandbox();
  const nagios = new Nagios(stage);
  const process = nagios.start();
  const folder = `${stage.folder}/nagios`;
  // A Nagios that has just begun ends when it is told to read its files again.
  await until(
    "Nagios",
    async () =>
      (await Deno.stat(`${folder}/commands`).catch(() => undefined))
        ?.isFifo ?? false,
  );
  const failed = viewMember("a", {}, { ...local, status: "failed" });
  await using plugin = await PluginBench.start(
    entryFor(nagios),
    [failed],
  );
  await until("the alarm", () => nagios.alarms().length === 1);
  Deno.writeTextFileSync(
    `${folder}/commands`,
    `[${Math.floor(Date.now() / 1_000)}] SAVE_STATE_INFORMATION\n`,
  );
  const saved = /host_name=a\n[^}]*current_state=1\n/;
  await until("the saved state", async () => {
    const read = Deno.readTextFile(`${folder}/retention`);
    return saved.test(await read.catch(() => ""));
  });
  plugin.set([viewMember("a", {}, local)]);
  await until("the end of it", () => nagios.alarms().length === 2);
  await plugin.verified();
  process.kill("SIGKILL");
  await process.status;
  nagios.start();
  // It has read that the host is down, and hears that it is not.
  await until("the end of it again", () => nagios.alarms().length === 3);
  assert.deepEqual(nagios.alarms(), [
    "a DOWN Serf: failed",
    "a UP Serf: alive",
    "a UP Serf: alive",
  ]);
}

Deno.test(
  "nagios: alarms come for failed members, and end, also after a restart or crash",
  {
    ignore: lacks("nagios4"),
  },
  async () => {
    // Together, because both mostly wait for Nagios, which writes its states every 10 s.
    await Promise.all([tellsFailures(), survivesCrash()]);
  },
);

Deno.test("nagios: its states are read after the clock was set back", {
  ignore: lacks("nagios4"),
}, async () => {
  await using stage = new DemoSandbox();
  const nagios = new Nagios(stage);
  const { now } = Date;
  // The agent's clock is an hour ahead until it has sent the states.
  Date.now = () => now() + 3_600_000;
  try {
    await using plugin = await PluginBench.start(entryFor(nagios), [
      viewMember("a", {}, local),
    ]);
    await plugin.failure();
    nagios.start();
    await plugin.inStep();
    Date.now = now;
    await plugin.verified();
  } finally {
    Date.now = now;
  }
});

Deno.test("nagios is not restarted while its configuration is wrong", {
  ignore: lacks("nagios4"),
}, async () => {
  await using stage = new DemoSandbox();
  const nagios = new Nagios(stage);
  const { config } = nagios;
  const file = `${stage.folder}/members.cfg`;
  const process = nagios.start();
  await until("Nagios", () => {
    try {
      return nagios.hosts().length > 0;
    } catch {
      return false;
    }
  });
  await using plugin = await PluginBench.start(
    entryFor(nagios, { file }),
    [viewMember("a", {}, local)],
  );
  assert.match(await plugin.failure(), /Add to .*: cfg_file=/);
  // Somebody adds the line, and introduces an error in another one.
  const before = await Deno.readTextFile(config);
  const added = `${before}cfg_file=${file}\n`;
  const invalidConfig = `${added}cfg_file=${
    stage.write("new.cfg", "define")
  }\n`;
  await Deno.writeTextFile(config, invalidConfig);
  await until(
    "the reason",
    () => /refuses the configuration/.test(plugin.status.error?.text ?? ""),
  );
  await Deno.writeTextFile(config, added);
  await plugin.inStep();
  assert.deepEqual(nagios.hosts(), ["a", "monitor"]);
  // The first process is still the one that runs. Its exit code after SIGTERM could not show
  // this: Nagios logs in its signal handler, and deadlocks if it was logging already.
  assert.ok(await isAlive(process.pid));
});

Deno.test("nagios: a member with the name of another host gets another one", {
  ignore: lacks("nagios4"),
}, async () => {
  await using stage = new DemoSandbox();
  const nagios = new Nagios(stage);
  const { config, file } = nagios;
  // A directory as Debian has it, with hosts of the user.
  stage.write(
    "hosts/more/printers.cfg",
    "define host {\n\tuse member\n\thost_name\tprinter ; a comment\n\taddress 10.0.0.9\n}\n",
  );
  await Deno.writeTextFile(config, "cfg_dir=hosts\n", { append: true });
  await using plugin = await PluginBench.start(
    entryFor(nagios),
    ["a", "monitor", "printer"].map((name) => viewMember(name, {}, local)),
  );
  await until(
    "the hosts",
    () =>
      /host_name a\n[^]*host_name monitor-\w{6}\n[^]*host_name printer-\w{6}\n/
        .test(Deno.readTextFileSync(file)),
  );
  assert.match(
    plugin.log.join("\n"),
    /Nagios has other hosts with the names of members: monitor, printer\./,
  );
});

Deno.test("nagios knows its own file if Nagios names it in another way", {
  ignore: lacks("nagios4"),
}, async () => {
  await using stage = new DemoSandbox();
  const nagios = new Nagios(stage);
  Deno.symlinkSync(stage.folder, `${stage.folder}/link`);
  const file = nagios.file.replace(stage.folder, `${stage.folder}/link`);
  for (const names of [["a"], ["a", "b"]]) {
    await using plugin = await PluginBench.start(
      entryFor(nagios, { file }),
      names.map((name) => viewMember(name, {}, local)),
    );
    const hosts = () => Deno.readTextFileSync(file).match(/host_name \S+/g);
    await until("the hosts", () => new Set(hosts()).size === names.length);
    assert.deepEqual(
      [...new Set(hosts())],
      names.map((name) => `host_name ${name}`),
    );
    assert.doesNotMatch(plugin.log.join("\n"), /other hosts|refuse/);
  }
});

Deno.test("nagios writes its file before Nagios is told to read it", {
  ignore: lacks("nagios4"),
}, async () => {
  await using stage = new DemoSandbox();
  const nagios = new Nagios(stage);
  const { config } = nagios;
  const file = `${stage.folder}/other.cfg`;
  await using plugin = await PluginBench.start(
    entryFor(nagios, { file }),
    [viewMember("a")],
  );
  assert.equal(
    await plugin.failure(),
    `Nagios does not read ${file}. Add to ${config}: cfg_file=${file}`,
  );
  assert.match(Deno.readTextFileSync(file), /host_name a/);
  // A template that does not exist would end Nagios.
  await using wrong = await PluginBench.start(
    entryFor(nagios, { file: `${stage.folder}/wrong.cfg`, host: "nobody" }),
    [viewMember("a")],
  );
  assert.match(
    await wrong.failure(),
    /^Nagios refuses the configuration: it has no host template nobody. .* "host"$/,
  );
  assert.throws(
    () => Deno.statSync(`${stage.folder}/wrong.cfg`),
    Deno.errors.NotFound,
  );
});

Deno.test("nagios: an agent that is another user can check the configuration", {
  ignore: lacks("nagios4", "setpriv") ||
    lacksAbility("the right to become another user", Deno.uid() === 0),
}, async () => {
  await using stage = new DemoSandbox();
  const file = `${stage.makeFolder("open")}/members.cfg`;
  Deno.chmodSync(`${stage.folder}/open`, 0o777);
  const nobody = ["setpriv", "--reuid=nobody", "--regid=nogroup"];
  await using plugin = await PluginBench.start(
    entryFor(new Nagios(stage), {
      file,
      nagios: [...nobody, "--clear-groups", "nagios4"],
    }),
    [viewMember("a")],
  );
  assert.match(await plugin.failure(), /^Nagios does not read .* Add to/);
});

Deno.test("nagios: a frozen process is not in step", {
  ignore: lacks("nagios4"),
}, async () => {
  await using stage = new DemoSandbox();
  const nagios = new Nagios(stage);
  await using plugin = await PluginBench.start(entryFor(nagios), [
    viewMember("a", {}, local),
  ]);
  await plugin.failure();
  const process = nagios.start();
  await plugin.verified();
  process.kill("SIGSTOP");
  try {
    assert.match(await plugin.failure(), /^Nagios has stopped updating /);
  } finally {
    process.kill("SIGCONT");
  }
  await plugin.inStep();
});
