/** Decides what an agent's answer means for a drain or its end, and how long to wait. */

import { formatDuration } from "../../../kit/duration.ts";
import { OperationError } from "../../../operations/error.ts";
import {
  type PollingClock,
  pollUntilClear,
} from "../../../operations/polling.ts";
import type { Progress } from "../questions.ts";

/** The longest wait until all load balancers have seen a drain, or its end, ms. Rare checks prolong it. */
export const BALANCERS_MS = 60_000;
/** The time for a last check, and for its result to reach the command, ms. */
const RESULT_MS = 6_000;
/** The longest wait for rare checks, ms. */
const RISE_MS_MAX = 600_000;

/** Why a drain, or its end, is not confirmed. */
export interface BalancerWait {
  /** With `fail`, waiting would not help. */
  readonly is: "wait" | "fail";
  /** A clause, such as "lb does not answer". */
  readonly text: string;
  /** The agents that it is about, if `-ignore-balancer` would go on without them. */
  readonly agents?: readonly string[];
  /** Whether those agents are down. */
  readonly areAbsent?: boolean;
  /** How long it is worth waiting for, ms. The default is `BALANCERS_MS`. */
  readonly limitMs?: number;
}

/** A load balancer has not confirmed a drain, or its end. */
export class BalancerError extends OperationError {
  constructor(message: string, readonly wait: BalancerWait) {
    super(message);
  }
}

/**
 * Judges an agent's answer. The first row that applies decides. `silence.ts` judges the lack of one.
 *
 * | The agent                                          | Verdict |
 * | -------------------------------------------------- | ------- |
 * | has lost a plug-in that was late                   | fail    |
 * | has no plug-ins, or all have followed              | pass    |
 * | has a load balancer that needs a person to follow  | fail    |
 * | is late                                            | wait    |
 *
 * @param owed how many of its plug-ins enforced drains when it was last late
 */
export function verdictOf(
  agent: string,
  answer: Progress,
  isDraining: boolean,
  owed = 0,
): BalancerWait | { readonly is: "pass" } {
  const agents = [agent];
  const { plugins, isStuck, text, balancers, checkTimes } = answer;
  if (balancers < owed) {
    return {
      is: "fail",
      text: `a plug-in of ${agent} was removed before it had applied the ` +
        "drain. Take the member out of that load balancer by hand, and try again",
    };
  }
  if (plugins !== "late") return { is: "pass" };
  if (isStuck) {
    return {
      is: "fail",
      text: `${agent} can still send requests: ${text}`,
      agents,
    };
  }
  const change = isDraining ? "drain" : "end of the drain";
  return {
    is: "wait",
    text: `${agent} has not applied the ${change} to its load balancer` +
      (text === undefined ? "" : ` (${text})`),
    agents,
    limitMs: Math.max(BALANCERS_MS, untilUpMs(checkTimes)),
  };
}

/** How long it may take until a command hears that a working server has passed its checks. */
export function untilUpMs(times: Progress["checkTimes"]): number {
  return times ? Math.min(times.riseMs + RESULT_MS, RISE_MS_MAX) : 0;
}

/**
 * Polls until the load balancers are ready, or until the reason to wait has outlasted its limit.
 *
 * @returns that reason; `undefined` if they are ready
 */
export function pollBalancers(
  poll: () => Promise<BalancerWait | undefined>,
  clock?: PollingClock,
): Promise<BalancerWait | undefined> {
  return pollUntilClear(limitMsOf, poll, clock);
}

/** Says how long a command has waited in vain, such as " after 1m0s". */
export function waitedText(wait: BalancerWait): string {
  return wait.is === "fail" ? "" : ` after ${formatDuration(limitMsOf(wait))}`;
}

function limitMsOf({ is, limitMs = BALANCERS_MS }: BalancerWait): number {
  return is === "fail" ? 0 : limitMs;
}
