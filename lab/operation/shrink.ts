/**
 * Makes a plan that breaks a rule as short as it can within a number of replays.
 *
 *     without steps after the violation --> fewer steps --> no idle time --> fewer machines
 *
 * The result has broken the rule in its own replay, but may not be the shortest such plan. With real
 * processes, a replay takes minutes, and a fault that depends on a race does not show in each.
 */

import type { Plan, Step } from "./plan.ts";

/** The longest time without a step that a shorter plan keeps, seconds. */
const IDLE_S = 10;

/**
 * @param options.atMs when the whole plan broke the rule
 * @param options.breaks runs a plan, and tells whether it breaks the same rule
 * @param options.replays how often `breaks` may be called
 */
export async function shrink(
  plan: Plan,
  options: {
    readonly atMs: number;
    readonly breaks: (plan: Plan) => Promise<boolean>;
    readonly replays: number;
  },
): Promise<Plan> {
  let { replays } = options;
  let best: Plan = plan.filter(({ atS }) => atS * 1_000 <= options.atMs);
  const attempt = async (smaller: Plan): Promise<boolean> => {
    const quicker = withoutIdleTime(smaller);
    // A pause may be part of the cause, because a command takes time without saying `for`.
    const hasPauses = quicker.at(-1)?.atS !== smaller.at(-1)?.atS;
    for (const plan of hasPauses ? [quicker, smaller] : [smaller]) {
      if (plan.length === 0 || replays <= 0) return false;
      replays--;
      if (!await options.breaks(plan)) continue;
      best = plan;
      return true;
    }
    return false;
  };
  // The cause is mostly among the last steps, so the first ones are left out first.
  for (let size = Math.max(1, best.length >> 1); size > 0; size >>= 1) {
    for (let from = 0; from < best.length;) {
      if (!await attempt(best.toSpliced(from, size))) from += size;
    }
  }
  for (let i = 0; i < best.length; i++) {
    for (const name of (best[i] as Step).machines) {
      const step = best[i] as Step;
      if (step.machines.length === 1) break;
      const machines = step.machines.filter((other) => other !== name);
      await attempt(best.with(i, { ...step, machines }));
    }
  }
  return best;
}

/** Moves steps forward, so that the plan begins at once and has no long pause. */
function withoutIdleTime(plan: Plan): Plan {
  let savedS = 0;
  let busyUntilS = -IDLE_S;
  return plan.map((step) => {
    savedS += Math.max(0, step.atS - busyUntilS - IDLE_S);
    busyUntilS = Math.max(busyUntilS, step.atS + (step.forS ?? 0));
    return { ...step, atS: step.atS - savedS };
  });
}
