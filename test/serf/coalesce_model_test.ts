/**
 * Coalescing against a model, with its timing.
 *
 * Goal: the application gets every new member, and every user event that counts. Nothing is
 * invented, delivered twice, or delivered at another time than the windows say.
 * Method: the model keeps everything that ever happened with its time, and divides
 * it into windows afterwards. `coalesce_test.ts` has the histories of single members.
 */

import assert from "node:assert/strict";
import { fc } from "../properties.ts";
import { utf8Text } from "../../lib/kit/bytes.ts";
import { Deadlines } from "../../lib/kit/deadlines.ts";
import { EventPipeline } from "../../lib/serf/coalesce.ts";
import { serfConfig } from "../../lib/serf/config.ts";
import {
  isMemberEvent,
  type QueryEvent,
  type SerfEvent,
} from "../../lib/serf/event.ts";
import { memberOf } from "../../lib/serf/member/member.ts";
import { nodeOf } from "../tools/serf/parts.ts";

/** Something that happens. Its number tells it from all others. */
type Step =
  & { readonly atMs: number; readonly number: number }
  & (
    | { readonly kind: "member"; readonly name: string }
    | {
      readonly kind: "user";
      readonly name: string;
      readonly ltime: bigint;
      readonly coalesce: boolean;
    }
    | { readonly kind: "query"; readonly name: string }
  );

/** Something that was told, of one member at a time. */
interface Told {
  readonly atMs: number;
  readonly text: string;
}

interface Periods {
  readonly coalesceMs: number;
  readonly quiescentMs: number;
}

// --- What the code does -------------------------------------------------------

function eventOf(step: Step): SerfEvent {
  const payload = new TextEncoder().encode(`${step.number}`);
  switch (step.kind) {
    case "member": {
      const node = nodeOf(`${step.name} #${step.number}`);
      return { type: "member-join", members: [memberOf(node, "alive")] };
    }
    case "user": {
      const { name, ltime, coalesce } = step;
      return { type: "user", name, ltime, payload, coalesce };
    }
    case "query":
      return { type: "query", name: step.name, payload } as QueryEvent;
  }
}

/** What the application hears, one entry for each member. */
function run(steps: readonly Step[], periods: Periods): Told[] {
  const { coalesceMs, quiescentMs } = periods;
  const told: Told[] = [];
  let nowMs = 0;
  const deadlines = new Deadlines();
  const config = serfConfig({
    swim: {
      name: "self",
      advertiseAddr: Uint8Array.of(10, 0, 0, 1),
      advertisePort: 7946,
    },
    coalescePeriodMs: coalesceMs,
    quiescentPeriodMs: quiescentMs,
    userCoalescePeriodMs: coalesceMs,
    userQuiescentPeriodMs: quiescentMs,
  });
  const pipeline = new EventPipeline(config, deadlines, (event) => {
    const texts = isMemberEvent(event)
      ? event.members.map(({ name }) => `${event.type} ${name}`)
      : [`${event.type} ${event.name} #${utf8Text(event.payload)}`];
    for (const text of texts) told.push({ atMs: nowMs, text });
  });
  const wait = (untilMs: number) => {
    for (let atMs = 0; (atMs = deadlines.nextMs() ?? Infinity) <= untilMs;) {
      nowMs = atMs;
      deadlines.takeDue(atMs)?.(atMs);
    }
    nowMs = untilMs;
  };
  for (const step of steps) {
    wait(step.atMs);
    pipeline.deliver(eventOf(step), nowMs);
  }
  wait(Number.MAX_SAFE_INTEGER);
  return told;
}

// --- What the model does ------------------------------------------------------

/**
 * Cuts steps into windows, each with the instant of its end. A user event that is not held
 * is in none, but ends one that holds older events.
 */
function windowsOf<S extends Step>(
  steps: readonly S[],
  { coalesceMs, quiescentMs }: Periods,
): { endMs: number; steps: S[] }[] {
  const windows: { endMs: number; latestMs: number; steps: S[] }[] = [];
  for (const step of steps) {
    let window = windows.at(-1);
    if (step.kind === "user" && !step.coalesce) {
      const newest = new Map<string, bigint>();
      for (const held of window?.steps ?? []) {
        if (held.kind !== "user") continue;
        const { name, ltime } = held;
        if (ltime > (newest.get(name) ?? 0n)) newest.set(name, ltime);
      }
      const isOvertaking = [...newest.values()].some((ltime) =>
        ltime < step.ltime
      );
      if (isOvertaking && window !== undefined) {
        window.endMs = Math.min(window.endMs, step.atMs);
      }
      continue;
    }
    if (window === undefined || window.endMs <= step.atMs) {
      const latestMs = step.atMs + coalesceMs;
      window = { endMs: latestMs, latestMs, steps: [] };
      windows.push(window);
    }
    window.steps.push(step);
    window.endMs = Math.min(window.latestMs, step.atMs + quiescentMs);
  }
  return windows;
}

