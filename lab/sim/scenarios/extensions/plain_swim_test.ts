/** The protocol works without any extension, with the hooks of `PLAIN_SWIM`. */

import assert from "node:assert/strict";
import type { SimNode } from "../../../../lib/sim/node.ts";
import { eventTimes } from "./event_scenarios.ts";
import { ExtensionScenario, type Variant } from "./scenario.ts";

const PLAIN: Variant = { seed: 1, without: ["all"] };

Deno.test("plain SWIM takes in a member, refutes a suspicion, and notices a crash", () => {
  const scenario = new ExtensionScenario(PLAIN, { nodes: 8, spare: 1 });
  const { cluster, members, spares } = scenario;
  const [observer, paused, crashed] = members as [SimNode, SimNode, SimNode];
  const stateOf = ({ name }: SimNode) =>
    observer.engine?.swim.member(name)?.state;

  cluster.start(spares[0] as SimNode, [observer]);
  const joinMs = scenario.timeUntil(() => scenario.agree(cluster.nodes));
  assert.ok(joinMs < 2_000, `${joinMs}`);

  cluster.pause(paused);
  scenario.timeUntil(() => stateOf(paused) !== "alive");
  assert.equal(stateOf(paused), "suspect");
  cluster.resume(paused);
  scenario.timeUntil(() => stateOf(paused) !== "suspect");
  assert.equal(stateOf(paused), "alive");

  cluster.crash(crashed);
  const crashMs = scenario.timeUntil(() => stateOf(crashed) === "dead");
  // Without crash evidence, it takes a failed probe and a whole suspicion.
  assert.ok(crashMs >= 5_000 && crashMs < 30_000, `${crashMs}`);
});

Deno.test("plain SWIM spreads events in its gossip rounds", () => {
  const times = eventTimes(PLAIN, { nodes: 30 }).sort((a, b) => a - b);
  const medianMs = times[times.length / 2] as number;
  assert.ok(medianMs > 100 && medianMs < 1_000, `${times}`);
  // The periodic push/pull brings an event that the rounds have missed.
  assert.ok(times.every((ms) => ms < 70_000), `${times}`);
});
