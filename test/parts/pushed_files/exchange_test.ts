/** Large payloads and configs between agents: with real sockets and scripts, and in virtual time. */

import assert from "node:assert/strict";
import { createHash } from "node:crypto";
import { command as configCommand } from "../../../cmd/config.ts";
import { command as eventCommand } from "../../../cmd/event.ts";
import { Random } from "../../../lib/kit/random.ts";
import { tempFolder } from "../../tools/folder.ts";
import { until } from "../../tools/until.ts";
import { BodiesCluster, hasContent, run } from "./bodies_cluster.ts";
import { BODIES, CARRIER, FILE, Fleet, USER } from "./fleet.ts";
import { testVirtual } from "../../tools/virtual/cluster.ts";
import { TestAgent } from "../../agent/test_agent.ts";

const KEY = "HvY8ubRZMgafUOWvrOadwOckVa1wN3QWAo46FVKbVN8=";

Deno.test("serf event -file brings a file to the scripts of all members", async () => {
  const names = ["a", "b", "c", "d", "e"];
  await using cluster = await BodiesCluster.start(names, (folder, name) => ({
    encryptKey: KEY,
    eventLog: `${folder}/${name}.events`,
    // Every other one gets the event from its log, possibly before the file.
    eventHandlers: [{
      filter: "user:deploy",
      script: `cat > ${folder}/${name}.out`,
      ...("bd".includes(name) && { resume: "deploy" }),
    }],
  }));
  const { folder } = cluster;
  const payload = new Random(1).fill(new Uint8Array(1_500_000));
  await Deno.writeFile(`${folder}/app.tar`, payload);
  const args = [`-file=${folder}/app.tar`, "deploy"];
  assert.deepEqual(await run(cluster.at(0), eventCommand, [], ...args), {
    code: 0,
    stdout: "Event 'deploy' dispatched! Coalescing enabled: false. " +
      "2 other members have it already.\n",
  });
  for (const name of names) {
    await until(
      `the file at ${name}`,
      () => hasContent(`${folder}/${name}.out`, payload),
    );
  }
});

testVirtual(
  "a push that no other member takes fails, and the next one does not",
  async (cluster) => {
    const fleet = await Fleet.start(cluster, "a", "b");
    await fleet.push("one\n");
    fleet.first.machine.clockErrorMs = 2 * 86_400_000;
    const refused = await fleet.push("two\n");
    assert.equal(refused.code, 1);
    assert.match(refused.stdout, /No other member takes it. Is the clock/);
    await cluster.until("a goes back", () => fleet.fileOf("a") === "one\n");
    fleet.first.machine.clockErrorMs = 0;
    assert.equal((await fleet.push("three\n")).code, 0);
    assert.equal(fleet.loads("b"), "one\nthree\n");
    // A new member does not ask the same member again and again.
    cluster.system.network.cut([fleet.first.machine.ip], [7947]);
    await cluster.start(["c"], USER);
    await cluster.until("c has it", () => fleet.fileOf("c") === "three\n");
  },
);

testVirtual(
  "a push stands if the members with a copy stop before they list it",
  async (cluster) => {
    const fleet = await Fleet.start(cluster, "a", "b");
    // The wrong clock keeps b from listing it at once.
    fleet.first.machine.clockErrorMs = 2 * 86_400_000;
    const push = fleet.push("one\n");
    await cluster.pause(1_000);
    await cluster.at("b").stop("SIGKILL");
    assert.match((await push).stdout, /^Config 'app' pushed/);
  },
);

testVirtual(
  "a handler runs only with the file, which only live members copy",
  async (cluster) => {
    const runs: string[] = [];
    cluster.install("note", ({ input }, { name }) => {
      runs.push(name + input);
      return 0;
    });
    const settings = { ...CARRIER, event_handlers: ["user=note"] };
    const [a, b, c] = await cluster.start(["a", "b", "c"], settings);
    /** Waits until the handler has run on these members, and then for runs that must not come. */
    const ranOn = async (names: string, text: string) => {
      await cluster.until(
        `the runs of ${text}`,
        () => runs.length >= names.length,
      );
      await cluster.spread();
      assert.deepEqual(
        runs.splice(0).sort(),
        [...names].map((name) => name + text),
      );
    };
    const send = async (text: string, copies: RegExp) => {
      a.disk.writeText(FILE, text);
      const { stdout } = await a.serf("event", `-file=${FILE}`, text);
      assert.match(stdout, copies);
    };
    await send("1", /2 other/);
    await ranOn("abc", "1");
    assert.doesNotMatch(b.log, /Lost event/);
    // The copy of b is damaged, and c cannot store one.
    for (const { name } of b.disk.list(BODIES)) {
      b.disk.writeText(`${BODIES}/${name}`, "x");
    }
    await send("1", /2 other/);
    await cluster.until("b gives up", () => /Lost event "1"/.test(b.log));
    await ranOn("ac", "1");
    c.disk.fullDirectory = BODIES;
    await send("2", /One other/);
    await cluster.until("c gives up", () => /Lost event "2"/.test(c.log));
    await ranOn("ab", "2");
    assert.match(c.log, /Cannot store body .*no space[^]*Lost event "2"/);
    const push = await a.serf("config", "push", "app", FILE);
    assert.match(push.stdout, / c .*no space/);
    await ranOn("ab", "2");
    // A member sends more files than it may send at a time.
    for (const text of "abcdefghijkl") {
      await send(text, /One other/);
      await ranOn("ab", text);
    }
    // A connection to a member that has left would time out.
    await c.stop("SIGINT");
    cluster.system.network.cut([c.machine.ip]);
    const startMs = cluster.nowMs;
    await send("3", /One other/);
    assert.ok(cluster.nowMs - startMs < 1_000);
    await ranOn("ab", "3");
  },
  3,
);

