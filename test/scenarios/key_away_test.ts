/**
 * `serf keys -rotate` while members are away: in a restart, retired, or behind a network cut.
 *
 * Goal: every member that comes back gets in and ends with the same single key as the others,
 * and a member that is gone for good does not hold up the change.
 */

import assert from "node:assert/strict";
import {
  type KeyTask,
  planChange,
} from "../../lib/parts/keys/client/key_change.ts";
import type { RotationEnd } from "../../lib/parts/keys/client/keys.ts";
import { SerfEngine } from "../../lib/serf/engine.ts";
import { KeyScenario } from "./key_scenario.ts";

const DAY_MS = 86_400_000;
const RESUME: KeyTask = { kind: "resume", waits: undefined };

/** A change to the key that consists of this byte. */
function changeTo(byte: number): KeyTask {
  const key = new Uint8Array(16).fill(byte).toBase64();
  return { kind: "new", key, waits: { keepOldMs: DAY_MS } };
}

/** Stops an operator, as Ctrl-C would. */
class Interrupted extends Error {}

class AwayScenario extends KeyScenario {
  /** For which members the last command has kept the old key. */
  keptFor: readonly string[] = [];

  /** @param onKeep called when the command begins to wait for members */
  async rotate(
    index: number,
    task: KeyTask,
    onKeep: () => void = () => assert.fail(`it waits for ${this.keptFor}`),
  ): Promise<RotationEnd> {
    const operator = this.operatorAt(index);
    const planned = await planChange(operator, task, await operator.survey());
    const record = { ...planned, startedMs: 0 };
    assert.ok(await operator.publishRecord(record));
    return await operator.run(record, (step) => {
      if (step.kind !== "keep") return;
      this.keptFor = step.members;
      onKeep();
    });
  }

  /** Runs the command until it waits for members. */
  async interrupt(index: number, task: KeyTask): Promise<void> {
    await assert.rejects(
      this.rotate(index, task, () => {
        throw new Interrupted();
      }),
      Interrupted,
    );
  }

  pass(ms: number): void {
    this.cluster.runUntil(this.cluster.nowMs + ms);
  }

  stop(index: number): void {
    this.cluster.leave(this.cluster.node(index));
    this.pass(10_000);
  }

  start(index: number, via: number): void {
    const { cluster } = this;
    cluster.restart(cluster.node(index), [cluster.node(via)]);
  }

  becomeWhole(withinMs: number): void {
    const { cluster, views } = this;
    const isWhole = () => views.wrong === 0;
    assert.ok(cluster.runUntil(cluster.nowMs + withinMs, isWhole), "all meet");
  }
}

Deno.test("a member that has left comes back during the change, and gets the new key", async () => {
  const scenario = new AwayScenario(12, 0);
  scenario.stop(5);
  const end = await scenario.rotate(0, changeTo(2), () => scenario.start(5, 1));
  assert.deepEqual(scenario.keptFor, ["n05"]);
  assert.deepEqual([end.stuck, end.keys.unreached], [undefined, []]);
  assert.deepEqual(scenario.keyrings(), { "2": 12 });
  assert.equal(scenario.views.falseFailureCount, 0);
});

Deno.test("an agent that has started after members went away learns of them from the others", async () => {
  const scenario = new AwayScenario(5, 0);
  scenario.stop(3);
  scenario.cluster.crash(scenario.cluster.node(4));
  scenario.stop(1);
  scenario.pass(60_000);
  scenario.start(1, 0);
  scenario.pass(5_000);
  assert.equal(scenario.cluster.node(1).engine?.members().length, 3);
  await scenario.interrupt(1, changeTo(2));
  assert.deepEqual(scenario.keptFor, ["n4", "n3"]);
});

