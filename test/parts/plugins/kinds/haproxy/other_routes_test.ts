/** The ways past a drained server of a real HAProxy: other backends, other ports and open connections. */

import assert from "node:assert/strict";
import type { DrainVerdict } from "../../../../../lib/parts/plugins/agent_plugins.ts";
import { PluginBench } from "../../../../tools/plugins/harness.ts";
import { until } from "../../../../tools/until.ts";
import { connectTo, get } from "../../web_servers.ts";
import type { HaproxyBench } from "./bench.ts";
import {
  answers,
  assertConfirmed,
  DRAINED,
  slowServer,
} from "./drain_tools.ts";
import { entryFor, serving, testWithHaproxy } from "./setup.ts";

/** Adds a `listen` section with these lines, and returns its URL. */
async function listen(
  haproxy: HaproxyBench,
  name: string,
  ...lines: string[]
): Promise<string> {
  const at = `127.0.0.1:${haproxy.takePort()}`;
  haproxy.edit(
    "\nbackend web\n",
    `\nlisten ${name}\nbind ${at}\n${lines.join("\n")}$&`,
  );
  await haproxy.reload();
  return `http://${at}/`;
}

/** Waits for a verdict as a command does, with requests between its polls. */
async function verdictAmid(
  plugin: PluginBench,
  nodes: readonly string[],
  request: () => Promise<unknown>,
): Promise<DrainVerdict> {
  let verdict: DrainVerdict | undefined;
  await until("a verdict", async () => {
    await request();
    verdict = await plugin.host.drainVerdict(new Set(nodes), true);
    return verdict.lag === undefined || verdict.obstacle !== undefined;
  }, { everyMs: 50 });
  return verdict as DrainVerdict;
}

async function followCommentAdvice(
  haproxy: HaproxyBench,
  obstacle = "",
  line: string,
): Promise<void> {
  assert.match(obstacle, /make the line a comment and reload .* restore it/);
  haproxy.edit(line, `# ${line}`);
  await haproxy.reload();
}

testWithHaproxy(
  "a second backend stops a drain while it sends requests to the member's service",
  async (haproxy) => {
    const [a, b, c] = [
      serving(haproxy, "a"),
      serving(haproxy, "b"),
      serving(haproxy, "c"),
    ];
    const line = `server x 127.0.0.1:${a().service.port}`;
    const url = await listen(
      haproxy,
      "api",
      line,
      `server y 127.0.0.1:${b().service.port} backup`,
    );
    await using plugin = await PluginBench.start(entryFor(haproxy), [
      a(DRAINED),
      b(DRAINED),
      c(),
    ]);
    {
      using client = await connectTo(url);
      const { obstacle } = await verdictAmid(plugin, ["b", "a"], client.get);
      assert.match(
        obstacle ?? "",
        /^backend api .* server x gets requests for a\./,
      );
      const backup = await verdictAmid(plugin, ["b"], client.get);
      assert.deepEqual(
        [backup.obstacle, backup.unmanaged],
        [undefined, ["backend api"]],
      );
    }
    const { obstacle } = await verdictAmid(plugin, ["a"], () => get(url));
    await followCommentAdvice(haproxy, obstacle, line);
    const after = await verdictAmid(plugin, ["a"], () => get(url));
    assert.deepEqual([after.obstacle, after.unmanaged], [undefined, []]);
    assert.equal(await get(url), "b");
  },
);

testWithHaproxy(
  "health checks and earlier requests of a second backend stop no drain, and each drain measures anew",
  async (haproxy) => {
    const [a, b] = [serving(haproxy, "a"), serving(haproxy, "b")];
    const url = await listen(
      haproxy,
      "api",
      "option httpchk",
      "timeout check 1m",
      `server x 127.0.0.1:${a().service.port} check inter 200ms`,
    );
    await using plugin = await PluginBench.start(entryFor(haproxy), [a(), b()]);
    for (const _drain of [1, 2]) {
      assert.equal(await get(url), "a");
      plugin.set([a(DRAINED), b()]);
      await plugin.inStep();
      assert.match(
        await plugin.lag(["a"], true) ?? "",
        /backend api may still use a/,
      );
      const { obstacle, unmanaged } = await plugin.verdict("a");
      assert.deepEqual([obstacle, unmanaged], [undefined, ["backend api"]]);
      plugin.set([a(), b()]);
      await plugin.inStep();
    }
  },
);

