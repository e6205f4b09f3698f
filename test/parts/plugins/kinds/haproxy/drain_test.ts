/** A drain is confirmed only if a real HAProxy sends the member no new request. */

import assert from "node:assert/strict";
import { viewMember } from "../../../../tools/fake_agent.ts";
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
  slowServer,
  STICK_TABLE,
} from "./drain_tools.ts";
import { entryFor, memberAt, serving, testWithHaproxy } from "./setup.ts";

for (
  const [name, lines] of Object.entries({
    "a cookie": COOKIE,
    "a stick table": STICK_TABLE,
    "use-server": ["use-server %[str(a)] if TRUE"],
  })
) {
  testWithHaproxy(
    `a drain moves the clients that ${name} binds, and their open requests finish`,
    async (haproxy) => {
      using a = slowServer(haproxy, "a");
      const b = serving(haproxy, "b");
      await using plugin = await PluginBench.start(entryFor(haproxy, FAST), [
        a.member(),
      ]);
      await plugin.verified();
      const open = firstVisit(haproxy);
      await a.hasRequest();
      plugin.set([a.member(DRAINED), b()]);
      await assertConfirmed(plugin, "a");
      a.finish();
      const cookie = await open;
      assert.equal((await haproxy.column("hrsp_2xx")).a, "1");
      assert.equal(await answers(haproxy, cookie), "b");
      const [list] = plugin.host.lists();
      assert.ok(list?.isWorking(a.member(DRAINED)), "it worked before");

      plugin.set([a.member(), b(DRAINED)]);
      await assertConfirmed(plugin, "a", false);
      await assertConfirmed(plugin, "b");
      assert.equal(await answers(haproxy, cookie), "a");
    },
    lines,
  );
}

testWithHaproxy(
  "sticky clients move while the process has a rule that the file has lost",
  async (haproxy) => {
    const [a, b] = [serving(haproxy, "a"), serving(haproxy, "b")];
    await using plugin = await PluginBench.start(entryFor(haproxy), [a()]);
    await plugin.verified();
    await firstVisit(haproxy);
    haproxy.edit("stick on src", "");
    plugin.set([a(DRAINED), b()]);
    await assertConfirmed(plugin, "a");
    assert.equal(await answers(haproxy), "b");
    await haproxy.reload();
    await until(
      "its checks go on",
      async () => await haproxy.states() === "a:DRAIN b:UP",
    );
  },
  STICK_TABLE,
);

testWithHaproxy(
  "a cookie that only the running HAProxy has makes a backend sticky",
  async (haproxy) => {
    const [a, b] = [serving(haproxy, "a"), serving(haproxy, "b")];
    {
      await using before = await PluginBench.start(entryFor(haproxy), [a()]);
      await before.verified();
    }
    const cookie = await firstVisit(haproxy);
    for (const line of COOKIE) haproxy.edit(line, "");
    await using plugin = await PluginBench.start(entryFor(haproxy), [
      a(DRAINED),
      b(),
    ]);
    await assertConfirmed(plugin, "a");
    assert.equal(await answers(haproxy, cookie), "b");
  },
  COOKIE,
);

testWithHaproxy(
  "a drain waits for the open requests of a server that tracks the member with shutdown-sessions",
  async (haproxy) => {
    using a = slowServer(haproxy, "a");
    const b = serving(haproxy, "b");
    await using plugin = await PluginBench.start(entryFor(haproxy, FAST), [
      a.member(),
      b(),
    ]);
    await plugin.verified();
    const port = haproxy.takePort();
    haproxy.edit(
      "\nbackend web\n",
      `
listen ws
  bind 127.0.0.1:${port}
  default-server on-marked-down shutdown-sessions
  server w 127.0.0.1:${a.member().service.port} track web/a$&`,
    );
    await haproxy.reload();
    const open = fetch(`http://127.0.0.1:${port}`, {
      headers: { connection: "close" },
    });
    await until(
      "the request",
      async () => (await haproxy.statistics("ws"))[0]?.scur === "1",
    );
    plugin.set([a.member(DRAINED), b()]);
    await plugin.verified();
    assert.match(await plugin.lag(["a"], true) ?? "", /in backend ws/);
    a.finish();
    assert.equal(await (await open).text(), "a");
    await assertConfirmed(plugin, "a");
  },
  COOKIE,
);

testWithHaproxy(
  "a backup at localhost stops the drain of the balancer only if its list has it",
  async (haproxy) => {
    const lb = memberAt("9")("lb", DRAINED);
    const entry = entryFor(haproxy, { server_args: "" });
    await using plugin = await PluginBench.start(entry, []);
    plugin.outsiders.push(lb);
    await plugin.verified();
    await assertConfirmed(plugin, "lb");
    plugin.outsiders.pop();
    plugin.set([lb]);
    assert.match((await plugin.verdict("lb")).obstacle ?? "", /server sorry/);
  },
  ["server sorry 127.0.0.1:9 backup"],
);

