import assert from "node:assert/strict";
import { Balancers } from "../../../lib/parts/rollout/balancers.ts";
import type { RolloutAnswer } from "../../../lib/parts/rollout/messages.ts";

function hasDown(server: string): RolloutAnswer {
  return { id: "", state: "unknown", plugins: "ready", down: [server] };
}

Deno.test("refreshDown() forgets what a load balancer had down once its agent is gone", async () => {
  const answers = new Map([["lb1", hasDown("w1")], ["lb2", hasDown("w2")]]);
  const balancers = new Balancers({
    alive: () => Promise.resolve([...answers.keys()]),
    ask: () => Promise.resolve({ acks: new Set(answers.keys()), answers }),
  }, () => true);
  await balancers.refreshDown(["lb1", "lb2"]);
  assert.deepEqual([...balancers.down], ["w1", "w2"]);

  answers.delete("lb1");
  await balancers.refreshDown();
  assert.deepEqual([...balancers.down], ["w2"]);

  answers.delete("lb2");
  await balancers.refreshDown();
  assert.deepEqual([...balancers.down], []);
});

Deno.test("an agent that has ever answered is not taken for HashiCorp's", async () => {
  const answers = new Map([["lb", hasDown("w1")]]);
  const balancers = new Balancers({
    alive: () => Promise.resolve(["lb", "theirs"]),
    ask: () => Promise.resolve({ acks: new Set(["lb", "theirs"]), answers }),
  }, () => true);
  await balancers.refreshDown(["lb"]);
  answers.clear();
  const check = balancers.check(true);
  for (let i = 0; i < 10; i++) {
    assert.equal(await check(["w2"]), "lb does not answer");
  }
});