testVirtual(
  "an agent refuses a push that would get lost or evict a config",
  async (cluster) => {
    const [a] = await cluster.start(["a"], { ...CARRIER, bodies_port: 9_000 });
    const push = async (...args: string[]) =>
      (await a.serf("config", "push", ...args, FILE)).stdout;
    assert.equal((await a.tags()).bodies, "9000");
    a.disk.writeText(FILE, "one");
    assert.match(await push("a/b"), /The name of a config/);
    const table = Array.from(
      { length: 64 },
      (_, i) => ({ name: `c${i}`, sha256: "0".repeat(64), size: 1, at: i + 1 }),
    );
    a.disk.writeText(`${BODIES}/configs.json`, JSON.stringify(table));
    await a.restart();
    assert.match(await push("app"), /add -displace=c0/);
    assert.match(await push("-displace=c0", "app"), /^Config 'app' pushed/);
    const shown = await a.serf("config", "show", "c1");
    assert.match(shown.stderr, /No member has/);
    await a.restart({ retry_join: ["10.0.0.9"] });
    assert.match(await push("app"), /Nothing was pushed/);
    for (const setting of [{ bodies_dir: "/b" }, { bodies_port: 9_001 }]) {
      await assert.rejects(a.reload(setting), /restart/);
      await a.restart();
    }
    await assert.rejects(a.restart({ bodies_port: 7_946 }));
    assert.match(a.log, /address already in use/);
  },
);

Deno.test("an agent without bodies_dir says so", async () => {
  await using agent = await TestAgent.start("a");
  using folder = tempFolder({ new: "workers = 4" });
  const push = ["app", folder.at("new")];
  assert.deepEqual(await run(agent, configCommand, ["push"], ...push), {
    code: 1,
    stdout:
      "Error pushing config: This agent does not accept files, because it lacks the setting bodies_dir\n",
  });
  assert.deepEqual(await run(agent, configCommand, ["status"]), {
    code: 1,
    stdout:
      "This agent does not accept configs; set bodies_dir on each member, and restart them\n",
  });
});

testVirtual(
  "a start with too many small files deletes the oldest, and keeps all that a rollback can reach",
  async (cluster) => {
    const fleet = await Fleet.start(cluster, "a");
    const { disk } = fleet.first;
    const versions = ["1\n", "2\n", "3\n", "4\n", "5\n", "6\n"];
    for (const text of versions) await fleet.push(text);
    await fleet.first.stop("SIGINT");
    const later = Array.from({ length: 5_000 }, (_, i) => `event ${i}`);
    for (const text of later) disk.writeText(`${BODIES}/${hash(text)}`, text);
    const stored = () =>
      new Set(
        disk.list(BODIES).map(({ name }) => name)
          .filter((name) => name.length === 64),
      );
    // A start with a damaged table cannot know which files matter.
    const table = disk.readText(`${BODIES}/configs.json`) ?? "";
    disk.writeText(`${BODIES}/configs.json`, table.slice(0, 20));
    await fleet.first.restart();
    await cluster.pause(60_000);
    assert.equal(stored().size, 5_006);
    disk.writeText(`${BODIES}/configs.json`, table);
    await fleet.first.restart();
    await cluster.until("files are deleted", () => stored().size <= 4_096);
    await cluster.spread();
    const kept = [...versions.slice(1), ...later.slice(5 - 4_096)];
    assert.deepEqual(stored(), new Set(kept.map(hash)));
    // The limit also holds for a running agent.
    await fleet.first.serf("config", "rollback", "-version=5", "app");
    assert.equal(fleet.fileOf("a"), "2\n");
    await fleet.push("7\n");
    assert.equal(stored().size, 4_096);
  },
);

function hash(text: string): string {
  return createHash("sha256").update(text).digest("hex");
}
