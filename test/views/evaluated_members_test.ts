/**
 * Reused decisions equal those of a full evaluation.
 *
 * Method: random histories under random settings. After each step, the traffic policy evaluates all
 * members, with no sample and nothing reused.
 */

import assert from "node:assert/strict";
import { fc } from "../properties.ts";
import { EvaluatedMembers } from "../../lib/views/evaluated_members.ts";
import type { MemberStates } from "../../lib/views/member_states.ts";
import { byName } from "../../lib/views/published.ts";
import {
  policyInputOf,
  shownMember,
  withTrafficFlag,
} from "../../lib/views/shown.ts";
import {
  isRetained,
  servicePortAt,
  trafficByRole,
  type TrafficDecision,
  trafficOf,
} from "../../lib/views/traffic.ts";
import { FakeCluster } from "../tools/views/cluster.ts";

const NAMES = [..."abcdefghijkl"];

function rarely(value: string): fc.Arbitrary<string> {
  return fc.constantFrom("", "", "", "", "", value);
}

const settings = fc.record({
  viewShrinkPercent: fc.constantFrom(0, 10, 34, 50, 50, 80, 100, 150, 1_000),
  viewShrinkWindowMs: fc.constantFrom(0, 30_000),
  viewAlonePercent: fc.constantFrom(50, 100),
  viewHoldMs: fc.constantFrom(0, 20_000, 600_000),
  viewFlapFailures: fc.constantFrom(0, 1, 2, 3),
  viewPortProbes: fc.boolean(),
});
const service = {
  role: fc.constantFrom("web", "web", "db", ""),
  port: fc.constantFrom("80", "80", ""),
};
const tags = fc.record({
  ...service,
  backup: rarely("yes"),
  drain: rarely("yes"),
  weight: rarely("0"),
  check: rarely("critical:http"),
});
const steps = fc.array(
  fc.record({
    status: fc.constantFrom(
      ...["alive", "alive", "alive", "failed", "failed"] as const,
      ...["left", "forgotten"] as const,
    ),
    names: fc.subarray(NAMES, { minLength: 1, maxLength: 5 }),
    tags: fc.option(tags, { nil: undefined, freq: 2 }),
    reload: fc.option(settings, { freq: 2 }),
    reply: fc.constantFrom("accepted", "accepted", "refused"),
    waitMs: fc.constantFrom(0, 250, 5_000, 61_000, 400_000),
  }),
  { maxLength: 30, size: "max" },
);

/** Passes on only what has changed, as a list does. */
function follow(evaluated: EvaluatedMembers, states: MemberStates): void {
  for (const name of NAMES) {
    const known = evaluated.get(name);
    const entry = states.entries.get(name);
    const view = states.member(name);
    if (view === undefined) evaluated.delete(name);
    else if (entry ? entry !== known : view !== known?.view) {
      evaluated.set(entry ?? { view });
    }
  }
}

/** @returns whether the view retains a server */
function assertFull(evaluated: EvaluatedMembers, nowMs: number): boolean {
  const { all, retainedByView } = evaluated.evaluate(nowMs);
  const entries = evaluated.entries.sort((a, b) => byName(a.view, b.view));
  const members = entries.map((entry) => policyInputOf(entry, nowMs));
  const decisions = trafficByRole(members);
  assert.deepEqual(
    all,
    entries.map((entry, i) => {
      const traffic = decisions[i] as TrafficDecision;
      return {
        entry,
        traffic,
        current: withTrafficFlag(entry.ignoredFailure ?? entry.view, traffic),
        shown: shownMember(entry, traffic, nowMs),
      };
    }),
  );
  const retained = trafficOf(members, servicePortAt("")).filter(isRetained);
  assert.deepEqual([...retainedByView.values()], retained);
  return retained.length > 0;
}

function assertCounts(states: MemberStates): void {
  for (const status of ["alive", "failed", "left"] as const) {
    const entries = [...states.entries.values()]
      .filter(({ view, ignoredFailure = view }) =>
        ignoredFailure.status === status
      );
    assert.equal(states.count(status), entries.length);
  }
}

Deno.test("reused decisions equal a full evaluation after each step", async () => {
  const seen = { retentions: 0, flaps: 0 };
  await fc.assert(
    fc.property(settings, fc.record(service), steps, (rules, first, steps) => {
      const cluster = new FakeCluster(rules);
      const { engine, engine: { memberStates } } = cluster;
      const evaluated = new EvaluatedMembers();
      const compare = (): void => {
        follow(evaluated, memberStates);
        if (assertFull(evaluated, cluster.nowMs)) seen.retentions++;
        if (evaluated.entries.some(({ flaps }) => flaps)) seen.flaps++;
        assertCounts(memberStates);
      };
      cluster.set("alive", NAMES.join(" "), first);
      cluster.open();
      compare();
      for (const { status, names, tags, reload, reply, waitMs } of steps) {
        cluster.replies = () => ({ service: reply });
        cluster.set(status, names.join(" "), tags);
        compare();
        if (reload !== null && waitMs === 0) {
          Object.assign(memberStates.rules, reload);
          engine.rulesChanged(cluster.nowMs);
        }
        cluster.advance(waitMs);
        compare();
      }
    }),
    { numRuns: 300 },
  );
  assert.ok(seen.retentions > 100 && seen.flaps > 100, JSON.stringify(seen));
});

Deno.test("a failure among enough healthy servers changes no other decision", () => {
  for (const tags of [{ role: "web", port: "80" }, {}]) {
    const cluster = new FakeCluster();
    const evaluated = new EvaluatedMembers();
    const after = (status: "alive" | "failed", names: string) => {
      cluster.set(status, names, tags);
      follow(evaluated, cluster.engine.memberStates);
      return evaluated.evaluate(cluster.nowMs).all;
    };
    after("alive", NAMES.join(" "));
    const before = after("failed", "a b");
    const changed = after("failed", "c").filter((each) =>
      !before.includes(each)
    );
    assert.deepEqual(changed.map(({ entry }) => entry.view.name), ["c"]);
  }
});
