/** What an overloaded node holds back, and what it must not hold back. */

import assert from "node:assert/strict";
import type { SimNode } from "../../../../lib/sim/node.ts";
import { overload } from "./member_scenarios.ts";
import { ExtensionScenario, type Switch } from "./scenario.ts";

function scenarioOf(
  nodes: number,
  spare = 0,
): ExtensionScenario {
  return new ExtensionScenario({ seed: 1, without: [] }, { nodes, spare });
}

function isFailedAt(observers: readonly SimNode[], { name }: SimNode): boolean {
  return observers.every(({ engine }) =>
    engine?.swim.member(name)?.state === "dead"
  );
}

/** Gives these nodes one delay, as a long garbage collection does. */
function delayOnce(
  scenario: ExtensionScenario,
  nodes: readonly SimNode[],
): void {
  for (const node of nodes) scenario.cluster.jumpClock(node, 1_200);
  scenario.wait(50);
}

/** How long it takes until `observers` have declared a member failed that no longer runs, ms. */
function timeToFail(
  scenario: ExtensionScenario,
  victim: SimNode,
  observers: readonly SimNode[],
): number {
  scenario.cluster.pause(victim);
  return scenario.timeUntil(() => isFailedAt(observers, victim));
}

Deno.test("overloaded members declare a hung member failed after the longest suspicion at the latest", () => {
  for (const nodes of [2, 8]) {
    const scenario = scenarioOf(nodes);
    const [victim, ...others] = scenario.members as [SimNode, ...SimNode[]];
    overload(scenario, others);
    // The suspicion takes 24 s, and the probe before it up to 8 s.
    const tookMs = timeToFail(scenario, victim, others);
    assert.ok(tookMs < 35_000, `${tookMs} ms with ${nodes} members`);
  }
});

Deno.test("overloaded members give a crashed member no extra time", () => {
  const timeWithout = (without: readonly Switch[]) => {
    let sumMs = 0;
    for (let seed = 1; seed <= 10; seed++) {
      const scenario = new ExtensionScenario({ seed, without }, { nodes: 5 });
      const [victim, ...others] = scenario.members as [SimNode, ...SimNode[]];
      overload(scenario, others, 2_000);
      scenario.wait(20_000);
      scenario.cluster.crash(victim);
      sumMs += scenario.timeUntil(() => isFailedAt(others, victim));
    }
    return sumMs / 10;
  };
  const [withMs, withoutMs] = [timeWithout([]), timeWithout(["ownDelays"])];
  assert.ok(withMs < withoutMs + 2_000, `${withMs} and ${withoutMs} ms`);
});

Deno.test("overloaded members do not keep the others from declaring a member failed", () => {
  const scenario = scenarioOf(8);
  const [victim, ...others] = scenario.members as [SimNode, ...SimNode[]];
  overload(scenario, others.slice(0, 3));
  const tookMs = timeToFail(scenario, victim, others.slice(3));
  assert.ok(tookMs < 9_000, `${tookMs} ms`);
});

Deno.test("an earlier delay does not lengthen a suspicion", () => {
  const scenario = scenarioOf(3);
  const [victim, ...others] = scenario.members as [SimNode, ...SimNode[]];
  for (let i = 0; i < 20; i++) delayOnce(scenario, others);
  scenario.wait(20_000);
  const tookMs = timeToFail(scenario, victim, others);
  assert.ok(tookMs < 8_000, `${tookMs} ms`);
});

Deno.test("after a delay of all members, a crash is known within two seconds, and a tag at once", () => {
  const scenario = scenarioOf(15);
  const { cluster, members } = scenario;
  const [victim, tagged, ...others] = members as [
    SimNode,
    SimNode,
    ...SimNode[],
  ];
  delayOnce(scenario, members);
  cluster.call(
    tagged,
    (engine, nowMs) => engine.setTags(new Map([["role", "web"]]), nowMs),
  );
  const hasTag = ({ engine }: SimNode) =>
    engine?.members().some(({ tags }) => tags.get("role") === "web");
  assert.ok(scenario.timeUntil(() => others.every(hasTag)) <= 20);
  cluster.crash(victim);
  const tookMs = scenario.timeUntil(() => isFailedAt(others, victim));
  assert.ok(tookMs < 2_000, `${tookMs} ms`);
});

Deno.test("members leave a join to the rounds only for a few seconds after a delay", () => {
  const scenario = scenarioOf(60, 2);
  const { cluster, members, spares } = scenario;
  const joinMs = (node: SimNode) => {
    cluster.start(node, members.slice(0, 1));
    return scenario.timeUntil(() =>
      members.every(({ engine }) => engine?.swim.member(node.name))
    );
  };
  const [first, second] = spares as [SimNode, SimNode];
  delayOnce(scenario, members);
  const afterDelayMs = joinMs(first);
  assert.ok(afterDelayMs >= 100 && afterDelayMs < 1_000, `${afterDelayMs} ms`);
  scenario.wait(3_000);
  assert.ok(joinMs(second) <= 40);
});
