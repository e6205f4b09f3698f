import assert from "node:assert/strict";
import { findRollout } from "../../../../lib/parts/rollout/client/stored_state.ts";
import type { RolloutAnswer } from "../../../../lib/parts/rollout/messages.ts";
import { FakeCluster } from "./fake_cluster.ts";

Deno.test("findRollout() takes the newest one, also if a clock was wrong", async () => {
  const plan = { id: "", name: "deploy", payload: new Uint8Array() };
  const answer = (id: string, begunMs: number) =>
    ({ id, state: "ok", plan, begunMs }) as unknown as RolloutAnswer;
  const answers = new Map([
    ["a", answer("old", 1_000)],
    ["b", answer("old", 9_999_999)],
    ["c", answer("old", 1_001)],
    ["d", answer("new", 2_000)],
    ["e", answer("new", 0)],
    ["f", answer("new", 2_001)],
  ]);
  const cluster = {
    ...new FakeCluster(1, 0, 0).connect(),
    alive: () => Promise.resolve([...answers.keys()]),
    ask: () => Promise.resolve({ acks: new Set<string>(), answers }),
  };
  assert.equal((await findRollout(cluster, "")).id, "new");
});