Deno.test("members that were all restarted remember from their snapshots who is away", async () => {
  let scenario: AwayScenario | undefined = undefined;
  const wallMs = () => scenario?.cluster.nowMs ?? 0;
  scenario = new AwayScenario(6, 0, {
    snapshots: { rejoinAfterLeave: true },
    makeEngine: (config, seeds) => new SerfEngine(config, { ...seeds, wallMs }),
  });
  const { cluster } = scenario;
  const forceOut = (target: number) =>
    cluster.perform({ kind: "forceLeave", node: 0, target, prune: false });
  // n2 is retired, n3 fails, n4 leaves, and n5 goes down together with the rest.
  scenario.stop(2);
  forceOut(2);
  scenario.pass(2_000);
  cluster.crash(cluster.node(3));
  scenario.stop(4);
  scenario.pass(60_000);
  for (const index of [0, 1, 5]) cluster.crash(cluster.node(index));
  scenario.start(0, 1);
  scenario.start(1, 0);
  scenario.pass(5_000);
  assert.deepEqual(
    cluster.node(0).engine?.members().map(({ name, status }) =>
      `${name} ${status}`
    ),
    ["n0 alive", "n1 alive", "n3 failed", "n4 left", "n5 failed"],
  );
  await scenario.interrupt(0, changeTo(2));
  assert.deepEqual(scenario.keptFor.toSorted(), ["n3", "n4", "n5"]);

  scenario.start(4, 0);
  scenario.pass(5_000);
  for (const index of [3, 5]) forceOut(index);
  scenario.pass(2_000);
  await scenario.rotate(1, RESUME);
  assert.deepEqual(scenario.keyrings(), { "2": 3, "1": 3 });
});

Deno.test("a member that is away during two changes gets the last key", async () => {
  const scenario = new AwayScenario(4, 0);
  scenario.stop(3);
  await scenario.interrupt(0, changeTo(2));
  await scenario.rotate(1, changeTo(3), () => scenario.start(3, 0));
  assert.deepEqual(scenario.keyrings(), { "3": 4 });
});

Deno.test("members that were forced to leave are named, and not waited for", async () => {
  const scenario = new AwayScenario(5, 0);
  scenario.stop(3);
  scenario.cluster.crash(scenario.cluster.node(4));
  scenario.pass(60_000);
  for (const target of [3, 4]) {
    scenario.cluster.perform({
      kind: "forceLeave",
      node: 1,
      target,
      prune: false,
    });
  }
  scenario.pass(2_000);
  const { keys } = await scenario.rotate(0, changeTo(2));
  assert.deepEqual(keys.unreached, ["n3", "n4"]);

  // The next life of such a member counts again.
  scenario.cluster.node(3).savedKeys = scenario.cluster.node(0).savedKeys;
  scenario.start(3, 0);
  scenario.pass(5_000);
  scenario.stop(3);
  await scenario.interrupt(0, changeTo(3));
  assert.deepEqual(scenario.keptFor, ["n3"]);
  await scenario.rotate(0, { kind: "resume", waits: { keepOldMs: 0 } });
  assert.deepEqual(scenario.keyrings(), { "3": 3, "2": 1, "1": 1 });
});

for (const [kind, key] of [["resume", /^[23]$/], ["abort", /^1$/]] as const) {
  Deno.test(`both sides of a cut change the key, meet again, and end with one key by -${kind}`, async () => {
    const scenario = new AwayScenario(9, 0);
    scenario.cluster.partition([0, 0, 0, 0, 0, 1, 1, 1, 1]);
    scenario.pass(90_000);
    await scenario.interrupt(0, changeTo(2));
    await scenario.interrupt(8, changeTo(3));
    assert.deepEqual(scenario.keyrings(), { "2,1": 5, "3,1": 4 });
    scenario.cluster.heal();
    scenario.becomeWhole(120_000);
    const failures = scenario.views.falseFailureCount;
    scenario.pass(120_000);
    assert.equal(
      scenario.views.falseFailureCount,
      failures,
      "they stay together",
    );

    const end = await scenario.rotate(4, { ...RESUME, kind });
    assert.equal(end.stuck, undefined);
    assert.match(Object.keys(scenario.keyrings()).join(" "), key);
  });
}

Deno.test("of two commands that wait on two sides of a cut, one gives way", async () => {
  const scenario = new AwayScenario(4, 0);
  scenario.cluster.partition([0, 0, 1, 1]);
  scenario.pass(90_000);
  await scenario.interrupt(0, changeTo(2));
  await scenario.interrupt(0, changeTo(4));
  const end = await scenario.rotate(
    3,
    changeTo(3),
    () => scenario.cluster.heal(),
  );
  assert.equal(end.replacedBy?.revision, 2);
  scenario.becomeWhole(120_000);
  await scenario.rotate(3, RESUME);
  assert.deepEqual(scenario.keyrings(), { "4": 4 });
});