testWithHaproxy(
  "with shutdown-sessions, a drain waits for the open requests of sticky clients",
  async (haproxy) => {
    using a = slowServer(haproxy, "a");
    const b = serving(haproxy, "b");
    const args = "check inter 100ms on-marked-down shutdown-sessions";
    const entry = entryFor(haproxy, { server_args: args });
    await using plugin = await PluginBench.start(entry, [a.member()]);
    await plugin.verified();
    const open = haproxy.get();
    await a.hasRequest();
    plugin.set([a.member(DRAINED), b()]);
    await plugin.verified();
    assert.match(await plugin.lag(["a"], true) ?? "", /shutdown-sessions/);
    a.finish();
    assert.equal(await open, "a");
    await assertConfirmed(plugin, "a");
    assert.equal(await answers(haproxy), "b");
    assert.deepEqual(plugin.log.filter((line) => /^WARN/.test(line)), []);
  },
  STICK_TABLE,
);

testWithHaproxy(
  "option persist stops a drain until it is switched off",
  async (haproxy) => {
    const [a, b] = [serving(haproxy, "a"), serving(haproxy, "b")];
    await using plugin = await PluginBench.start(entryFor(haproxy), [a()]);
    await plugin.verified();
    const cookie = await firstVisit(haproxy);
    plugin.set([a(DRAINED), b()]);
    const { obstacle = "" } = await plugin.verdict("a");
    assert.equal(await answers(haproxy, cookie), "a");
    const [, line] = /Add "(.*)" at the end/.exec(obstacle) ?? [];
    Deno.writeTextFileSync(haproxy.file, `${line}\n`, { append: true });
    assert.match(await plugin.lag(["a"], true) ?? "", /reload HAProxy/);
    await haproxy.reload();
    await assertConfirmed(plugin, "a");
    assert.equal(await answers(haproxy, cookie), "b");
  },
  [...COOKIE, "option persist"],
);

for (const hasStateFile of [false, true]) {
  testWithHaproxy(
    `an agent check cannot end a drain, and works again after it, ${
      hasStateFile ? "with" : "without"
    } a state file`,
    async (haproxy) => {
      await using agent = agentProgram(haproxy, "up ready 100%");
      const state = `${haproxy.folder}/state`;
      if (hasStateFile) {
        haproxy.edit(
          "defaults",
          `server-state-file ${state}\ndefaults\nload-server-state-from-file global`,
        );
      }
      const [a, b] = [serving(haproxy, "a"), serving(haproxy, "b")];
      const entry = entryFor(haproxy, { server_args: agent.args });
      const isOut = async (plugin: PluginBench): Promise<void> => {
        await assertConfirmed(plugin, "a");
        await agent.answersAgain();
        assert.equal(await answers(haproxy), "b");
      };
      {
        await using before = await PluginBench.start(entry, [a(), b()]);
        await before.verified();
        before.set([a(DRAINED), b()]);
        await isOut(before);
        Deno.writeTextFileSync(state, await haproxy.ask("show servers state"));
        await haproxy.reload();
        await isOut(before);
      }
      await using plugin = await PluginBench.start(entry, [a(DRAINED), b()]);
      await isOut(plugin);
      plugin.set([a(), b()]);
      await assertConfirmed(plugin, "a", false);
      await agent.answersAgain();
      assert.equal(await answers(haproxy), "a,b");
      // HAProxy shows this column only while the agent check is on.
      assert.match((await haproxy.column("agent_status")).a ?? "", /L7OK/);
    },
  );
}

testWithHaproxy(
  "the tag weight=0 keeps sticky clients across a reload, until the agent check fails",
  async (haproxy) => {
    await using agent = agentProgram(haproxy, "up 100%");
    const [a, b] = [serving(haproxy, "a"), serving(haproxy, "b")];
    const entry = entryFor(haproxy, { server_args: agent.args });
    let cookie = "";
    {
      await using plugin = await PluginBench.start(entry, [a()]);
      await plugin.verified();
      cookie = await firstVisit(haproxy);
      plugin.set([a({ weight: "0" }), b()]);
      await plugin.inStep();
      await until("only b", async () => await answers(haproxy) === "b");
      agent.say("down");
      await until(
        "the failed agent check",
        async () => /^a:DOWN/.test(await haproxy.states()),
      );
      agent.say("up 100%");
    }
    // No plug-in corrects what the new process has read.
    await haproxy.reload();
    await agent.answersAgain();
    assert.equal(await answers(haproxy, cookie), "a");
    assert.equal(await answers(haproxy), "b");
  },
  COOKIE,
);

