/** After a drain, a server gets requests from a real HAProxy as soon as it is known to work. */

import assert from "node:assert/strict";
import { PluginBench } from "../../../../tools/plugins/harness.ts";
import { until } from "../../../../tools/until.ts";
import {
  agentProgram,
  answers,
  assertConfirmed,
  COOKIE,
  DRAINED,
  FAST,
  firstVisit,
} from "./drain_tools.ts";
import { entryFor, memberAt, serving, testWithHaproxy } from "./setup.ts";

for (const slots of [0, 2]) {
  testWithHaproxy(
    `a dead server gets no request after its drain, a reload and a restart, with ${slots} slots`,
    async (haproxy) => {
      const port = haproxy.takePort();
      const [a, b] = [memberAt(port), serving(haproxy, "b")];
      // The second check is far away, so only the plug-in can keep requests from the server.
      const entry = entryFor(haproxy, { slots, server_args: "check inter 1h" });
      const drained = [a("a", DRAINED), b()];
      {
        await using before = await PluginBench.start(entry, drained);
        await until(
          "the file",
          () => Deno.readTextFileSync(haproxy.file).includes(port),
        );
        await haproxy.reload();
        await assertConfirmed(before, "a");
      }
      await using plugin = await PluginBench.start(entry, drained);
      await assertConfirmed(plugin, "a");
      plugin.set([a("a"), b()]);
      await plugin.verified();
      assert.match(await plugin.lag(["a"], false) ?? "", /not checked a yet/);
      assert.equal(await answers(haproxy), "b");
    },
    [...COOKIE, "retries 0"],
  );
}

testWithHaproxy(
  "the only server gets requests at once after its drain, which ends with its first check",
  async (haproxy) => {
    const a = serving(haproxy, "a");
    const entry = entryFor(haproxy, { server_args: "check inter 1h" });
    await using plugin = await PluginBench.start(entry, [a(DRAINED)]);
    await assertConfirmed(plugin, "a");
    plugin.set([a()]);
    await plugin.verified();
    assert.equal(await answers(haproxy), "a");
    assert.match(await plugin.lag(["a"], false) ?? "", /not checked a yet/);
    assert.equal(plugin.host.balancerChecks().get("a"), undefined);
  },
  COOKIE,
);

testWithHaproxy(
  "a server that awaits its first check gets requests when the last other one is drained",
  async (haproxy) => {
    const [a, b] = [serving(haproxy, "a"), serving(haproxy, "b")];
    const entry = entryFor(haproxy, { server_args: "check inter 1h" });
    await using plugin = await PluginBench.start(entry, [a()]);
    await plugin.verified();
    const cookie = await firstVisit(haproxy);
    plugin.set([a(DRAINED), b()]);
    await assertConfirmed(plugin, "a");
    plugin.set([a(), b()]);
    await plugin.verified();
    assert.equal(await answers(haproxy, cookie), "b");
    plugin.set([a(), b(DRAINED)]);
    await assertConfirmed(plugin, "b");
    assert.equal(await answers(haproxy), "a");
  },
  COOKIE,
);

testWithHaproxy(
  "a returning server without a result stays out after its hold",
  async (haproxy) => {
    const [a, b] = [serving(haproxy, "a"), serving(haproxy, "b")];
    const entry = entryFor(haproxy, { server_args: "check inter 1h" });
    await using plugin = await PluginBench.start(entry, [a(DRAINED), b()]);
    await assertConfirmed(plugin, "a");
    plugin.set([a(), b()]);
    await until(
      "the end of the hold",
      () => plugin.host.downMembers().includes("a"),
    );
    assert.match(await plugin.lag(["a"], false) ?? "", /not checked a yet/);
    assert.equal(await answers(haproxy), "b");
    plugin.set([a(), b(DRAINED)]);
    await assertConfirmed(plugin, "b");
    assert.equal(await answers(haproxy), "a");
  },
  COOKIE,
);

testWithHaproxy(
  "a server with an agent check that is still rising gets requests when the last other one is drained",
  async (haproxy) => {
    const [a, b] = [serving(haproxy, "a"), serving(haproxy, "b")];
    await using agent = agentProgram(haproxy, "100%");
    const entry = entryFor(haproxy, { server_args: `${agent.args} rise 9999` });
    await using plugin = await PluginBench.start(entry, [a(DRAINED), b()]);
    await assertConfirmed(plugin, "a");
    plugin.set([a(), b()]);
    await until(
      "the end of the hold",
      () => plugin.host.downMembers().includes("a"),
    );
    plugin.set([a(), b(DRAINED)]);
    await assertConfirmed(plugin, "b");
    assert.equal(await answers(haproxy), "a");
  },
  COOKIE,
);

