/**
 * `serf keys -rotate` against a simulated cluster that loses packets.
 *
 * Goal: the operator of the command line, stopped after every step and replaced by another
 * one at another node, gives all 60 nodes the new key and takes the old one away, without
 * calling a node failed. One node in a second test refuses the new key, so nobody may lose
 * the old one.
 *
 * @slow it simulates a key rotation among 60 nodes
 */

import assert from "node:assert/strict";
import type { KeyRotator } from "../../lib/parts/keys/client/keys.ts";
import type { RotationRecord } from "../../lib/serf/query/key_record.ts";
import type { RotationStep } from "../../lib/parts/keys/rotation.ts";
import { KeyScenario, OLD_KEY } from "./key_scenario.ts";

const NEW_KEY = new Uint8Array(16).fill(2);

/** Stops an operator, as a killed command would. */
class Killed extends Error {}

function begin(operator: KeyRotator): RotationRecord {
  const to = operator.learn(NEW_KEY.toBase64());
  const from = [operator.learn(OLD_KEY.toBase64())];
  const times = { startedMs: 0, keepOldMs: 86_400_000 };
  return { revision: 1, to, from, ...times, isDone: false };
}

Deno.test("60 nodes that lose 5 % of all packets change their key, though each step has another operator", async () => {
  const nodes = 60;
  const scenario = new KeyScenario(nodes, 0.05);
  const first = scenario.operatorAt(0);
  const record = begin(first);
  assert.ok(await first.publishRecord(record));
  const steps: RotationStep["kind"][] = [];
  let operator = first;
  for (
    const [i, last] of (["use", "settle", "remove", "done"] as const).entries()
  ) {
    try {
      await operator.run(record, ({ kind }) => {
        steps.push(kind);
        if (kind === last && kind !== "done") throw new Killed();
      });
    } catch (error) {
      if (!(error instanceof Killed)) throw error;
      operator = scenario.operatorAt((i + 1) * 14);
      const known = (await operator.survey()).record;
      assert.equal(known?.to, record.to, "others know of the change");
    }
  }
  assert.equal(
    steps.join(" "),
    "install use use settle settle remove settle remove done",
  );
  assert.deepEqual(scenario.keyrings(), { "2": nodes });
  assert.equal((await operator.survey()).record?.isDone, true);
  assert.equal(scenario.views.falseFailureCount, 0);
  assert.ok(scenario.cluster.faults.loss > 1_000);
});

Deno.test("the old key is not removed while one node lacks the new one", async () => {
  const scenario = new KeyScenario(6, 0);
  const keyring = scenario.cluster.node(3).keyring;
  assert.ok(keyring !== undefined);
  keyring.add = () => {
    throw new RangeError("no room for another key");
  };
  const operator = scenario.operatorAt(0);
  const { keys, stuck } = await operator.run(begin(operator), () => {});
  assert.equal(stuck?.step, "install");
  assert.deepEqual([...stuck?.why ?? []], [["n3", "no room for another key"]]);
  assert.equal(keys.keyrings.size, 6);
  assert.deepEqual(scenario.keyrings(), { "1,2": 5, "1": 1 });
});

Deno.test("no key is used that one node could not save, and the way back is open", async () => {
  const scenario = new KeyScenario(6, 0);
  const node = scenario.cluster.node(3);
  const { engine } = node;
  assert.ok(engine !== undefined);
  const saved = engine.keyringSaved.bind(engine);
  // There is room for the one key that the file has.
  const errorOf = () =>
    node.savedKeys?.length === 1 ? undefined : "no space left on device";
  engine.keyringSaved = (saveId, _, nowMs) => saved(saveId, errorOf(), nowMs);
  const operator = scenario.operatorAt(0);
  const record = begin(operator);
  const { stuck } = await operator.run(record, () => {});
  assert.equal(stuck?.step, "install");
  const why = "Failed to write keyring file: no space left on device";
  assert.deepEqual([...stuck?.why ?? []], [["n3", why]]);
  assert.deepEqual(scenario.keyrings(), { "1,2": 6 });

  const [to = ""] = record.from;
  const back = { ...record, revision: 2, to, from: [record.to] };
  const end = await scenario.operatorAt(1).run(back, () => {});
  assert.equal(end.stuck, undefined);
  assert.deepEqual(scenario.keyrings(), { "1": 6 });
});
