/** How a body spreads, in virtual time: no sockets, only the rules. */

import assert from "node:assert/strict";
import {
  backoffMs,
  chooseHolder,
  copiesMax,
  FIRST_REPLICAS,
  SendLimiter,
} from "../../../lib/parts/pushed_files/spread.ts";
import { Deadlines } from "../../../lib/kit/deadlines.ts";
import { Random } from "../../../lib/kit/random.ts";

interface Spread {
  /** When the last live member had it, ms after the event. */
  readonly allMs: number;
  /** Copies that the origin sent. */
  readonly fromOrigin: number;
  /** Most copies that any member sent. */
  readonly mostFromOne: number;
  readonly questions: number;
}

interface SpreadOptions {
  readonly members: number;
  /** Time that one copy takes while a member sends nothing else, ms. */
  readonly copyMs: number;
  /** When the origin dies, ms after the event. */
  readonly originDiesMs?: number;
  readonly seed: number;
}

/** Lets every member search with the real rules. A question takes 1 ms. */
function spread(
  { members, copyMs, originDiesMs = Infinity, seed }: SpreadOptions,
): Spread {
  const random = new Random(seed);
  const names = Array.from({ length: members }, (_, i) => `n${i}`);
  const holders = names.slice(0, 1 + FIRST_REPLICAS);
  const supplies = new Map(names.map((name) => [name, new SendLimiter()]));
  const sent = new Map(names.map((name) => [name, 0]));
  const have = new Set(holders);
  const times = new Deadlines<() => void>();
  let nowMs = 0;
  let questions = 0;
  const isDead = (name: string) => name === "n0" && nowMs >= originDiesMs;
  for (const _ of holders.slice(1)) supplies.get("n0")?.begin("x", members, 0);
  holders.slice(1).forEach(() => supplies.get("n0")?.end());
  sent.set("n0", FIRST_REPLICAS);
  const ask = (name: string, asked: number) => {
    questions++;
    const from = chooseHolder({
      holders,
      members: names.filter((each) => each !== name),
      avoided: new Set(),
      asked,
    }, random) as string;
    const again = () =>
      times.add(
        nowMs + 1 + backoffMs(asked + 1, random),
        () => ask(name, asked + 1),
      );
    const limiter = supplies.get(from) as SendLimiter;
    if (
      isDead(from) || !have.has(from) || !limiter.begin("x", members, nowMs)
    ) return void again();
    sent.set(from, (sent.get(from) ?? 0) + 1);
    times.add(nowMs + 1 + copyMs * limiter.sending, () => {
      limiter.end();
      if (isDead(from)) again();
      else have.add(name);
    });
  };
  for (const name of names.slice(holders.length)) {
    times.add(1 + random.below(20), () => ask(name, 0));
  }
  while (have.size < members) {
    nowMs = times.nextMs() ?? assert.fail("nobody searches any more");
    times.takeDue(nowMs)?.();
  }
  return {
    allMs: nowMs,
    fromOrigin: sent.get("n0") ?? 0,
    mostFromOne: Math.max(...sent.values()),
    questions,
  };
}

for (
  const [members, seeds, allMsMax] of [
    [3, 20, 500],
    [30, 20, 3_000],
    [1_000, 1, 8_000],
  ] as const
) {
  Deno.test(`a body reaches ${members} members, and no member sends many copies`, () => {
    for (let seed = 1; seed <= seeds; seed++) {
      const result = spread({ members, copyMs: 100, seed });
      // The budget of ten seconds, and what it has gained meanwhile.
      const copies = copiesMax(members) * (1 + result.allMs / 10_000);
      assert.ok(result.mostFromOne <= copies, `seed ${seed}`);
      assert.ok(result.allMs <= allMsMax, `seed ${seed}: ${result.allMs} ms`);
    }
  });
}

Deno.test("a body reaches all others after the death of its origin", () => {
  for (let seed = 1; seed <= 20; seed++) {
    const result = spread({
      members: 30,
      copyMs: 500,
      originDiesMs: 100,
      seed,
    });
    assert.ok(result.allMs <= 15_000, `seed ${seed}: ${result.allMs} ms`);
  }
});

Deno.test("an invited member asks the holder, unless that has sent wrong data", () => {
  const random = new Random(1);
  const search = { holders: ["a"], members: ["a", "b"], isInvited: true };
  for (let asked = 0; asked < 20; asked++) {
    const choose = (names: string) =>
      chooseHolder({ ...search, asked, avoided: new Set(names) }, random);
    assert.deepEqual(["", "a", "ab"].map(choose), ["a", "b", "a"]);
    // In a small cluster, the first request of any member goes to a holder.
    const first = { ...search, isInvited: false, avoided: new Set("") };
    assert.equal(chooseHolder({ ...first, asked: 0 }, random), "a");
  }
});

Deno.test("a member sends eight files at a time", () => {
  const limiter = new SendLimiter();
  const begun = [..."123456789"].filter((file) => limiter.begin(file, 3, 0));
  assert.equal(begun.length, 8);
});

Deno.test("a small wave of a staged push asks the holder again and again, and a large one spares it", () => {
  const members = Array.from({ length: 1_000 }, (_, i) => `n${i}`);
  const random = new Random(1);
  const search = { holders: ["n7"], members, avoided: new Set<string>() };
  const requestsToHolder = (requesters: number, asked: number) =>
    Array.from(
      { length: requesters },
      () => chooseHolder({ ...search, asked, requesters }, random),
    )
      .filter((name) => name === "n7").length;
  assert.deepEqual([0, 2, 4].map((asked) => requestsToHolder(1, asked)), [
    1,
    1,
    1,
  ]);
  assert.ok(requestsToHolder(1_000, 0) < 20);
});
