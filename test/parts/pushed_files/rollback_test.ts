/** `serf config rollback` in virtual time: its waves, and when it changes nothing. */

import assert from "node:assert/strict";
import { createHash } from "node:crypto";
import { outcomeOf, testVirtual } from "../../tools/virtual/cluster.ts";
import { CARRIER, CHECKED, Fleet, USER } from "./fleet.ts";

function wavesIn({ stdout }: { readonly stdout: string }): string[] {
  return stdout.match(/(?<=^Wave \d+: ).*/gm) ?? [];
}

testVirtual(
  "a rollback takes the batch of the push that it undoes, but not its canary",
  async (cluster) => {
    const fleet = await Fleet.start(cluster, ..."abc");
    await fleet.push("one\n", "-batch=1");
    await fleet.push("two\n", "-batch=2", "-canary=c");
    for (const member of cluster.members) await member.stop("SIGKILL");
    for (const member of cluster.members) await member.restart();
    await cluster.pause(30_000);
    for (
      const [flags, waves, file] of [
        [[], ["a, b", "c"], "one\n"],
        [["-batch=1"], ["a", "b", "c"], "two\n"],
        [[], ["a", "b", "c"], "one\n"],
        [["-batch=0"], [], "two\n"],
        [[], [], "one\n"],
      ] as const
    ) {
      const back = await fleet.config("rollback", ...flags, "app");
      assert.deepEqual(
        [back.code, wavesIn(back), fleet.fileOf("c")],
        [0, waves, file],
      );
    }
  },
);

testVirtual("broken servers go back first, and together", async (cluster) => {
  const fleet = await Fleet.start(cluster);
  let broken = "";
  cluster.install(
    "health",
    (_, { name }) =>
      broken.includes(name) && fleet.fileOf(name) === "two\n" ? 2 : 0,
  );
  await cluster.start([..."abcd"], { ...USER, ...CHECKED });
  for (const text of ["one\n", "two\n"]) await fleet.push(text, "-batch=1");
  broken = "bd";
  await cluster.pause(120_000);
  const back = await fleet.config("rollback", "app");
  assert.deepEqual([back.code, wavesIn(back)], [0, ["b, d", "a", "c"]]);
});

for (const isResumed of [false, true]) {
  testVirtual(
    `after a failed wave, the rest goes back at once, resumed: ${isResumed}`,
    async (cluster) => {
      const fleet = await Fleet.start(cluster);
      cluster.install(
        "health",
        (_, { name }) => name === "b" && fleet.fileOf(name) === "one\n" ? 2 : 0,
      );
      await cluster.start([..."abcd"], { ...USER, ...CHECKED });
      await fleet.push("one\n");
      await fleet.push("two\n", "-batch=1");
      await cluster.pause(120_000);
      let command = fleet.first.spawn("config", "rollback", "app");
      if (isResumed) {
        await cluster.until("a wave", () => fleet.fileOf("a") === "one\n");
        command.signal("SIGKILL");
        command = fleet.first.spawn("rollout", "-resume", "config:app");
      }
      const back = await outcomeOf(command);
      assert.deepEqual([back.code, wavesIn(back).at(-1)], [1, "b"]);
      assert.match(
        back.stdout,
        /\nb failed, so the rest was rolled back at once/,
      );
      await cluster.pause(60_000);
      for (const name of "bcd") {
        assert.equal(fleet.loads(name), "one\ntwo\none\n", name);
      }
      assert.equal(fleet.fileOf("a"), "one\n");
    },
  );
}

testVirtual(
  "a rollback that cannot go in waves names -batch=0, which works",
  async (cluster) => {
    const fleet = await Fleet.start(cluster, "a", "b");
    for (const text of ["one\n", "two\n"]) await fleet.push(text, "-batch=1");
    const staged = fleet.push("three\n", "-canary=b", "-settle=5m");
    await cluster.until("the canary", () => fleet.fileOf("b") === "three\n");
    const busy = await fleet.config("rollback", "-version=2", "app");
    assert.deepEqual([busy.code, fleet.fileOf("a")], [1, "two\n"]);
    assert.match(busy.stdout, /use -batch=0\n/);
    const back = await fleet.config(
      "rollback",
      "-version=2",
      "-batch=0",
      "app",
    );
    await staged;
    assert.deepEqual([back.code, fleet.fileOf("b")], [0, "one\n"]);
  },
);

testVirtual(
  "a rollback does not undo a staged push that has undone itself",
  async (cluster) => {
    const fleet = await Fleet.start(cluster, "a", "b");
    for (const text of ["one\n", "two\n"]) await fleet.push(text);
    assert.equal((await fleet.push("not a\n", "-canary=a")).code, 1);
    const { code, stdout, stderr } = await fleet.config("rollback", "app");
    assert.deepEqual([code, fleet.loads("b")], [1, "one\ntwo\n"]);
    assert.match(stdout + stderr, /add -version=2\n/);
    await fleet.config("rollback", "-version=2", "app");
    assert.equal(fleet.fileOf("b"), "one\n");

    // A plain push that was refused is the current version.
    assert.equal((await fleet.push("not a\n")).code, 1);
    assert.equal((await fleet.config("rollback", "app")).code, 0);
    assert.equal(fleet.fileOf("b"), "one\n");
  },
);

testVirtual(
  "a rollback that was interrupted can be repeated",
  async (cluster) => {
    const fleet = await Fleet.start(cluster, "a", "b");
    for (const text of ["one\n", "two\n"]) await fleet.push(text, "-batch=1");
    const command = fleet.first.spawn("config", "rollback", "app");
    await cluster.until("a wave", () => fleet.fileOf("a") === "one\n");
    command.signal("SIGINT");
    assert.equal((await outcomeOf(command)).code, 1);
    assert.equal(fleet.loads("b"), "one\ntwo\n");
    assert.equal((await fleet.config("rollback", "app")).code, 0);
    assert.equal(fleet.fileOf("b"), "one\n");
  },
);

testVirtual("a token for plain pushes is led to -batch=0", async (cluster) => {
  const fleet = await Fleet.start(cluster, "a");
  for (const text of ["one\n", "two\n"]) await fleet.push(text, "-batch=1");
  const token = "a-long-enough-secret-for-a-token";
  const allow = ["read", "event:config:app", "query:serf-config"];
  const sha256 = createHash("sha256").update(token).digest("hex");
  const [ci] = await cluster.start(["ci"], CARRIER);
  const tokens = JSON.stringify([{ name: "ci", sha256, allow }]);
  ci.disk.writeText("/tmp/tokens", tokens);
  await ci.reload({ ...CARRIER, tokens_file: "/tmp/tokens" });
  await cluster.pause(30_000);
  const rollBack = (...flags: string[]) =>
    ci.serf("config", "rollback", `-rpc-auth=${token}`, ...flags, "app");
  const { code, stdout, stderr } = await rollBack();
  assert.deepEqual([code, fleet.loads("a")], [1, "one\ntwo\n"]);
  assert.match(stdout + stderr, /rollout:config:app.* use -batch=0\n/s);
  assert.equal((await rollBack("-batch=0")).code, 0);
  assert.equal(fleet.fileOf("a"), "one\n");
});