testWithHaproxy(
  "another port, a line that tracks ours and a backend with a plug-in delay no drain",
  async (haproxy) => {
    const admin = haproxy.serve("c");
    const [first, b] = [serving(haproxy, "a"), serving(haproxy, "b")];
    const a = (tags = {}) => first({ "port.admin": admin, ...tags });
    await listen(haproxy, "api");
    const entry = entryFor(haproxy);
    await using plugin = await PluginBench.start(
      [entry, { ...entry, name: "api", backend: "api" }],
      [a(), b()],
    );
    await plugin.inStep();
    await listen(
      haproxy,
      "tracking",
      `server x 127.0.0.1:${a().service.port} track web/a`,
    );
    const url = await listen(haproxy, "admin", `server x 127.0.0.1:${admin}`);
    plugin.set([a(DRAINED), b()]);
    const { obstacle, unmanaged } = await verdictAmid(
      plugin,
      ["a"],
      async () => {
        assert.doesNotMatch(
          await plugin.lag(["a"], true) ?? "",
          /may still use/,
        );
        assert.equal(await get(url), "c");
      },
    );
    assert.deepEqual([obstacle, unmanaged], [undefined, ["backend admin"]]);
  },
);

testWithHaproxy(
  "the advice for a member's second instance keeps it out only during the drain",
  async (haproxy) => {
    const second = haproxy.serve("c");
    const [first, b] = [serving(haproxy, "a"), serving(haproxy, "b")];
    const a = (tags = {}) => first({ "port.second": second, ...tags });
    const line = `server second 127.0.0.1:${second}`;
    haproxy.edit("\nbackend web\n", `$&${line}\n`);
    await haproxy.reload();
    await using plugin = await PluginBench.start(entryFor(haproxy), [
      a(DRAINED),
      b(),
    ]);
    const { obstacle } = await plugin.verdict("a");
    assert.equal(await answers(haproxy), "b,c");
    await plugin.verified();
    await followCommentAdvice(haproxy, obstacle, line);
    await assertConfirmed(plugin, "a");
    assert.equal(await answers(haproxy), "b");

    haproxy.edit(`# ${line}`, line);
    await haproxy.reload();
    plugin.set([a(), b()]);
    await assertConfirmed(plugin, "a", false);
    assert.equal(await answers(haproxy), "a,b,c");
  },
);

for (
  const [name, mode] of [["mode tcp", "mode tcp"], ["no mode", ""]] as const
) {
  testWithHaproxy(
    `with ${name} in defaults, a drained member's connections are open until they end or are closed`,
    async (haproxy) => {
      haproxy.edit("mode http", mode);
      haproxy.edit("retry-on all-retryable-errors", "");
      await haproxy.reload();
      const [a, b] = [serving(haproxy, "a"), serving(haproxy, "b")];
      await using plugin = await PluginBench.start(entryFor(haproxy), [a()]);
      await plugin.verified();
      const open = async (node: string, closes = false) =>
        (await plugin.host.drainVerdict(new Set([node]), true, closes)).open;
      using staying = await connectTo(haproxy.url);
      assert.equal(await staying.get(), "a");
      {
        using ending = await connectTo(haproxy.url);
        assert.equal(await ending.get(), "a");
        plugin.set([a(DRAINED), b()]);
        assert.equal((await plugin.verdict("a")).open, 2);
      }
      await until("one connection", async () => await open("a") === 1);
      assert.equal(await staying.get(), "a");

      using other = await connectTo(haproxy.url);
      assert.equal(await other.get(), "b");
      assert.equal(await open("b", true), 0, "it is not drained");
      await until("no connection", async () => await open("a", true) === 0);
      assert.deepEqual(
        [await staying.get(), await other.get()],
        ["closed", "b"],
      );
    },
  );
}

testWithHaproxy(
  "in mode tcp, the connections of a disabled line are open too",
  async (haproxy) => {
    const a = serving(haproxy, "a");
    haproxy.edit("mode http", "mode tcp");
    haproxy.edit("retry-on all-retryable-errors", "");
    haproxy.edit(
      "\nbackend web\n",
      `$&server old 127.0.0.1:${a().service.port}\n`,
    );
    await haproxy.reload();
    using client = await connectTo(haproxy.url);
    assert.equal(await client.get(), "a");
    await using plugin = await PluginBench.start(entryFor(haproxy), [
      a(DRAINED),
    ]);
    await plugin.verified();
    const stopped = await plugin.host.drainVerdict(new Set(["a"]), true, true);
    assert.match(stopped.obstacle ?? "", /server old/);
    assert.equal(await client.get(), "a");
    await haproxy.ask("disable server web/old");
    assert.equal((await plugin.verdict("a")).open, 1);
  },
);

testWithHaproxy(
  "in mode http, a long request is neither open nor closed",
  async (haproxy) => {
    using a = slowServer(haproxy, "a");
    await using plugin = await PluginBench.start(entryFor(haproxy), [
      a.member(),
    ]);
    await plugin.verified();
    const answer = haproxy.get();
    await a.hasRequest();
    plugin.set([a.member(DRAINED)]);
    assert.equal((await plugin.verdict("a")).open, 0);
    await plugin.host.drainVerdict(new Set(["a"]), true, true);
    a.finish();
    assert.equal(await answer, "a");
  },
);