for (
  const [line, name] of [
    ["server s1", "server s1"],
    ["server-template old 1", "server-template old"],
  ]
) {
  testWithHaproxy(
    `the line "${name}" stops a drain until HAProxy has lost it`,
    async (haproxy) => {
      const [a, b] = [serving(haproxy, "a"), serving(haproxy, "b")];
      const text = `${line} 127.0.0.1:${a().service.port} check`;
      haproxy.edit("\nbackend web\n", `$&${text}\n`);
      await haproxy.reload();
      await using plugin = await PluginBench.start(entryFor(haproxy), [
        a(),
        b(DRAINED),
      ]);
      // It has the same address.
      await assertConfirmed(plugin, "b");
      plugin.set([a(DRAINED), b()]);
      const { obstacle = "" } = await plugin.verdict("a");
      assert.match(
        obstacle,
        new RegExp(`^the line "${name}" of backend web \\w+ a\\b`),
      );
      assert.equal(await answers(haproxy), "a,b");

      haproxy.edit(text, "");
      const waiting = await plugin.host.drainVerdict(new Set(["a"]), true);
      assert.equal(waiting.obstacle, undefined);
      assert.notEqual(waiting.lag, undefined);
      await haproxy.reload();
      await assertConfirmed(plugin, "a");
      assert.equal(await answers(haproxy), "b");
    },
  );
}

testWithHaproxy(
  "a line stops the drain of the member at its address, if it can get requests",
  async (haproxy) => {
    const [members, outsider] = [[2, 3, 4, 5, 6], 7];
    const member = (n: number) =>
      viewMember(`m${n}`, { port: "9", ...DRAINED }, { ip: `127.0.0.${n}` });
    // Nothing is checked, so HAProxy connects to none of these addresses.
    await using plugin = await PluginBench.start(
      entryFor(haproxy, { server_args: "" }),
      members.map(member),
    );
    plugin.outsiders.push(member(outsider));
    plugin.otherAddresses.set("m5", ["192.0.2.5"]);
    const stopped: string[] = [];
    for (const n of [...members, outsider]) {
      const { obstacle } = await plugin.verdict(`m${n}`);
      stopped.push(/"server (\w+)"/.exec(obstacle ?? "")?.[1] ?? "-");
    }
    assert.deepEqual(stopped, ["port", "-", "-", "second", "-", "outsider"]);
  },
  [
    "server port 127.0.0.2:8 backup",
    "server off 127.0.0.3:9 disabled",
    "server light 127.0.0.4:9 weight 0",
    "server second 192.0.2.5:9",
    "server stranger 192.0.2.99:9",
    "server outsider 127.0.0.7:9",
  ],
);

testWithHaproxy(
  "a verdict names its lists, and the other backends that have the member",
  async (haproxy) => {
    haproxy.edit(
      "\nbackend web\n",
      `
backend tls
  server a 127.0.0.2:8443
backend off
  server a 127.0.0.2:8443 disabled
backend git
  server git 192.0.2.99:3000
backend api$&`,
    );
    await haproxy.reload();
    const entry = entryFor(haproxy, { server_args: "" });
    await using plugin = await PluginBench.start(
      [entry, { ...entry, name: "api", backend: "api", port: "8" }],
      [viewMember("a", { port: "9", ...DRAINED }, { ip: "127.0.0.2" })],
    );
    const { obstacle, lists, unmanaged } = await plugin.verdict("a");
    assert.equal(obstacle, undefined);
    assert.deepEqual(lists, [
      { name: "backend web", enforcesDrains: true },
      { name: "backend api", enforcesDrains: true },
    ]);
    assert.deepEqual(unmanaged, ["backend tls"]);
    assert.deepEqual(plugin.asked, []);

    await haproxy.stop();
    const stopped = await plugin.host.drainVerdict(new Set(["a"]), true);
    assert.match(stopped.lag ?? "", /HAProxy at /);
    assert.deepEqual([stopped.obstacle, stopped.lists], [undefined, lists]);
    const other = await plugin.host.drainVerdict(new Set(["db"]), true);
    assert.deepEqual([other.lag, other.lists], [undefined, []]);
  },
);

for (const args of ["", "fall 1 rise 1"]) {
  testWithHaproxy(
    `its checks pass only by a result, also during a drain, with "check ${args}"`,
    async (haproxy) => {
      const [a, b] = [serving(haproxy, "a"), serving(haproxy, "b")];
      const dead = memberAt(haproxy.takePort());
      const entry = entryFor(haproxy, {
        server_args: `check inter 100ms ${args}`,
      });
      await using plugin = await PluginBench.start(entry, [
        a(),
        b(DRAINED),
        dead("c", DRAINED),
        dead("failed", {}, { status: "failed" }),
      ]);
      const texts = (): string[] =>
        [...plugin.host.balancerChecks().values()]
          .map(({ passes, text }) => `${passes} ${text}`);
      await until("the results", () =>
        texts().join("; ") ===
        "true HAProxy has a UP; true HAProxy has b UP; false HAProxy has c DOWN: connection refused");
    },
  );
}
