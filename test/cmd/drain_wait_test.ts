/**
 * `serf drain -wait` with real agents. The guide for patching tries it with HAProxy and a pool.
 *
 * @realtime a refusal waits ten seconds for another server
 */

import assert from "node:assert/strict";
import { checkEntries } from "../../lib/parts/plugins/entry.ts";
import { TestAgent } from "../agent/test_agent.ts";
import { serf } from "../tools/command.ts";
import { type Folder, tempFolder } from "../tools/folder.ts";
import { type EntryJson, rawEntry } from "../tools/plugins/harness.ts";
import type { Outcome } from "../tools/run.ts";
import { pause, until } from "../tools/until.ts";

/** The agent of a load balancer, and servers that allow drains. */
class Site implements AsyncDisposable {
  readonly #ends = new AsyncDisposableStack();
  readonly folder: Folder = this.#ends.use(tempFolder({}));
  readonly agents = new Map<string, TestAgent>();

  static async start(
    servers: Readonly<Record<string, Readonly<Record<string, string>>>>,
  ): Promise<Site> {
    const site = new Site();
    for (const [name, more] of Object.entries({ lb: undefined, ...servers })) {
      const tags = more && { role: "web", port: "8080", ...more as object };
      const agent = site.#ends.use(
        await TestAgent.start(name, {
          allowDrain: true,
          tags: new Map(Object.entries(tags ?? {})),
        }),
      );
      site.agents.set(name, agent);
      await agent.agent.join([site.lb.gossipAddress], false);
    }
    await until(
      "all know all",
      () =>
        site.agents.values().every(({ agent }) =>
          agent.aliveCount === site.agents.size
        ),
    );
    return site;
  }

  get lb(): TestAgent {
    return this.agents.get("lb") as TestAgent;
  }

  async install(...entries: EntryJson[]): Promise<void> {
    const { plugins } = this.lb.agent.services;
    await plugins.replace(await checkEntries(entries.map(rawEntry)));
    await until(
      "the plug-ins",
      () => plugins.report().every(({ in_step }) => in_step),
    );
  }

  drain(...args: string[]): Promise<Outcome> {
    return serf(["drain", ...args], { agent: this.lb });
  }

  isDrained(name: string): boolean {
    const { engine } = (this.agents.get(name) as TestAgent).agent.node;
    return engine.localMember().tags.has("drain");
  }

  async [Symbol.asyncDispose](): Promise<void> {
    await this.#ends.disposeAsync();
  }
}

Deno.test("serf drain -wait ends when a slow load balancer has the change", async () => {
  await using site = await Site.start({ w1: {}, w2: { backup: "yes" } });
  const script = `read -r members; sleep 1; echo "$members" > ${
    site.folder.at("got")
  }`;
  await site.install({ use: "exec", command: ["/bin/sh", "-c", script] });
  const drained = () =>
    (JSON.parse(site.folder.read("got")).members as {
      name: string;
      service: { drain: boolean };
    }[]).filter(({ service }) => service.drain).map(({ name }) => name);
  // The backup takes over from w1, and never gets traffic after its own drain.
  for (const name of ["w1", "w2"]) {
    assert.equal((await site.drain("-wait", name)).code, 0);
    assert.deepEqual(drained(), [name]);
    assert.equal((await site.drain("-wait", "-undo", name)).code, 0);
    assert.deepEqual(drained(), []);
  }
});

Deno.test("serf drain -wait -undo waits for the server's checks, even if no load balancer objects", async () => {
  await using site = await Site.start({ w1: { check: "critical:web" } });
  const agent = site.agents.get("w1") as TestAgent;
  await site.drain("w1");
  let isRepaired = false;
  const undo = site.drain("-wait", "-undo", "w1")
    .then(({ code }) => [code, isRepaired]);
  await until("the undo", () => !site.isDrained("w1"));
  // A command that did not wait would end in this time.
  await pause(2_000);
  isRepaired = true;
  await serf(["tags", "-delete=check"], { agent });
  assert.deepEqual(await undo, [0, true]);
});

Deno.test("serf drain -wait refuses the last available server, unless it is forced", async () => {
  await using site = await Site.start({
    w1: {},
    w2: { check: "critical:web" },
  });
  const refused = await site.drain("-wait", "w1");
  assert.deepEqual([refused.code, refused.stdout], [
    1,
    "Error draining: w1 is the last available server of role web, so it is " +
    "not drained. -force drains it anyway\n",
  ]);
  assert.equal(site.isDrained("w1"), false);
  const forced = await site.drain("-wait", "-force", "w1");
  assert.equal(forced.code, 0);
  assert.match(forced.stderr, /^Warning: w1 was the last server of role web/);
  // A script that is run again finds the server drained.
  assert.equal((await site.drain("-wait", "w1")).code, 0);
  assert.match((await site.drain("-force", "w1")).stdout, /^-force is for/);
});

Deno.test("of two drains that wait at once, one server stays", async () => {
  await using site = await Site.start({ w1: {}, w2: {} });
  await site.install({ use: "exec", command: ["sleep", "1"] });
  const outcomes = await Promise.all(
    ["w1", "w2"].map((name) => site.drain("-wait", name)),
  );
  assert.ok(outcomes.some(({ code }) => code === 1));
  assert.ok(!site.isDrained("w1") || !site.isDrained("w2"));
});

Deno.test("both kinds of drain know the last server in the list of a plug-in", async () => {
  const east = { dc: "east" };
  await using site = await Site.start({ w1: east, w2: east, w3: {} });
  const file = site.folder.at("servers");
  await site.install({
    use: "servers-file",
    file,
    where: { "tag.dc": "east" },
  });
  assert.equal((await site.drain("-wait", "w1")).code, 0);
  const last =
    /w2 (is|was) the last (available )?server of plug-in servers-file at lb/;
  assert.match((await site.drain("-wait", "w2")).stdout, last);
  assert.match((await site.drain("w2")).stderr, last);
});

Deno.test("serf drain -wait names an absent member that may run a load balancer", async () => {
  await using site = await Site.start({
    w1: {},
    w2: {},
    w3: {},
    lb2: { role: "lb" },
  });
  for (const name of ["w3", "lb2"]) {
    await site.agents.get(name)?.agent.leaveCluster();
  }
  await until("both have left", () => site.lb.agent.aliveCount === 3);
  const { code, stderr } = await site.drain("-wait", "w1");
  assert.equal(code, 0);
  assert.match(stderr, /^Warning: a load balancer at lb2 would not learn of/m);
});
