/**
 * Plays random stories of events, sleeps, partitions and restarts, and then ends all faults. The
 * guarantees are those of "An event runs once" and "A suspended machine" in RELIABILITY.md.
 */

import assert from "node:assert/strict";
import { fc } from "../../properties.ts";
import { type Run, Sleepers, type Stop } from "./sleepers.ts";

const MEMBERS = [0, 1, 2, 3];
const STORIES = 80;
const MINUTE_MS = 60_000;
const HOUR_MS = 60 * MINUTE_MS;
const DAY_MS = 24 * HOUR_MS;
/** The time that the members get to catch up after the last fault, ms. */
const CATCH_UP_MS = 10 * MINUTE_MS;
/** The time after that in which an event could still run again, ms: two periodic push/pulls. */
const AFTERMATH_MS = MINUTE_MS;

type Step =
  | readonly [kind: "send" | "sleep" | "bringBack" | Stop, member: number]
  | readonly [kind: "sleepTogether", hours: number]
  | readonly [kind: "partition", sides: readonly number[]];

const MEMBER = fc.constantFrom(...MEMBERS);

const STEP: fc.Arbitrary<Step> = fc.oneof(
  { weight: 5, arbitrary: fc.tuple(fc.constant("send"), MEMBER) },
  { weight: 3, arbitrary: fc.tuple(fc.constant("sleep"), MEMBER) },
  { weight: 3, arbitrary: fc.tuple(fc.constant("bringBack"), MEMBER) },
  {
    weight: 2,
    arbitrary: fc.tuple(fc.constantFrom("crash", "leave", "restart"), MEMBER),
  },
  fc.tuple(fc.constant("sleepTogether"), fc.constantFrom(1, 9, 25)),
  fc.tuple(
    fc.constant("partition"),
    fc.array(fc.nat(1), { maxLength: MEMBERS.length }),
  ),
);

/** Steps, each with the time until the next, ms. */
const STORY = fc.array(
  fc.tuple(STEP, fc.constantFrom(0, 300, 4_000, 15_000, 45_000)),
  { maxLength: 24, size: "max" },
);

function perform(site: Sleepers, [kind, argument]: Step): void {
  switch (kind) {
    case "send":
    case "sleep":
    case "bringBack":
      return site[kind](argument);
    case "sleepTogether":
      return site.sleepTogether(argument * HOUR_MS);
    case "partition":
      return site.partition(argument);
    default:
      return site.stop(argument, kind);
  }
}

/**
 * Lists the events that a member lacks although its agent has never stopped. An event may be lost
 * if it is a day old, or if each agent that had it has stopped.
 */
function missedEvents({ cluster, events, nowMs }: Sleepers): string[] {
  const steady = MEMBERS.filter((member) => cluster.node(member).life === 1);
  return [...events].flatMap(([name, { sender, life, atMs, runs }]) => {
    const has = (member: number) => runs.some((run) => run.member === member);
    const isHeld = cluster.node(sender).life === life || steady.some(has);
    if (!isHeld || nowMs - atMs > DAY_MS) return [];
    return steady.filter((member) => !has(member)).map((member) =>
      `${name} at ${member}`
    );
  });
}

function hasDuplicates(values: readonly unknown[]): boolean {
  return new Set(values).size < values.length;
}

/** Checks that no member has run an event twice, or after a day. */
function checkRuns(name: string, runs: readonly Run[]): void {
  const processes = runs.map(({ member, life }) => `${member} ${life}`);
  assert.ok(!hasDuplicates(processes), `${name} has run twice in one process`);
  // Such an event looks fresh, also to a member that has restarted.
  if (runs.some(({ wasOnItsWay }) => wasOnItsWay)) return;
  assert.ok(
    !hasDuplicates(runs.map(({ member }) => member)),
    `${name} has run twice`,
  );
  assert.ok(
    runs.every(({ ageMs }) => ageMs <= DAY_MS),
    `${name} has run after a day`,
  );
}

Deno.test("among sleeping machines, each event of the last day runs once", async () => {
  let lateRuns = 0;
  const property = fc.property(fc.nat(), STORY, (seed, story) => {
    const site = new Sleepers(MEMBERS.length, seed);
    for (const [step, pauseMs] of story) {
      perform(site, step);
      site.wait(pauseMs);
    }
    // A leave must end before its agent can start again.
    site.wait(10_000);
    site.partition([]);
    for (const member of MEMBERS) site.bringBack(member);
    site.wait(CATCH_UP_MS, () => missedEvents(site).length === 0);
    site.wait(AFTERMATH_MS);

    assert.deepEqual(missedEvents(site), []);
    for (const [name, { runs }] of site.events) {
      checkRuns(name, runs);
      lateRuns += runs.filter(({ ageMs }) => ageMs > HOUR_MS).length;
    }
  });
  await fc.assert(property, { numRuns: STORIES });
  assert.ok(lateRuns > 0, "no event has run after a long sleep");
});