/** What the application is to hear, in no order within one instant. */
function expected(steps: readonly Step[], periods: Periods): Told[] {
  const told: Told[] = [];
  const tell = (atMs: number, what: string, step: Step & { name: string }) =>
    told.push({ atMs, text: `${what} ${step.name} #${step.number}` });

  const memberSteps = steps.filter((step) => step.kind === "member");
  for (const window of windowsOf(memberSteps, periods)) {
    for (const step of window.steps) tell(window.endMs, "member-join", step);
  }
  const userSteps = steps.filter((step) => step.kind === "user");
  for (const window of windowsOf(userSteps, periods)) {
    for (const step of window.steps) {
      const isNewest = window.steps.every((other) =>
        step.kind === "user" && other.kind === "user" &&
        (other.name !== step.name || other.ltime <= step.ltime)
      );
      if (isNewest) tell(window.endMs, "user", step);
    }
  }
  for (const step of steps) {
    if (step.kind === "query" || (step.kind === "user" && !step.coalesce)) {
      tell(step.atMs, step.kind, step);
    }
  }
  return told;
}

// --- Properties ---------------------------------------------------------------

const names = fc.constantFrom("a", "b", "c");
const things = fc.oneof(
  fc.record({ kind: fc.constant("member" as const), name: names }),
  fc.record({
    kind: fc.constant("user" as const),
    name: names,
    ltime: fc.bigInt({ min: 1n, max: 4n }),
    coalesce: fc.boolean(),
  }),
  fc.record({ kind: fc.constant("query" as const), name: names }),
);
/** Waits around the periods, so that ends of windows are met exactly. */
const waits = fc.constantFrom(0, 0, 1, 20, 40, 59, 60, 61, 100, 200, 300);
const stepLists: fc.Arbitrary<Step[]> = fc.array(fc.tuple(waits, things), {
  maxLength: 60,
}).map((entries) => {
  let atMs = 0;
  return entries.map(([waitMs, thing], number) => {
    atMs += waitMs;
    return { ...thing, atMs, number };
  });
});
const periodPairs = fc.record({
  coalesceMs: fc.constantFrom(60, 200, 300),
  quiescentMs: fc.constantFrom(20, 60, 100),
});
const RUNS = { numRuns: 500 };

function sorted(told: readonly Told[]): string[] {
  return told.map(({ atMs, text }) => `${String(atMs).padStart(8)} ${text}`)
    .sort();
}

Deno.test("EventPipeline delivers the same events as the model, at the same times", async () => {
  await fc.assert(
    fc.property(stepLists, periodPairs, (steps, periods) => {
      assert.deepEqual(
        sorted(run(steps, periods)),
        sorted(expected(steps, periods)),
      );
    }),
    RUNS,
  );
});

Deno.test("EventPipeline keeps the order within a name and a kind", async () => {
  await fc.assert(
    fc.property(stepLists, periodPairs, (steps, periods) => {
      const told = run(steps, periods);
      for (
        const isOfKind of [
          (step: Step) => step.kind === "user" && step.coalesce,
          (step: Step) => step.kind === "user" && !step.coalesce,
          (step: Step) => step.kind === "query",
          (step: Step) => step.kind === "member",
        ]
      ) {
        for (const name of ["a", "b", "c"]) {
          const ours = steps.filter((step) =>
            isOfKind(step) && step.name === name
          )
            .map(({ number }) => number);
          const heard = told.map(({ text }) => Number(text.split("#")[1]))
            .filter((number) => ours.includes(number));
          assert.deepEqual(heard, heard.toSorted((a, b) => a - b));
        }
      }
    }),
    RUNS,
  );
});

Deno.test("EventPipeline delivers no user event after a newer one that came later", async () => {
  await fc.assert(
    fc.property(stepLists, periodPairs, (steps, periods) => {
      const heard = run(steps, periods).map(({ text }) =>
        steps[Number(text.split("#")[1])] as Step
      ).filter((step) => step.kind === "user");
      for (const [i, step] of heard.entries()) {
        for (const earlier of heard.slice(0, i)) {
          const isOvertaken = earlier.ltime > step.ltime &&
            earlier.number > step.number;
          assert.ok(!isOvertaken, `${step.number} after ${earlier.number}`);
        }
      }
    }),
    RUNS,
  );
});
