/**
 * Finds the smallest plan of faults that still breaks a rule.
 *
 *     fewer nodes --> fewer faults --> without steps that no longer do anything
 *
 * Steps that end a fault stay while faults are removed, or a partition would last for ever and the
 * nodes could not agree. Those left over at the end are removed if the run stays the same without
 * them.
 *
 * Source of the search: delta debugging (Zeller and Hildebrandt 2002), without its
 * complements.
 */

import type { Action, Plan, Step } from "../../../lib/sim/actions.ts";
import type { SimulationReport } from "../../../lib/sim/runs/simulate.ts";

/** A part of a plan. */
export interface PlanPart {
  readonly nodes: number;
  /** Places of the steps in the whole plan. */
  readonly steps: readonly number[];
}

/** The steps of a part, without the nodes that it lacks. */
export function partOf(plan: Plan, { nodes, steps }: PlanPart): Plan {
  return steps.flatMap((place) => {
    const step = plan[place];
    return step === undefined ? [] : withNodes(step, nodes);
  });
}

/** A step for a smaller cluster; none if it is about a node that is not there. */
function withNodes({ atMs, action }: Step, nodes: number): Step[] {
  const named = "node" in action ? [action.node] : [];
  if (action.kind === "block") named.push(action.from, action.to);
  if (action.kind === "forceLeave") named.push(action.target);
  if (action.kind === "refuse" && action.link !== undefined) {
    named.push(action.link.from, action.link.to);
  }
  if (action.kind !== "partition") {
    return named.every((node) => node < nodes) ? [{ atMs, action }] : [];
  }
  const { bridge, ...cut } = action;
  const groups = cut.groups.slice(0, nodes);
  const hasBridge = bridge !== undefined && bridge.node < nodes;
  return [{ atMs, action: { ...cut, groups, ...(hasBridge && { bridge }) } }];
}

/** Whether a step starts a node, or ends a fault. */
function isKept(action: Action): boolean {
  switch (action.kind) {
    case "start":
    case "resume":
    case "accept":
    case "heal":
      return true;
    case "noise":
    case "firewall":
      return !action.isOn;
    case "slow":
      return action.byMs === 0;
    default:
      return false;
  }
}

/** Fewest nodes that are tried. */
const NODES_MIN = 3;

/**
 * Makes a plan smaller as long as it breaks the same rule.
 *
 * @param play simulates a part of the plan
 * @param tries how often `play` may be called
 * @returns `undefined` if the whole plan breaks no such rule
 */
export function shrink(
  plan: Plan,
  nodes: number,
  options: {
    readonly rule: string;
    readonly play: (part: PlanPart) => SimulationReport;
    readonly tries: number;
  },
): PlanPart | undefined {
  const { rule, play } = options;
  let { tries } = options;
  let hash = "";
  const fails = (part: PlanPart) => {
    if (tries-- <= 0) return false;
    const report = play(part);
    const isBroken = report.violations.some((each) => each.rule === rule);
    if (isBroken) hash = report.hash;
    return isBroken;
  };
  let part: PlanPart = { nodes, steps: [...plan.keys()] };
  if (!fails(part)) return undefined;

  for (let less = part.nodes >> 1; less > 0; less >>= 1) {
    while (part.nodes - less >= NODES_MIN) {
      const smaller = { ...part, nodes: part.nodes - less };
      if (!fails(smaller)) break;
      part = smaller;
    }
  }
  const isKeptAt = (place: number) => isKept((plan[place] as Step).action);
  const ends = part.steps.filter(isKeptAt);
  const withEnds = (steps: readonly number[]): PlanPart => ({
    nodes: part.nodes,
    steps: [...steps, ...ends].sort((a, b) => a - b),
  });
  const faults = fewest(
    part.steps.filter((place) => !isKeptAt(place)),
    (steps) => fails(withEnds(steps)),
  );
  const same = hash;
  return {
    nodes: part.nodes,
    steps: fewest(
      withEnds(faults).steps,
      (steps) =>
        tries-- > 0 && play({ nodes: part.nodes, steps }).hash === same,
    ),
  };
}

/** Leaves out items, many at once and then single ones, as long as the rest is good. */
export function fewest<T>(
  items: readonly T[],
  isGood: (some: readonly T[]) => boolean,
): readonly T[] {
  let rest = items;
  for (let size = items.length; size > 0; size >>= 1) {
    for (let from = 0; from < rest.length;) {
      const fewer = rest.filter((_, i) => i < from || i >= from + size);
      if (isGood(fewer)) rest = fewer;
      else from += size;
    }
  }
  return rest;
}
