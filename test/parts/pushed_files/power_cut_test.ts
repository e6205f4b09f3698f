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
    assert.match(stdout, /No other member takes it. Is the clock/);
    assert.equal(fleet.loads("b"), "one\n");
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
  const { code, stdout } = await fleet.push("", "-wait=false", "-format=json");
  const { error, sent } = JSON.parse(stdout);
  assert.deepEqual([code, sent], [1, true]);
  assert.match(error, /It was sent, but this agent cannot save it: no space/);
  fleet.first.disk.fullDirectory = undefined;
  assert.equal((await fleet.push("", "-wait=false")).code, 0);
});

testVirtual(
  "a staged push that its sender cannot save is not called reverted",
  async (cluster) => {
    const fleet = await Fleet.start(cluster, "a", "b");
    await fleet.push("one\n");
    fleet.first.disk.fullDirectory = BODIES;
    const { code, stdout } = await fleet.push("", "-canary=b", "-settle=0s");
    assert.equal(code, 1);
    assert.match(stdout, /cannot save it: no space.* 'serf config status app'/);
    assert.doesNotMatch(stdout, /Reverting/);
    assert.equal(fleet.fileOf("b"), "");
  },
);
