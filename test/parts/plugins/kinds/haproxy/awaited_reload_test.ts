/** Changes that only a reload makes safely: the status asks for it, and drains do not wait. */

import assert from "node:assert/strict";
import { pluginState } from "../../../../../lib/parts/plugins/findings.ts";
import { PluginBench } from "../../../../tools/plugins/harness.ts";
import { until } from "../../../../tools/until.ts";
import type { HaproxyBench } from "./bench.ts";
import { DRAINED } from "./drain_tools.ts";
import { entryFor, serving, testWithHaproxy } from "./setup.ts";

/** Waits until the status asks for a reload for this reason, and the file has this text. */
async function asksForReload(
  plugin: PluginBench,
  reason: RegExp,
  { file }: HaproxyBench,
  text: string,
): Promise<void> {
  await until(`${reason}`, () => reason.test(`${plugin.status.error?.text}`));
  await until(text, () => Deno.readTextFileSync(file).includes(text));
  assert.equal(plugin.status.in_step, false);
  assert.equal(plugin.status.awaits_reload, true);
  assert.equal(pluginState(plugin.status).level, "warn");
  assert.match(`${plugin.status.error?.next}`, /^Reload HAProxy/);
}

testWithHaproxy("a weight under an agent check", async (haproxy) => {
  const [a, b] = [serving(haproxy, "a"), serving(haproxy, "b")];
  const args = `check agent-check agent-port ${haproxy.takePort()}`;
  const entry = entryFor(haproxy, { server_args: args });
  await using plugin = await PluginBench.start(entry, [a(), b()]);
  await plugin.inStep();
  plugin.set([a({ weight: "3" }), b()]);
  await asksForReload(plugin, /a has the weight 1, not 3/, haproxy, "weight 3");
  plugin.set([a({ weight: "3" }), b(DRAINED)]);
  assert.equal((await plugin.verdict("b")).obstacle, undefined);
  await haproxy.reload();
  await plugin.inStep();
  assert.equal((await haproxy.column("weight")).a, "3");
});

testWithHaproxy(
  "a check's port, which a state file restores",
  async (haproxy) => {
    const state = `${haproxy.folder}/state`;
    haproxy.edit("global\n", `global\nserver-state-file ${state}\n`);
    const a = serving(haproxy, "a");
    const [old, next] = [haproxy.serve("old"), haproxy.serve("next")];
    const entryWith = (port: string) =>
      entryFor(haproxy, { server_args: `check port ${port}` });
    await using plugin = await PluginBench.start(entryWith(old), [a()]);
    await plugin.inStep();
    await plugin.change(entryWith(next));
    await asksForReload(plugin, /checked at the port/, haproxy, "in process");
    Deno.writeTextFileSync(state, await haproxy.ask("show servers state"));
    haproxy.edit(
      "\nbackend web\n",
      "\nbackend web\nload-server-state-from-file global\n",
    );
    await haproxy.reload();
    await plugin.inStep();
    assert.match(
      await haproxy.ask("show servers state"),
      RegExp(` ${next} - `),
    );
  },
);

testWithHaproxy("a tracked server is not replaced", async (haproxy) => {
  const a = serving(haproxy, "a");
  await using plugin = await PluginBench.start(entryFor(haproxy), [a()]);
  await plugin.inStep();
  const tracker = "backend other\nserver t 127.0.0.1:9 track web/a\n";
  Deno.writeTextFileSync(haproxy.file, tracker, { append: true });
  await haproxy.reload();
  await plugin.change(entryFor(haproxy, { server_args: "check maxconn 50" }));
  await asksForReload(plugin, /tracks it/, haproxy, "maxconn 50");
  assert.equal(await haproxy.states(), "a:UP");
  await haproxy.reload();
  await plugin.inStep();
  assert.deepEqual(await haproxy.column("slim"), { a: "50" });
});
