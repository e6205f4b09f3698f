/** Pushes after a power cut, which can truncate files and reset clocks, and on a failing disk. */

import assert from "node:assert/strict";
import { createHash } from "node:crypto";
import { testVirtual } from "../../tools/virtual/cluster.ts";
import { BODIES, CARRIER, Fleet } from "./fleet.ts";

const COPY = `${BODIES}/${createHash("sha256").update("one\n").digest("hex")}`;

testVirtual(
  "a push from a clock that is a week behind fails",
  async (cluster) => {
    const fleet = await Fleet.start(cluster, "a", "b");
    await fleet.push("one\n");
    fleet.first.machine.clockErrorMs = -7 * 86_400_000;
    const { code, stdout } = await fleet.push("two\n", "-wait=false");
    assert.equal(code, 1);
    assert.match(stdout, /Nothing was pushed: the clock of the agent says/);
    assert.equal(fleet.loads("b"), "one\n");
  },
);

for (const flags of [[], ["-batch=1"]]) {
  testVirtual(
    `while all clocks are behind, a push ${flags} needs -trust-clock, and changes nothing without it`,
    async (cluster) => {
      const fleet = await Fleet.start(cluster, "a", "b");
      await fleet.push("one\n");
      for (const { machine } of cluster.members) {
        machine.clockErrorMs = -7 * 86_400_000;
      }
      const { code, stdout } = await fleet.push("two\n", ...flags);
      assert.deepEqual([code, fleet.loads("b")], [1, "one\n"]);
      assert.match(stdout, /but 'app' was last pushed at .* -trust-clock/);
      assert.equal((await fleet.config("show", "app")).stdout, "one\n");
      const trusted = await fleet.push("two\n", "-trust-clock", ...flags);
      assert.equal(trusted.code, 0, trusted.stdout);
      assert.equal((await fleet.push("three\n", ...flags)).code, 0);
      assert.equal(fleet.fileOf("b"), "three\n");
    },
  );
}

testVirtual("a first push needs a clock that has been set", async (cluster) => {
  const fleet = await Fleet.start(cluster, "a");
  fleet.first.machine.clockErrorMs = -30 * 365 * 86_400_000;
  assert.match(
    (await fleet.push("one\n")).stdout,
    /says 2000-.* Set the clock/,
  );
  assert.equal((await fleet.push("one\n", "-trust-clock")).code, 0);
});

testVirtual(
  "a member whose clock is behind does not go back to the version of a stale one",
  async (cluster) => {
    const fleet = await Fleet.start(cluster, "a", "b");
    const [a, b] = [cluster.at("a"), cluster.at("b")];
    await fleet.push("one\n");
    await b.stop("SIGINT");
    a.machine.clockErrorMs = b.machine.clockErrorMs = 7 * 86_400_000;
    await fleet.push("two\n");
    a.machine.clockErrorMs = b.machine.clockErrorMs = 0;
    await b.restart();
    await cluster.pause(120_000);
    assert.equal(fleet.fileOf("a"), "two\n");
  },
);

testVirtual("a member fetches a truncated copy again", async (cluster) => {
  const fleet = await Fleet.start(cluster, "a");
  const [b] = await cluster.start(["b"], CARRIER);
  await fleet.push("one\n");
  b.disk.writeText(COPY, "");
  await b.restart();
  await cluster.until("b has it", () => b.disk.readText(COPY) === "one\n");
});

testVirtual("a repeated push repairs the sender's copy", async (cluster) => {
  const fleet = await Fleet.start(cluster, "a");
  await fleet.push("one\n");
  fleet.first.disk.writeText(COPY, "\0\0\0\0");
  assert.equal((await fleet.push("one\n")).code, 0);
  assert.equal(fleet.first.disk.readText(COPY), "one\n");
});

testVirtual("a push fails if its sender cannot save it", async (cluster) => {
  const fleet = await Fleet.start(cluster, "a", "b");
  // The disk has no room for the table, but an empty file needs none.
  fleet.first.disk.fullDirectory = BODIES;
  const { code, stdout } = await fleet.push(
    "",
    "-allow-empty",
    "-wait=false",
    "-format=json",
  );
  const { error, sent } = JSON.parse(stdout);
  assert.deepEqual([code, sent], [1, true]);
  assert.match(error, /It was sent, but this agent cannot save it: no space/);
  fleet.first.disk.fullDirectory = undefined;
  assert.equal((await fleet.push("", "-allow-empty", "-wait=false")).code, 0);
});

testVirtual(
  "a staged push that its sender cannot save is not called reverted",
  async (cluster) => {
    const fleet = await Fleet.start(cluster, "a", "b");
    await fleet.push("one\n");
    fleet.first.disk.fullDirectory = BODIES;
    const { code, stdout } = await fleet.push(
      "",
      "-allow-empty",
      "-canary=b",
      "-settle=0s",
    );
    assert.equal(code, 1);
    assert.match(stdout, /cannot save it: no space.* 'serf config status app'/);
    assert.doesNotMatch(stdout, /Reverting/);
    assert.equal(fleet.fileOf("b"), "");
  },
);
