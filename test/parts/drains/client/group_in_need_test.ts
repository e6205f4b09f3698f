import assert from "node:assert/strict";
import { Balancers } from "../../../../lib/parts/drains/client/balancers.ts";
import { groupThatNeeds } from "../../../../lib/parts/drains/client/group_in_need.ts";
import type {
  Needed,
  Progress,
} from "../../../../lib/parts/drains/questions.ts";
import { viewMember } from "../../../tools/fake_agent.ts";

const WEB = { role: "web", port: "80" };

/**
 * A load balancer that has these servers down.
 *
 * @param afterDrain what changes in its answer once w1 counts as drained
 */
async function balancersWith(
  down: string[],
  afterDrain: Partial<Needed & Progress> = {},
): Promise<Balancers> {
  const answer = {
    hasLists: true,
    balancers: 1,
    plugins: "ready",
    down,
  } as const;
  const balancers = new Balancers(
    {
      members: () => Promise.resolve([{ name: "lb", status: "alive" }]),
      recentlyLeft: (names) => Promise.resolve(names),
      ask: (request) =>
        Promise.resolve({
          acks: new Set(["lb"]),
          answers: new Map([["lb", {
            ...answer,
            ...("asks" in request && afterDrain),
          }]]),
        }),
    },
    { isAwaited: () => true },
  );
  await balancers.refreshDown(["lb"]);
  return balancers;
}

/** The group that needs w1, according to that load balancer. */
async function groupOfW1(
  ...answers: Parameters<typeof balancersWith>
): Promise<string | undefined> {
  const balancers = await balancersWith(...answers);
  const members = [viewMember("w1", WEB), viewMember("w2", WEB)];
  return await groupThatNeeds("w1", members, balancers);
}

Deno.test("a server that a load balancer has down cannot take over from a drained one", async () => {
  assert.equal(await groupOfW1([]), undefined);
  assert.equal(await groupOfW1(["w2"]), " of role web");
  assert.equal(await groupOfW1(["w1"]), undefined);
});

Deno.test("a critical server is needed only if no other server of its role is alive", async () => {
  const sick = { ...WEB, check: "critical:web" };
  const groupBeside = (status: "alive" | "failed") =>
    groupThatNeeds("w1", [
      viewMember("w1", sick),
      viewMember("w2", sick, { status }),
    ]);
  assert.equal(await groupBeside("alive"), undefined);
  assert.equal(await groupBeside("failed"), " of role web");
});

Deno.test("a server that is down is needed by a list in which it works, or has recovered", async () => {
  const needed = { node: "w1", plugin: "write" };
  for (const down of [["w1"], []]) {
    assert.equal(
      await groupOfW1(["w1"], { needed, down }),
      " of plug-in write at lb",
    );
  }
});

Deno.test("a role needs its only live member, unless that was down from the start", async () => {
  const balancers = await balancersWith(["w1"]);
  const members = [
    viewMember("w1", WEB),
    viewMember("w2", { ...WEB, drain: "yes" }),
  ];
  assert.equal(await groupThatNeeds("w1", members, balancers), " of role web");
  assert.equal(await groupThatNeeds("w1", members, balancers, true), undefined);
});
