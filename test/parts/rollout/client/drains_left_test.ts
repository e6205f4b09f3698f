/** Which members the report of a stopped rollout calls drained, if their answers are lost. */

import assert from "node:assert/strict";
import type { RolloutCluster } from "../../../../lib/parts/rollout/client/cluster.ts";
import type { Rollout } from "../../../../lib/parts/rollout/client/state.ts";
import { RolloutTraffic } from "../../../../lib/parts/rollout/client/traffic.ts";
import type { ViewMember } from "../../../../lib/views/member.ts";

Deno.test("for a member that does not answer, the tag after the wait counts", async () => {
  const names = ["n1", "n2"];
  const tagged = new Set(names);
  const memberOf = (name: string): ViewMember =>
    ({
      name,
      status: "alive",
      service: { isDraining: tagged.has(name) },
    }) as ViewMember;
  const cluster: Pick<RolloutCluster, "members" | "ask"> = {
    members: () => Promise.resolve(names.map(memberOf)),
    ask: () => {
      tagged.delete("n1");
      return Promise.resolve({ acks: new Set(), answers: new Map() });
    },
  };
  const rollout = {
    plan: { name: "deploy" },
    members: new Map(names.map((name) => [name, { state: "failed" }])),
  } as unknown as Rollout;
  const traffic = new RolloutTraffic(
    cluster as RolloutCluster,
    rollout,
    false,
    assert.fail,
  );
  assert.deepEqual(await traffic.drainsLeft(), {
    drained: ["n2"],
    exposed: ["n1"],
  });
});
