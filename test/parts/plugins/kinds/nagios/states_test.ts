/** The table of `docs/reference/plugin-kinds.md`: what the real Nagios shows for a real member. */

import assert from "node:assert/strict";
import { Nagios } from "../../../../../demo/nagios/server.ts";
import { DemoSandbox } from "../../../../../demo/sandbox.ts";
import { serf } from "../../../../tools/command.ts";
import { rawEntry } from "../../../../tools/plugins/harness.ts";
import { RestartableAgents } from "../../restartable.ts";
import { lacks } from "../../../../tools/programs.ts";
import { until, untilTrue } from "../../../../tools/until.ts";

/** A host in Nagios' status file: "UP", "DOWN, no alarms" or "absent". */
function shownIn(status: string, host: string): string {
  const fields = status.match(/^hoststatus \{\n.*?^\t\}$/gms)
    ?.find((each) => each.includes(`\thost_name=${host}\n`));
  if (fields === undefined) return "absent";
  const has = (line: string) => fields.includes(`\t${line}\n`);
  if (!has("has_been_checked=1")) return "PENDING";
  return (has("current_state=0") ? "UP" : "DOWN") +
    (has("notifications_enabled=0") ? ", no alarms" : "");
}

Deno.test("nagios shows each state of a member as the reference says", {
  ignore: lacks("nagios4"),
}, async () => {
  await using stage = new DemoSandbox();
  const nagios = new Nagios(stage);
  nagios.start();
  await until(
    "Nagios",
    async () =>
      (await Deno.stat(`${stage.folder}/nagios/commands`).catch(() =>
        undefined
      ))?.isFifo ?? false,
  );
  await using agents = new RestartableAgents();
  const expected = {
    alive: "UP",
    critical: "UP",
    drained: "UP, no alarms",
    failed: "DOWN",
    "drained-failed": "DOWN, no alarms",
    left: "DOWN, no alarms",
    restarted: "UP",
  };
  const names = Object.keys(expected);
  // Each is the only server of its role, which a load balancer would keep.
  for (const name of names) {
    await agents.start(name, { tags: new Map([["role", name]]) });
  }
  const { file, config } = nagios;
  await agents.start("mon", {
    plugins: [rawEntry({ use: "nagios", file, config, host: "member" })],
  });
  const shown = () => {
    const status = Deno.readTextFileSync(`${stage.folder}/nagios/status`);
    return names.map((name) => `${name}: ${shownIn(status, name)}`).join("\n");
  };
  const shows = async (states: Readonly<Record<string, string>>) => {
    const wanted = names.map((name) => `${name}: ${states[name] ?? "UP"}`).join(
      "\n",
    );
    await untilTrue(
      wanted,
      () => agents.plugins("mon")[0]?.in_step && shown() === wanted,
      { withinMs: 90_000, explain: shown },
    );
  };
  await shows({});

  await serf(["tags", "-set=check=critical:db"], {
    agent: agents.at("critical"),
  });
  for (const name of ["drained", "drained-failed"]) {
    await serf(["drain"], { agent: agents.at(name) });
  }
  await Promise.all([agents.leave("left"), agents.leave("restarted")]);
  await agents.start("restarted");
  await Promise.all([agents.crash("failed"), agents.crash("drained-failed")]);
  await shows(expected);
  assert.deepEqual(agents.plugins("mon")[0]?.warnings, []);

  // A restarted agent is not told of failed members, but must not end their alarms.
  await agents.leave("mon");
  await agents.start("mon");
  await shows(expected);
  assert.match(Deno.readTextFileSync(file), /host_name failed\n/);
  assert.deepEqual([...new Set(nagios.alarms())], ["failed DOWN Serf: failed"]);
});
