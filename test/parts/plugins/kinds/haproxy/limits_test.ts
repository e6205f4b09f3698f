/** Where a running HAProxy cannot get the server that its file describes, the status says so. */

import assert from "node:assert/strict";
import { loadKind } from "../../../../../lib/parts/plugins/registry.ts";
import { PluginBench } from "../../../../tools/plugins/harness.ts";
import { until } from "../../../../tools/until.ts";
import { entryFor, serving, testWithHaproxy } from "./setup.ts";

const EXTERNAL_CHECK =
  "option external-check\nexternal-check command /bin/true";

testWithHaproxy(
  "no server is added to a backend with an external check",
  async (haproxy) => {
    const [a, b] = [serving(haproxy, "a"), serving(haproxy, "b")];
    haproxy.edit("global\n", "global\nexternal-check\ninsecure-fork-wanted\n");
    haproxy.edit("defaults\n", `defaults\n${EXTERNAL_CHECK}\n`);
    await haproxy.reload();
    await using plugin = await PluginBench.start(entryFor(haproxy), [a()]);
    assert.equal(
      await plugin.failure(),
      'HAProxy lacks a: cannot be added at runtime, because the backend has "option external-check". ' +
        `Set "slots" to the largest number of servers that you expect, run 'serf reload', and reload HAProxy once`,
    );
    // The file has the member, so a reload brings it in.
    await haproxy.reload();
    await plugin.inStep();
    assert.equal(await haproxy.get(), "a");

    // The running process keeps the option, although another check has replaced it in the file.
    haproxy.edit("\nbackend web\n", "\nbackend web\noption httpchk\n");
    plugin.set([a(), b()]);
    assert.match(await plugin.failure(), /^HAProxy lacks b: /);
    assert.equal(await haproxy.states(), "a:UP");
    await haproxy.reload();
    plugin.set([b(), serving(haproxy, "c")()]);
    await plugin.inStep();
    assert.equal(await haproxy.states(), "a:MAINT b:UP c:UP");
  },
);

testWithHaproxy(
  "an installation asks for slots where they are needed",
  async (haproxy) => {
    const { file, socket } = haproxy;
    const text = await Deno.readTextFile(file);
    const kind = await loadKind("haproxy");
    for (
      const [lines, slots, isAsked] of [
        ["balance source", 0, true],
        ["balance static-rr\nhash-type consistent", 0, true],
        [EXTERNAL_CHECK, 0, true],
        ["balance source", 5, false],
        ["balance source\nhash-type consistent", 0, false],
        ["balance leastconn", 0, false],
      ] as const
    ) {
      await Deno.writeTextFile(file, `${text}${lines}\n`);
      const options = { haproxy: ["haproxy"], file, socket, slots };
      const findings = await kind.inspect?.(options) ?? [];
      const advice = findings.flatMap((each) => each.advice ?? []).join();
      assert.equal(advice.startsWith('Set "slots"'), isAsked, lines);
    }
  },
);

testWithHaproxy(
  "arguments that add server cannot take lead to slots",
  async (haproxy) => {
    const a = serving(haproxy, "a");
    for (
      const [args, reason] of [
        [`${"inter 1s ".repeat(25)}check`, /too many for one command/],
        ["redir http://example.com", /'redir' option is not accepted/],
      ] as const
    ) {
      const entry = entryFor(haproxy, { server_args: args });
      await using plugin = await PluginBench.start(entry, [a()]);
      assert.match(await plugin.failure(), reason);
      assert.match(await plugin.failure(), /\. Set "slots" /);
      assert.equal(await haproxy.states(), "");
    }
  },
);

testWithHaproxy(
  "a server stays in service if its replacement is refused",
  async (haproxy) => {
    const a = serving(haproxy, "a");
    {
      await using plugin = await PluginBench.start(entryFor(haproxy), [a()]);
      await plugin.inStep();
    }
    const entry = entryFor(haproxy, { server_args: "chek" });
    await using plugin = await PluginBench.start(entry, [a()]);
    assert.match(await plugin.failure(), /unknown keyword 'chek'/);
    assert.equal(await haproxy.get(), "a");
    // It is still taken out when its member drains.
    plugin.set([a({ drain: "yes" })]);
    await until("the drain", async () => await haproxy.get() === "503");
  },
);

testWithHaproxy(
  "a reload that would choose another backup is announced",
  async (haproxy) => {
    const [a, b] = ["a", "b"].map((name) =>
      serving(haproxy, name)({ backup: "yes" })
    );
    await using plugin = await PluginBench.start(entryFor(haproxy), [b!]);
    await plugin.inStep();
    plugin.set([a!, b!]);
    await plugin.inStep();
    assert.equal(await haproxy.get(), "b");
    assert.deepEqual(plugin.status.warnings, [
      "HAProxy prefers the backup b to a, and the opposite after a reload. " +
      'Reload it. To use all backups, add "option allbackups" first',
    ]);
    await haproxy.reload();
    assert.equal(await haproxy.get(), "a");
    await until("the end of it", () => plugin.status.warnings?.length === 0);
  },
);

testWithHaproxy(
  "with a static method, a slot gets traffic again after a drain",
  async (haproxy) => {
    const a = serving(haproxy, "a");
    const entry = entryFor(haproxy, { slots: 1 });
    await using plugin = await PluginBench.start(entry, [a({ drain: "yes" })]);
    await plugin.failure();
    await haproxy.reload();
    await plugin.inStep();
    assert.equal(await haproxy.get(), "503");
    for (const weight of ["1", "3"]) {
      plugin.set([a({ drain: "yes", weight })]);
      await plugin.inStep();
      plugin.set([a({ weight })]);
      await plugin.verdict("a", false);
      assert.equal(await haproxy.get(), "a");
    }
    assert.equal(
      await plugin.failure(),
      "In HAProxy, a has the weight 1, not 3, and the balancing method is static",
    );
    await haproxy.reload();
    await plugin.inStep();
  },
  ["balance source"],
);
