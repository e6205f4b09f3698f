/**
 * The order in which intents and notifications arrive, and when it matters.
 *
 * Gossip brings them to every member in a different order. For a live member, the
 * order does not matter: intents with different times commute with each other and
 * with the notification that the member is alive, and the newest one wins. Repetitions
 * change nothing.
 *
 * For a member that is gone, there can be no such rule: a leave intent turns
 * *failed* into *left* for good, while a join intent never brings a member back. So
 * take "left at 5, joined at 7". A node that hears the leave first lists the member
 * as left. A node that hears the join first ignores the older leave, and lists the
 * member as failed. What does hold is weaker: once the member is gone, it has left
 * everywhere if its newest intent is a leave, and has failed everywhere if there
 * never was a leave intent. The status Lamport times always agree, and this ends the
 * gossip. The next exchange of state ends the disagreement, because a member on a
 * left list has left after its status Lamport time.
 *
 * Time 0 is not tested: it is the time of a member without any intent, so a node
 * that knows the member ignores such an intent, and one that does not remembers it.
 * Clocks start at 1.
 */

import assert from "node:assert/strict";
import { fc } from "../../properties.ts";
import { mergeState, nodeOf, Parts, SELF } from "../../tools/serf/parts.ts";

type Step =
  | { readonly do: "joined" | "gone" }
  | { readonly do: "joins" | "leaves"; readonly ltime: bigint };

const NAME = "a";
const LTIME_MAX = 2n ** 64n - 2n;

/** Where a member stands, and what is known of the time. */
interface Outcome {
  readonly status: string | undefined;
  readonly statusLTime: bigint | undefined;
  readonly clock: bigint;
}

/** Lets things happen to one member, one every 100 ms, all within the time of a leave. */
function partsAfter(steps: readonly Step[]): Parts {
  const parts = new Parts();
  const { memberTable } = parts;
  memberTable.joined(nodeOf(SELF));
  for (const [i, step] of steps.entries()) {
    parts.nowMs = 100 * i;
    switch (step.do) {
      case "joined":
        memberTable.joined(nodeOf(NAME));
        break;
      case "gone":
        memberTable.gone(NAME);
        break;
      case "joins":
        memberTable.joinIntent(NAME, step.ltime);
        break;
      case "leaves": {
        const { ltime } = step;
        memberTable.leaveIntent({ node: NAME, ltime, prune: false });
        break;
      }
    }
  }
  return parts;
}

function play(steps: readonly Step[]): Outcome {
  const { memberTable, core } = partsAfter(steps);
  return {
    status: memberTable.member(NAME)?.status,
    statusLTime: memberTable.entry(NAME)?.statusLTime,
    clock: core.clock.time,
  };
}

type Intent = Extract<Step, { ltime: bigint }>;

const ltimes = fc.oneof(
  fc.bigInt({ min: 1n, max: 12n }),
  fc.bigInt({ min: 1n, max: LTIME_MAX }),
);
/** Intents with different times. */
const intentLists: fc.Arbitrary<Intent[]> = fc.uniqueArray(
  fc.record({
    do: fc.constantFrom("joins" as const, "leaves" as const),
    ltime: ltimes,
  }),
  { selector: ({ ltime }) => ltime, maxLength: 8 },
);

/** Steps in another order, some of them more than once. */
function shuffled<T>(steps: readonly T[]): fc.Arbitrary<T[]> {
  return fc.subarray([...steps]).chain((again) => {
    const all = [...steps, ...again];
    return fc.shuffledSubarray(all, { minLength: all.length });
  });
}

function newestOf(intents: readonly Intent[]): Intent | undefined {
  return intents.toSorted((a, b) => a.ltime < b.ltime ? 1 : -1)[0];
}

const RUNS = { numRuns: 1_000 };

/** Intents, an order of them, and two places in it, the first one first. */
const cases = intentLists.chain((intents) =>
  shuffled(intents).map((order) => ({
    intents,
    order,
  }))
).chain(({ intents, order }) =>
  fc.record({
    intents: fc.constant(intents),
    order: fc.constant(order),
    places: fc.tuple(fc.nat(order.length), fc.nat(order.length))
      .map(([a, b]) => a < b ? [a, b] as const : [b, a] as const),
  })
);

Deno.test("MemberTable: for a live member, the newest intent wins, in any order", async () => {
  await fc.assert(
    fc.property(cases, ({ intents, order, places: [place] }) => {
      const newest = newestOf(intents);
      const steps: Step[] = [...order];
      steps.splice(place, 0, { do: "joined" });
      assert.deepEqual(play(steps), {
        status: newest?.do === "leaves" ? "leaving" : "alive",
        statusLTime: newest?.ltime ?? 0n,
        clock: (newest?.ltime ?? 0n) + 1n,
      });
    }),
    RUNS,
  );
});

Deno.test("MemberTable: a member that is gone has left if its newest intent is a leave, and failed if there is none", async () => {
  await fc.assert(
    fc.property(cases, ({ intents, order, places: [up, gone] }) => {
      const newest = newestOf(intents);
      const steps: Step[] = [...order];
      steps.splice(gone, 0, { do: "gone" });
      steps.splice(up, 0, { do: "joined" });
      const { status, statusLTime, clock } = play(steps);
      assert.equal(statusLTime, newest?.ltime ?? 0n);
      assert.equal(clock, (newest?.ltime ?? 0n) + 1n);
      if (newest?.do === "leaves") assert.equal(status, "left");
      else if (intents.every((intent) => intent.do === "joins")) {
        assert.equal(status, "failed");
      } else assert.ok(status === "left" || status === "failed", status);
    }),
    RUNS,
  );
});

Deno.test("MemberTable: an exchange of state makes two members agree about one that is gone", async () => {
  const both = cases.chain((one) =>
    fc.tuple(fc.constant(one), shuffled(one.intents))
  );
  const seen = { agreed: 0, disagreed: 0 };
  await fc.assert(
    fc.property(both, ([{ order, places: [up, gone] }, otherOrder]) => {
      const steps: Step[] = [...order];
      steps.splice(gone, 0, { do: "gone" });
      steps.splice(up, 0, { do: "joined" });
      const one = partsAfter(steps);
      const other = partsAfter([
        { do: "joined" },
        { do: "gone" },
        ...otherOrder,
      ]);
      const statusOf = ({ memberTable }: Parts) =>
        memberTable.member(NAME)?.status;
      if (statusOf(one) === statusOf(other)) seen.agreed++;
      else seen.disagreed++;
      const hasLeft = [one, other].some((parts) => statusOf(parts) === "left");

      one.nowMs = other.nowMs = 100_000;
      const states = [
        one.pushPulls.localState(),
        other.pushPulls.localState(),
      ];
      mergeState(one, states[1] as Uint8Array, false);
      mergeState(other, states[0] as Uint8Array, false);
      for (const parts of [one, other]) {
        assert.equal(statusOf(parts), hasLeft ? "left" : "failed");
      }
    }),
    RUNS,
  );
  assert.ok(seen.disagreed > 20, JSON.stringify(seen));
});
