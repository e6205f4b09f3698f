/** The plug-in for HAProxy keeps the servers of a real HAProxy up to date, without losing requests. */

import assert from "node:assert/strict";
import { PluginBench } from "../../../tools/plugins/harness.ts";
import { viewMember } from "../../../tools/fake_agent.ts";
import { until } from "../../../tools/until.ts";
import {
  entryFor,
  memberAt,
  serving,
  testWithHaproxy,
} from "./haproxy/setup.ts";

/** A line of an earlier agent. */
const OLD = "server old 127.0.0.1:9";

testWithHaproxy(
  "servers come, drain, fail, return and go without a reload",
  async (haproxy) => {
    const web = memberAt(haproxy.serve("a"));
    await using plugin = await PluginBench.start(entryFor(haproxy), [
      web("a"),
      web("b", { drain: "yes", weight: "7" }),
      web("c", { weight: "70" }, { status: "failed" }),
      web("d", {}, { status: "left" }),
      web("e", { check: "critical:http" }),
      web("f", { check: "warning:disk" }),
    ]);
    await plugin.inStep();
    assert.equal(
      await haproxy.states(),
      "a:UP b:DRAIN c:MAINT e:MAINT f:UP",
    );
    assert.equal(await haproxy.get(), "a");
    plugin.set([
      web("b", { weight: "7" }),
      web("c", { weight: "700" }),
      web("new; show info"),
    ]);
    await plugin.inStep();
    assert.match(
      await haproxy.states(),
      /^a:MAINT b:UP c:UP e:MAINT f:MAINT new-show-info-\w{6}:UP$/,
    );
    const before = await haproxy.ask("show stat web 4 -1");
    assert.match(before, /^web,c,.*,UP.*,256,/m);
    plugin.set([]);
    await plugin.inStep();
    assert.doesNotMatch(await haproxy.states(), /UP/);
    assert.equal(await haproxy.get(), "503");
    const text = await Deno.readTextFile(haproxy.file);
    assert.match(
      text,
      /\nbackend web\n {4}# BEGIN serf web\n {4}# END serf web\n$/,
    );
  },
);

testWithHaproxy(
  "a member that returns after a restart of the agent keeps its server's name",
  async (haproxy) => {
    const web = memberAt(haproxy.serve("ok"));
    const both = [web("a"), web("b")];
    {
      await using before = await PluginBench.start(entryFor(haproxy), both);
      await before.inStep();
    }
    await using plugin = await PluginBench.start(entryFor(haproxy), [web("a")]);
    await plugin.inStep();
    plugin.set(both);
    await plugin.inStep();
    assert.equal(await haproxy.states(), "a:UP b:UP");
  },
);

testWithHaproxy(
  "nothing is lost by a reload, a restart or an old file",
  async (haproxy) => {
    const web = memberAt(haproxy.serve("ok"));
    await haproxy.stop();
    await using plugin = await PluginBench.start(entryFor(haproxy), [web("a")]);
    assert.match(
      await plugin.failure(),
      /^HAProxy at .*admin\.sock: (no such file|connection refused)/,
    );
    const text = await Deno.readTextFile(haproxy.file);
    assert.match(
      text,
      /\n {4}server a 127\.0\.0\.1:\d+ id \d+ weight 1 check\n/,
    );
    await haproxy.run();
    await plugin.inStep();
    assert.equal(await haproxy.states(), "a:UP mine:MAINT");

    plugin.set([web("a"), web("b")]);
    await plugin.inStep();
    await haproxy.reload();
    assert.equal(await haproxy.states(), "a:UP b:UP mine:MAINT");

    // Somebody brings the file of yesterday back, and reloads.
    const yesterday = text.replace(/server a .*/, OLD);
    await Deno.writeTextFile(haproxy.file, yesterday);
    await haproxy.reload();
    await until(
      "all servers",
      async () => await haproxy.states() === "a:UP b:UP mine:MAINT old:MAINT",
    );
    assert.equal(await haproxy.get(), "ok");
  },
  [
    "# BEGIN serf web",
    OLD,
    "# END serf web",
    "server mine 127.0.0.1:9 disabled",
  ],
);

