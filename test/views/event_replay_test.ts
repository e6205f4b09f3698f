/** A view that is the first one of its agent shows what older ones of others show. */

import assert from "node:assert/strict";
import type { MemberEventType } from "../../lib/serf/event.ts";
import { type MemberChange, ViewEngine } from "../../lib/views/engine.ts";
import { viewMember } from "../../lib/views/member.ts";
import { type PastEvent, replayEvents } from "../../lib/views/event_replay.ts";
import { compileSelection } from "../../lib/selection/selection.ts";
import {
  type FakeCluster,
  formed,
  RULES,
  shown,
} from "../tools/views/cluster.ts";

const WEB = { role: "web" };
const CRITICAL = { ...WEB, check: "critical:http" };

/** A cluster whose events are remembered. */
function observed(): {
  cluster: FakeCluster;
  set(...change: Parameters<FakeCluster["set"]>): void;
  /** The list of an agent that had no view until now. */
  young(restored?: readonly string[]): string;
} {
  const cluster = formed("x1 x2 x3 x4 x5 x6 x7 x8 x9");
  cluster.set("alive", "a b c d", WEB);
  cluster.advance(60_000);
  const events: PastEvent[] = [];
  return {
    cluster,
    set(status, names, tags) {
      cluster.set(status, names, tags);
      const type: MemberEventType = status === "failed"
        ? "member-failed"
        : "member-update";
      const members = cluster.members
        .filter(({ name }) => names.split(" ").includes(name));
      events.push({ type, atMs: cluster.nowMs, members });
    },
    young(restored = []) {
      const { nowMs, members } = cluster;
      const wallMs = (ms: number) => ms;
      const engine = new ViewEngine({ rules: RULES, startedMs: 0, wallMs });
      const present = members.map((each): MemberChange => [
        each.name,
        {
          ...viewMember(each, 0),
          ...(restored.includes(each.name) && { isRestored: true }),
        },
      ]);
      replayEvents(engine, present, events);
      engine.handleMembers(present, nowMs);
      engine.handleTimeout(nowMs);
      return shown(engine.open(compileSelection({}, undefined), "e", nowMs));
    },
  };
}

Deno.test("a first view in the middle of an outage is held like the others", () => {
  const { cluster, set, young } = observed();
  const old = cluster.open();
  for (const name of ["a", "b", "c", "d"]) {
    set("alive", name, CRITICAL);
    cluster.advance(1_000);
  }
  assert.match(shown(old), /^a\* b\* c\* d\* .* \| shrink$/);
  assert.equal(young(), shown(old));
  set("alive", "d", WEB);
  cluster.advance(300);
  assert.equal(young(), shown(old));
  cluster.advance(600_000);
  assert.match(shown(old), /^a! b! c! d x1 /);
  assert.equal(young(), shown(old));
});

Deno.test("a first view keeps out who flapped before", () => {
  const { cluster, set, young } = observed();
  const old = cluster.open();
  for (let i = 0; i < 3; i++) {
    set("failed", "a");
    cluster.advance(1_000);
    set("alive", "a", WEB);
    cluster.advance(1_000);
  }
  assert.match(shown(old), /^a:failed b /);
  assert.equal(young(), shown(old));
});

Deno.test("members that left or were always well have no past", () => {
  const { cluster, set, young } = observed();
  set("alive", "a", { ...WEB, port: "80" });
  set("left", "b c d");
  cluster.advance(1_000);
  assert.match(young(), /^a b:left c:left d:left x1 /);
});

Deno.test("a first view does not take a server that was always healthy for one that has just recovered", () => {
  const { cluster, set, young } = observed();
  set("alive", "b c d", CRITICAL);
  cluster.advance(5_000);
  assert.match(young(), /^a b! c! d! x1 /);
});

Deno.test("a first view does not revive servers that failed before the agent started", () => {
  const { cluster, set, young } = observed();
  const dead = "a b c d x1 x2 x3 x4 x5";
  set("failed", dead);
  cluster.advance(1_000);
  assert.match(young(), /shrink$/);
  assert.match(young(dead.split(" ")), /^(\w+:failed ){9}x6 x7 x8 x9$/);
});
