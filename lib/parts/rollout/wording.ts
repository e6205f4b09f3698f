/**
 * The words in which a member's failure is reported. The command, also that of other releases, gets
 * only this text, and chooses its advice by it. So never change them (`lib/kit/wording.ts`).
 */

/** What a check has done; see `problemText` and `balancerFailureText`. */
export const FAILED_BEFORE_DRAIN = "failed before the drain";

export function lateFailureText(failure: string): string {
  return `was healthy at first, but ${failure}`;
}

export function balancerFailureText(
  agent: string,
  verb: string,
  failure: string,
): string {
  return `the check of the load balancer at ${agent} ${verb}: ${failure}`;
}

/** The end of a rollout that has run on all members. */
export function failedText(who: string | number): string {
  return `${who} failed`;
}

/** The end of a rollout that failures have stopped. */
export function stoppedText(who: string): string {
  return `Stopped, because ${failedText(who)}`;
}
