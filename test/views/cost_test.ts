/**
 * A change costs in proportion to the lists that it touches, and the shortcuts that
 * achieve this change no result. The tests count judged members and publications.
 */

import assert from "node:assert/strict";
import { fc } from "../properties.ts";
import type { MemberStatus } from "../../lib/serf/member/member.ts";
import { type ViewMember, viewMember } from "../../lib/views/member.ts";
import { differenceOf, withForgotten } from "../../lib/views/published.ts";
import { sampleOf } from "../../lib/views/sample.ts";
import { type RoleCache, roleSummaries } from "../../lib/views/summary.ts";
import {
  isRetained,
  servicePortAt,
  trafficOf,
} from "../../lib/views/traffic.ts";
import {
  FakeCluster,
  formed,
  memberNamed,
  shown,
} from "../tools/views/cluster.ts";

const NOBODY: ReadonlySet<string> = new Set();

/** A cluster of 20 roles with 20 servers each, and one member without a role. */
class WatchedCluster extends FakeCluster {
  /** The members whose weight was read. The rule reads it of each member that it judges. */
  readonly judged = new Set<string>();

  constructor() {
    super();
    for (let i = 0; i < 400; i++) this.setServer(i, "alive");
    this.set("alive", "agent");
    this.advance(60_000);
  }

  setServer(i: number, status: MemberStatus): void {
    const name = `server${i}`;
    const tags = { role: `role${i % 20}`, port: "80" };
    const member = viewMember(memberNamed(name, status, tags), this.nowMs);
    Object.defineProperty(member.service, "weight", {
      get: () => {
        this.judged.add(name);
        return 1;
      },
    });
    this.engine.handleMembers([[name, member]], this.nowMs);
  }

  /** Checks that one role and a small sample were judged. */
  assertFewJudged(): void {
    const { size } = this.judged;
    assert.ok(size >= 20 && size < 30, `${size} members were judged`);
  }
}

Deno.test("a failure and its port probes judge the member and a few healthy servers", () => {
  const cluster = new WatchedCluster();
  const list = cluster.open();
  cluster.replies = () => ({ service: "refused" });
  cluster.judged.clear();
  cluster.setServer(7, "failed");
  cluster.advance(10_000);
  assert.match(shown(list), / server7:failed /);
  assert.ok(cluster.judged.has("server7"));
  assert.equal(cluster.judged.size, 5);
});

Deno.test("the timer reads no stopped member until one is overdue", () => {
  const cluster = formed("a b c d");
  cluster.open();
  cluster.set("failed", "a");
  const { engine } = cluster;
  const stop = engine.memberStates.member("a")?.outage ?? assert.fail();
  let reads = 0;
  Object.defineProperty(stop, "isExpired", {
    get: () => {
      reads++;
      return false;
    },
  });
  engine.handleTimeout(cluster.nowMs);
  assert.equal(reads, 0);
  cluster.advance(engine.memberStates.rules.viewHoldMs);
  assert.equal(engine.memberStates.member("a")?.outage, undefined);
});

Deno.test("only the role that has changed is summarized again", () => {
  const cluster = new WatchedCluster();
  const list = cluster.open();
  const cache: RoleCache = new Map();
  roleSummaries(list.published, NOBODY, NOBODY, cache);
  cluster.setServer(7, "failed");
  cluster.judged.clear();
  const [worst] = roleSummaries(list.published, NOBODY, NOBODY, cache);
  assert.deepEqual(worst?.details, ["server7 has failed"]);
  cluster.assertFewJudged();
  const down = new Set(["server8"]);
  const [, next] = roleSummaries(list.published, down, NOBODY, cache);
  assert.deepEqual(next?.details, ["server8 is DOWN at the balancer"]);
});

Deno.test("a probe of a forgotten member without traffic is published after a quiet moment", () => {
  const cluster = formed("a b c d");
  const list = cluster.open();
  cluster.set("failed", "a");
  cluster.set("forgotten", "a");
  const before = list.published;
  cluster.replies = () => ({ gossip: "none" });
  cluster.advance(100);
  assert.equal(cluster.engine.memberStates.member("a")?.outage?.port, "silent");
  assert.equal(list.published, before);
  cluster.advance(250);
  assert.equal(list.published.forgotten[0]?.outage?.port, "silent");
});

Deno.test("a slow exchange of state is one change, but waits no longer than other joins", () => {
  const cluster = formed("a");
  const list = cluster.open();
  const mergeSlice = (name: string) => {
    cluster.set("alive", name);
    cluster.nowMs += 1_000;
    cluster.engine.postpone(cluster.nowMs);
    cluster.advance(0);
  };
  for (const name of "bcde") mergeSlice(name);
  assert.equal(shown(list), "a");
  mergeSlice("f");
  assert.equal(shown(list), "a b c d e f");
  assert.equal(list.published.index, "e1-2");
});

const NAMES = [..."abcdefghijklmnop"];

const steps = fc.array(
  fc.record({
    status: fc.constantFrom<(MemberStatus | "forgotten")[]>(
      ...["alive", "alive", "alive", "failed", "left", "forgotten"] as const,
    ),
    names: fc.subarray(NAMES, { minLength: 1, maxLength: 6 }),
    tags: fc.record({
      role: fc.constantFrom("web", "db", ""),
      port: fc.constantFrom("80", "80", ""),
      backup: fc.constantFrom("", "", "", "yes"),
      weight: fc.constantFrom("1", "1", "1", "0"),
      check: fc.constantFrom("", "", "", "critical:http"),
    }),
    waitMs: fc.constantFrom(250, 31_000, 400_000),
  }),
  { maxLength: 25, size: "max" },
);

Deno.test("reused decisions and summaries equal those that are made afresh", async () => {
  const percents = fc.constantFrom(0, 20, 50, 100);
  await fc.assert(
    fc.property(steps, percents, (steps, viewShrinkPercent) => {
      const cluster = formed(NAMES.join(" "), { viewShrinkPercent });
      const list = cluster.open();
      const cache: RoleCache = new Map();
      for (const { status, names, tags, waitMs } of steps) {
        const before = list.published.members;
        cluster.set(status, names.join(" "), tags);
        cluster.advance(waitMs);
        const { published } = list;
        const fresh = cluster.open();
        assert.deepEqual(published.members, fresh.published.members);
        assert.deepEqual(published.current, fresh.published.current);
        cluster.engine.close(fresh, cluster.nowMs);
        assert.deepEqual(
          roleSummaries(published, NOBODY, NOBODY, cache),
          roleSummaries(published, NOBODY),
        );
        assertDifference(before, published.members);
        assertSample(withForgotten(published));
      }
    }),
    { numRuns: 100 },
  );
});

function assertDifference(
  before: readonly ViewMember[],
  after: readonly ViewMember[],
): void {
  assert.deepEqual(differenceOf(before, after), {
    removed: before.filter((each) => !after.includes(each)),
    added: after.filter((each) => !before.includes(each)),
  });
}

function assertSample(members: readonly ViewMember[]): void {
  const sample = sampleOf(members);
  for (const offerOf of [undefined, servicePortAt("")]) {
    const whole = trafficOf(members, offerOf);
    assert.ok(whole.filter(isRetained).every((t) => sample.includes(t.member)));
    assert.deepEqual(
      trafficOf(sample, offerOf),
      sample.map((each) => whole[members.indexOf(each)]),
    );
  }
}
