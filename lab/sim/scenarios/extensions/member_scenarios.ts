/** Scenarios in which members fail, only appear to fail, or come back. Each returns its samples. */

import type { SimNode } from "../../../../lib/sim/node.ts";
import { SilenceRun } from "../silence.ts";
import {
  ExtensionScenario,
  type ExtensionScenarioOptions,
  optionsWithout,
  type Variant,
} from "./scenario.ts";

function hasFailedEverywhere(
  { members }: ExtensionScenario,
  victim: SimNode,
): boolean {
  return members.every(({ engine }) =>
    !engine || engine.swim.member(victim.name)?.state === "dead"
  );
}

/** From the crash of a process until all members call it failed, ms. */
export function crashTime(
  take: Variant,
  options: ExtensionScenarioOptions,
): number[] {
  const scenario = new ExtensionScenario(take, options);
  const victim = scenario.pick();
  scenario.cluster.crash(victim);
  return [scenario.timeUntil(() => hasFailedEverywhere(scenario, victim))];
}

/** From the silence of some machines until all of them are out of traffic everywhere, ms. */
export function silenceTime(
  take: Variant,
  nodes: number,
  silent = 1,
): number[] {
  const run = new SilenceRun({
    ...optionsWithout(take),
    nodes,
    isFormed: true,
  });
  return [run.silence(run.pick(silent)).outMs];
}

/**
 * Counts how often one of our members calls another member failed.
 *
 * @param excused a member that is out of reach for so long that failures of it and at it are right
 */
function falseFailures(
  scenario: ExtensionScenario,
  play: () => void,
  excused?: SimNode,
): number[] {
  let count = 0;
  scenario.cluster.observers.push({
    onEvent(node, event) {
      if (
        event.type !== "member-failed" || node === excused ||
        !scenario.ours.includes(node)
      ) return;
      count +=
        event.members.filter(({ name }) => name !== excused?.name).length;
    },
  });
  play();
  return [count];
}

/** Members are cut off for 3 s, one after the other, twelve times. */
export function failuresInShortCuts(
  take: Variant,
  options: ExtensionScenarioOptions,
): number[] {
  const scenario = new ExtensionScenario(take, options);
  return falseFailures(scenario, () => {
    for (let cut = 0; cut < 12; cut++) {
      scenario.cutOff(scenario.pick(), 3_000);
      scenario.wait(3_000 + scenario.random.below(8_000));
    }
  });
}

/** Two minutes on the network of the options. */
export function failuresWithLoss(
  take: Variant,
  options: ExtensionScenarioOptions,
): number[] {
  const scenario = new ExtensionScenario(take, options);
  return falseFailures(scenario, () => scenario.wait(120_000));
}

/** The second member is cut off until it has declared others dead, and is then heard again. */
export function failuresAfterLongCut(
  take: Variant,
  options: ExtensionScenarioOptions,
): number[] {
  const scenario = new ExtensionScenario(take, options);
  const alone = scenario.members[1] as SimNode;
  return falseFailures(scenario, () => {
    scenario.cutOff(alone, 26_000 + scenario.random.below(8_000));
    scenario.wait(40_000);
  }, alone);
}

/**
 * From now on, these members share an overloaded machine. Each runs for a moment, and then waits
 * for up to `waitMs`. Now and then one has work that takes it 7 s.
 */
export function overload(
  { cluster, random }: ExtensionScenario,
  nodes: readonly SimNode[],
  waitMs = 800,
): void {
  const starve = (node: SimNode) => {
    cluster.pause(node);
    cluster.after(random.chance(0.005) ? 7_000 : random.below(waitMs), () => {
      cluster.resume(node);
      cluster.after(5, () => starve(node));
    });
  };
  for (const node of nodes) starve(node);
}

/** A minute in which all members are overloaded. */
export function failuresInOverload(
  take: Variant,
  options: ExtensionScenarioOptions,
): number[] {
  const scenario = new ExtensionScenario(take, options);
  return falseFailures(scenario, () => {
    overload(scenario, scenario.members);
    scenario.wait(60_000);
  });
}

/** A member leaves, restarts, and joins through a newcomer. Until all list it as alive, ms. */
export function returnThroughNewcomer(take: Variant): number[] {
  const scenario = new ExtensionScenario(take, { nodes: 8, spare: 1 });
  const { cluster, spares, members } = scenario;
  const node = scenario.pick();
  cluster.leave(node);
  scenario.timeUntil(() => !node.isUp);
  cluster.start(spares[0] as SimNode, [scenario.pick(node)]);
  scenario.wait(1_000);
  cluster.restart(node, spares);
  return [scenario.timeUntil(() => scenario.agree([...members, ...spares]))];
}

/** A member restarts at once, without a seed or a snapshot. Until it knows all members again, ms. */
export function restartWithoutSeeds(take: Variant): number[] {
  const scenario = new ExtensionScenario(take, { nodes: 8 });
  const node = scenario.pick();
  scenario.cluster.crash(node);
  scenario.cluster.restart(node, []);
  return [scenario.timeUntil(() => scenario.agree(scenario.members))];
}

/** One member of a cluster of three joins a cluster of forty. Until all know all, ms. */
export function groupsMeet(take: Variant): number[] {
  const scenario = new ExtensionScenario(take, { nodes: 40, spare: 3 });
  const { cluster, members, spares } = scenario;
  const [first] = spares as [SimNode];
  for (const node of spares) cluster.start(node, node === first ? [] : [first]);
  scenario.wait(5_000);
  const targets = [{ address: scenario.pick().address }];
  cluster.call(
    first,
    (engine, nowMs) => engine.join(targets, { ignoreOld: true }, nowMs),
  );
  return [scenario.timeUntil(() => scenario.agree([...spares, ...members]))];
}

/** A member has just failed, and starts at another address. Until all list it there, ms. */
export function restartElsewhere(take: Variant): number[] {
  const scenario = new ExtensionScenario(take, {
    nodes: 8,
    settings: { enableNameConflictResolution: false },
  });
  const node = scenario.pick();
  scenario.cluster.crash(node);
  scenario.timeUntil(() => hasFailedEverywhere(scenario, node));
  scenario.cluster.relocate(node);
  return [scenario.timeUntil(() => scenario.agree(scenario.members))];
}

/** A member is cut off while another joins: from the end of the cut until it knows that one, ms. */
export function arrivalMissed(take: Variant): number[] {
  const scenario = new ExtensionScenario(take, { nodes: 100, spare: 1 });
  const [newcomer] = scenario.spares as [SimNode];
  const alone = scenario.pick();
  const join = () => scenario.cluster.start(newcomer, [scenario.pick(alone)]);
  scenario.cutOff(alone, 2_000, join);
  const isKnown = () => alone.engine?.swim.member(newcomer.name) !== undefined;
  return [scenario.timeUntil(isKnown)];
}