testWithHaproxy(
  "with slots, members move in and out of fixed servers",
  async (haproxy) => {
    const web = memberAt(haproxy.serve("ok"));
    const entry = entryFor(haproxy, { slots: 3 });
    await using plugin = await PluginBench.start(entry, [web("a"), web("b")]);
    assert.equal(
      await plugin.failure(),
      "HAProxy has no server web/slot1 yet: reload it once",
    );
    await haproxy.reload();
    await plugin.inStep();
    assert.equal(await haproxy.states(), "slot1:UP slot2:UP slot3:MAINT");
    plugin.set([
      web("b"),
      web("c", {}, { status: "failed" }),
      web("d"),
      // With this method, HAProxy takes another weight only at its next reload.
      web("e", { weight: "3" }),
    ]);
    assert.match(await plugin.failure(), /e has the weight 1, not 3/);
    assert.equal(await haproxy.states(), "slot1:UP slot2:UP slot3:UP");
    assert.equal(await haproxy.get(), "ok");
    await until(
      "the new file",
      () => /# e$/m.test(Deno.readTextFileSync(haproxy.file)),
    );
    assert.deepEqual(
      (await Deno.readTextFile(haproxy.file)).match(/# \w( .*)?$/gm),
      ["# d", "# b", "# e", "# c is left out: all 3 slots are taken"],
    );
    // Fixed servers cannot become backups while HAProxy runs.
    plugin.set([web("b", { backup: "yes" })]);
    await until("the request for a reload", () =>
      plugin.status.error?.text ===
      "In HAProxy, slot2 has other arguments: reload HAProxy once");
    await until(
      "the backup in the file",
      () => / backup .*# b$/m.test(Deno.readTextFileSync(haproxy.file)),
    );
    await haproxy.reload();
    await plugin.inStep();
    assert.equal(await haproxy.get(), "ok");
  },
  ["balance source"],
);

testWithHaproxy(
  "it survives that a member leaves whose requests are tried again",
  async (haproxy) => {
    // Nobody listens there.
    const gone = viewMember("gone", { port: "9" }, { ip: "127.0.0.1" });
    await using plugin = await PluginBench.start(
      entryFor(haproxy, { server_args: "" }),
      [gone],
    );
    await plugin.inStep();
    const pid = await haproxy.workerPid();
    const requests = Array.from({ length: 5 }, () => haproxy.get());
    await until(
      "the first tries",
      async () => Number((await haproxy.column("wretr")).gone) > 0,
    );
    plugin.set([]);
    await plugin.inStep();
    assert.deepEqual(new Set(await Promise.all(requests)), new Set(["503"]));
    assert.equal(await haproxy.workerPid(), pid);
    assert.equal(await haproxy.states(), "gone:MAINT");
  },
);

for (const mode of ["http", "tcp"]) {
  for (const source of ["was added", "is from the file"]) {
    testWithHaproxy(
      `a server that ${source} finishes its requests when it leaves, in mode ${mode}`,
      async (haproxy) => {
        haproxy.edit("mode http", `mode ${mode}`);
        haproxy.edit("retry-on all-retryable-errors", "");
        await haproxy.reload();
        const { promise, resolve } = Promise.withResolvers<void>();
        const slow = memberAt(haproxy.serve("slow", promise))("slow");
        const fast = memberAt(haproxy.serve("fast"))("fast");
        await using plugin = await PluginBench.start(entryFor(haproxy), [slow]);
        await plugin.inStep();
        if (source === "is from the file") await haproxy.reload();
        const answer = haproxy.get();
        try {
          await until(
            "the request",
            async () => (await haproxy.column("scur")).slow === "1",
          );
          plugin.set([fast]);
          await plugin.inStep();
          assert.equal(await haproxy.states(), "fast:UP slow:DRAIN");
          assert.equal(await haproxy.get(), "fast");
        } finally {
          resolve();
        }
        assert.equal(await answer, "slow");
        await until(
          "the end",
          async () => await haproxy.states() === "fast:UP slow:MAINT",
        );
      },
    );
  }
}

testWithHaproxy(
  "the backend of the guide repeats only what may be repeated",
  async (haproxy) => {
    const page = await Deno.readTextFile("docs/guides/haproxy.md");
    const [, lines = ""] = /^backend web\n((?: .*\n)+)/m.exec(page) ?? [];
    haproxy.edit(
      "    option redispatch\n    retry-on all-retryable-errors\n",
      "",
    );
    haproxy.edit("\nbackend web\n", `\nbackend web\n${lines}`);
    await haproxy.reload();
    // It takes a request, and dies without an answer.
    using dying = Deno.listen({ hostname: "127.0.0.1", port: 0 });
    (async () => {
      for await (using conn of dying) await conn.read(new Uint8Array(4_096));
    })().catch(() => {});
    const good = serving(haproxy, "good")();
    // Without checks, HAProxy never finds out.
    const entry = entryFor(haproxy, { server_args: "" });
    await using plugin = await PluginBench.start(entry, [
      good,
      memberAt("9")("closed"),
    ]);
    const statuses = async (method: string) => {
      await plugin.inStep();
      const found = new Set<number>();
      for (let i = 0; i < 6; i++) {
        const response = await fetch(haproxy.url, {
          method,
          headers: { connection: "close" },
        });
        await response.body?.cancel();
        found.add(response.status);
      }
      return [...found].sort();
    };
    assert.deepEqual(await statuses("POST"), [200]);
    plugin.set([good, memberAt(`${dying.addr.port}`)("dying")]);
    assert.deepEqual(await statuses("GET"), [200]);
    assert.deepEqual(await statuses("POST"), [200, 502]);
  },
  // Newer versions choose at random by default, and may miss a server in six requests.
  ["balance roundrobin"],
);

testWithHaproxy(
  "addresses and weights that members write otherwise",
  async (haproxy) => {
    const [a, b, c] = ["a", "b", "c"].map((name) => serving(haproxy, name));
    await using plugin = await PluginBench.start(entryFor(haproxy), [
      a!({ addr: "::FFFF:127.0.0.1", weight: "1000" }),
      b!({ addr: "0:0:0:0:0:0:0:1", weight: "500" }),
      c!({ weight: "100" }),
      viewMember("d"),
      viewMember("e", {}, { status: "left" }),
    ]);
    await plugin.inStep();
    assert.deepEqual(await haproxy.column("weight"), {
      a: "256",
      b: "128",
      c: "26",
    });
    assert.deepEqual(plugin.status.warnings, [
      "d is left out: its tags have no port",
    ]);
    plugin.set([viewMember("d")]);
    await plugin.inStep();
    assert.deepEqual(plugin.status.warnings, [
      "backend web has no servers, so its clients get errors",
      "d is left out: its tags have no port",
    ]);
  },
);

for (const slots of [0, 2]) {
  testWithHaproxy(
    `with ${slots} slots, only a change at the socket gets a warning`,
    async (haproxy) => {
      const web = memberAt(haproxy.serve("ok"));
      const entry = entryFor(haproxy, { slots });
      const members = [web("a"), web("b")];
      {
        await using before = await PluginBench.start(entry, [web("a")]);
        if (slots > 0) {
          await before.failure();
          await haproxy.reload();
        }
        await before.verified();
      }
      await using plugin = await PluginBench.start(entry, members);
      for (
        const b of [
          web("b", { drain: "yes" }),
          web("b", {}, { status: "failed" }),
          web("b", { weight: "5" }),
          web("b"),
        ]
      ) {
        await plugin.verified();
        const outdated = await Deno.readTextFile(haproxy.file);
        plugin.set([web("a"), b]);
        await plugin.verified();
        const states = await haproxy.states();
        // A new process with an outdated file differs too, but nobody has used its socket.
        await Deno.writeTextFile(haproxy.file, outdated);
        await haproxy.reload();
        await until(
          "the repair",
          async () => await haproxy.states() === states,
        );
        await plugin.reload();
      }
      await haproxy.stop();
      await plugin.failure();
      await haproxy.run();
      // The plug-in does not judge a process that may be younger than its last comparison.
      await until(
        "an older process",
        async () =>
          !/^Uptime_sec: [0-2]$/m.test(await haproxy.ask("show info")),
      );
      plugin.set([web("a"), web("b", { weight: "2" })]);
      await plugin.verified();
      assert.deepEqual(plugin.takeInterference(), []);

      const states = await haproxy.states();
      const name = slots > 0 ? "slot1" : "a";
      await haproxy.ask(`disable server web/${name}`);
      await until("the repair", async () => await haproxy.states() === states);
      assert.deepEqual(plugin.takeInterference(), [
        `agent: Plug-in haproxy: Undoing a change made at HAProxy's socket: ${name} is in the state "maint", not "ready". ` +
        "Use 'serf drain' or the member's tags instead",
      ]);
    },
    ["balance roundrobin"],
  );
}
