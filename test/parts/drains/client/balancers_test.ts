import assert from "node:assert/strict";
import type { BalancerQueries } from "../../../../lib/parts/drains/client/cluster.ts";
import { Balancers } from "../../../../lib/parts/drains/client/balancers.ts";
import { pollBalancers } from "../../../../lib/parts/drains/client/verdict.ts";
import { otherServerMs } from "../../../../lib/parts/drains/client/group_in_need.ts";
import type { Progress } from "../../../../lib/parts/drains/questions.ts";

function hasDown(server: string): Progress {
  return {
    hasLists: true,
    balancers: 1,
    plugins: "ready",
    down: [server],
    capability: 1,
  };
}

function listing(
  alive: () => readonly string[],
): Omit<BalancerQueries, "ask"> {
  return {
    members: () =>
      Promise.resolve(alive().map((name) => ({ name, status: "alive" }))),
    recentlyLeft: (names) => Promise.resolve(names),
  };
}

Deno.test("refreshDown() forgets what a load balancer had down once its agent is gone", async () => {
  const answers = new Map([["lb1", hasDown("w1")], ["lb2", hasDown("w2")]]);
  const balancers = new Balancers(
    {
      ...listing(() => [...answers.keys()]),
      ask: () => Promise.resolve({ acks: new Set(answers.keys()), answers }),
    },
    { isAwaited: () => true },
  );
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
  const balancers = new Balancers(
    {
      ...listing(() => ["lb"]),
      ask: () => Promise.resolve({ acks: new Set(["lb"]), answers }),
    },
    { isAwaited: () => true },
  );
  await balancers.refreshDown(["lb"]);
  answers.clear();
  const check = balancers.check(true);
  for (let i = 0; i < 10; i++) {
    assert.equal((await check(["w2"]))?.text, "lb does not answer");
  }
});

Deno.test("a load balancer that cannot follow ends the wait at once, even if another is late", async () => {
  const late = { hasLists: true, balancers: 1, plugins: "late" } as const;
  const answers = new Map<string, Progress>([
    ["lb1", { ...late, isStuck: true, text: "line 7 lists it" }],
    ["lb2", late],
  ]);
  const check = new Balancers(
    {
      ...listing(() => [...answers.keys()]),
      ask: () => Promise.resolve({ acks: new Set(answers.keys()), answers }),
    },
    { isAwaited: () => true },
  ).check(true);
  const wait = await pollBalancers(() => check(["w1"]), {
    now: () => 0,
    pause: () => assert.fail("It has waited"),
  });
  assert.deepEqual(
    [wait?.text, wait?.agents],
    ["lb1 can still send requests: line 7 lists it", ["lb1"]],
  );
});

for (
  const [riseMs, undoMs, partnerMs] of [
    [4_000, 60_000, 10_000],
    [150_000, 156_000, 156_000],
    [7_200_000, 600_000, 600_000],
  ] as const
) {
  Deno.test(`commands outwait a server that needs ${riseMs} ms to come up, up to a limit`, async () => {
    const checkTimes = { staleMs: 0, riseMs };
    const answers = new Map<string, Progress>([
      ["lb", { ...hasDown("w1"), plugins: "late", checkTimes }],
    ]);
    const balancers = new Balancers(
      {
        ...listing(() => ["lb"]),
        ask: () => Promise.resolve({ acks: new Set(["lb"]), answers }),
      },
      { isAwaited: () => true },
    );
    const check = balancers.check(false);
    let nowMs = 0;
    await pollBalancers(() => check(["w1"]), {
      now: () => nowMs,
      pause: () => Promise.resolve(nowMs += 1_000),
    });
    await balancers.refreshDown();
    assert.deepEqual([nowMs, otherServerMs(balancers)], [undoMs, partnerMs]);

    answers.set("lb", hasDown("w1"));
    await balancers.refreshDown();
    assert.equal(otherServerMs(balancers), 10_000);
  });
}

Deno.test("an answer of another form confirms nothing", async () => {
  const answers = new Map([["lb", { ...hasDown("w1"), plugins: "asleep" }]]);
  const check = new Balancers(
    {
      ...listing(() => ["lb"]),
      ask: () => Promise.resolve({ acks: new Set(["lb"]), answers }),
    },
    { isAwaited: () => true },
  ).check(true);
  assert.deepEqual((await check(["w2"]))?.agents, ["lb"]);
});