testWithHaproxy(
  "the first result ends a drain, however large rise is, and a dead server stays out",
  async (haproxy) => {
    const [a, b] = [serving(haproxy, "a"), serving(haproxy, "b")];
    const dead = memberAt(haproxy.takePort());
    const args = "check inter 100ms rise 9999";
    await using plugin = await PluginBench.start(
      entryFor(haproxy, { server_args: args }),
      [a(DRAINED), b(), dead("c", DRAINED)],
    );
    await assertConfirmed(plugin, "a");
    plugin.set([a(), b(), dead("c")]);
    await assertConfirmed(plugin, "a", false);
    await until(
      "the result",
      async () => /has c DOWN/.test(await plugin.lag(["c"], false) ?? ""),
    );
    assert.equal(await answers(haproxy), "a,b");
  },
  [...COOKIE, "retries 0"],
);

testWithHaproxy(
  "the drain of a member with the weight 0 ends",
  async (haproxy) => {
    const [a, b] = [serving(haproxy, "a"), serving(haproxy, "b")];
    await using plugin = await PluginBench.start(entryFor(haproxy, FAST), [
      a({ weight: "0", ...DRAINED }),
      b(),
    ]);
    await assertConfirmed(plugin, "a");
    plugin.set([a({ weight: "0" }), b()]);
    await assertConfirmed(plugin, "a", false);
    assert.equal(await haproxy.states(), "a:DRAIN b:UP");
  },
  COOKIE,
);

testWithHaproxy(
  "after a drain, a server waits for the answer of its agent check",
  async (haproxy) => {
    await using agent = agentProgram(haproxy, "up");
    const [a, b] = [serving(haproxy, "a"), serving(haproxy, "b")];
    const args = `agent-check agent-port ${agent.port} agent-inter 2s`;
    await using plugin = await PluginBench.start(
      entryFor(haproxy, { server_args: args }),
      [a(DRAINED), b()],
    );
    await assertConfirmed(plugin, "a");
    agent.say("down");
    plugin.set([a(), b()]);
    await until("the answer", async () => {
      const lag = await plugin.lag(["a"], false);
      assert.notEqual(lag, undefined);
      return /has a DOWN/.test(lag ?? "");
    });
  },
);

testWithHaproxy(
  "a result from before a maintenance does not count, and a server without checks has none",
  async (haproxy) => {
    const a = serving(haproxy, "a");
    const entry = entryFor(haproxy, {
      server_args: "check inter 30s",
    });
    haproxy.edit("defaults", "max-spread-checks 1ms\ndefaults");
    await using plugin = await PluginBench.start(entry, [a()]);
    await plugin.verified();
    await haproxy.reload();
    const check = () => plugin.host.balancerChecks().get("a");
    await until("the first check", () => check()?.passes === true);
    plugin.set([a({ check: "critical:web" })]);
    await until("the maintenance", () => check() === undefined);
    plugin.set([a()]);
    await plugin.verified();
    assert.deepEqual(check(), {
      passes: false,
      isDown: false,
      text: "HAProxy has a UP, but has not checked it yet",
    });

    await plugin.change(entryFor(haproxy, { server_args: "" }));
    await plugin.verified();
    await haproxy.reload();
    await until(
      "no check",
      () => plugin.status.in_step && check() === undefined,
    );
  },
);

testWithHaproxy(
  "the plug-in says how long its checks take, and a rare one judges no deploy",
  async (haproxy) => {
    const a = serving(haproxy, "a");
    const args = "check inter 1m downinter 2m rise 3";
    haproxy.edit("defaults", "max-spread-checks 1ms\ndefaults");
    await using plugin = await PluginBench.start(
      entryFor(haproxy, { server_args: args }),
      [a()],
    );
    await plugin.verified();
    await haproxy.reload();
    await until(
      "the first check",
      async () => /OK$/.test((await haproxy.column("check_status")).a ?? ""),
    );
    await plugin.verified();
    assert.deepEqual(
      [plugin.host.checkTimes(new Set("a")), plugin.host.balancerChecks().size],
      [{ staleMs: 0, riseMs: 240_000 }, 0],
    );

    await plugin.change(entryFor(haproxy, { server_args: "check" }));
    await plugin.verified();
    assert.equal(plugin.host.checkTimes(new Set("b")), undefined);
    assert.deepEqual(plugin.host.checkTimes(new Set("a")), {
      staleMs: 4_000,
      riseMs: 4_000,
    });
  },
);

testWithHaproxy(
  "a server that awaits its first check is still the last resort after a restart of the agent",
  async (haproxy) => {
    const [a, b] = [serving(haproxy, "a"), serving(haproxy, "b")];
    const entry = entryFor(haproxy, { server_args: "check inter 1h" });
    {
      await using before = await PluginBench.start(entry, [a(DRAINED), b()]);
      await assertConfirmed(before, "a");
      assert.equal(before.host.checkTimes(new Set()), undefined);
      before.set([a(), b()]);
      await before.verified();
      assert.equal(before.host.checkTimes(new Set())?.riseMs, 7_200_000);
    }
    await using plugin = await PluginBench.start(entry, [a(), b()]);
    await plugin.verified();
    assert.equal(await answers(haproxy), "b");
    plugin.set([a(), b(DRAINED)]);
    await assertConfirmed(plugin, "b");
    assert.equal(await answers(haproxy), "a");
  },
  COOKIE,
);
