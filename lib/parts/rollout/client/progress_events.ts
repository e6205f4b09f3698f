/**
 * Publishes the progress of a rollout to all members, for their timelines. Only the command gets
 * the members' answers, but every member sees its requests `RENEW_LEASE` and `end`. So the results travel
 * in optional fields of these requests, which agents of earlier releases ignore.
 *
 * Every member logs these requests, and clients with only the `stream` scope can read them. So they
 * never contain the output of a handler, which may contain a password.
 *
 * A rollout does not depend on these fields, and a result that gets lost is not sent again.
 */

import { utf8Bytes } from "../../../kit/bytes.ts";
import { cutText } from "../../../kit/short_text.ts";
import type { RolloutMemberResult, RolloutOutcome } from "../messages.ts";
import { hasEnded, type MemberReport, namesIn, type Rollout } from "./state.ts";

/** The space for results in one request, bytes. With its other fields, it must fit into 1 KiB. */
const RESULTS_BYTES_MAX = 400;
/** The space for the reason of a failure in JSON, bytes. */
const TEXT_BYTES_MAX = 140;

export class ProgressEvents {
  /** The results that have not been sent, in groups that each fit into a request. */
  #groups: RolloutMemberResult[][] = [];

  /** Records the new state of a member, if it is final. */
  add(node: string, report: MemberReport): void {
    if (!hasEnded(report)) return;
    const { state, text, ms = 0 } = report;
    const result: RolloutMemberResult = { node, state, ms };
    const published = state === "ok" || !text
      ? result
      : { ...result, text: truncateReason(withoutOutput(text)) };
    const last = this.#groups.at(-1);
    if (
      last !== undefined && sizeOf([...last, published]) <= RESULTS_BYTES_MAX
    ) {
      last.push(published);
    } else this.#groups.push([published]);
  }

  /** Returns and clears the pending results, one group for each request. */
  drain(): RolloutMemberResult[][] {
    return this.#groups.splice(0);
  }
}

/** @param error why the command ends early or fails; absent after a success */
export function outcomeOf(
  rollout: Rollout | undefined,
  error: string | undefined,
): RolloutOutcome {
  const { members = new Map(), gone = 0 } = rollout ?? {};
  return {
    ok: namesIn(members, "ok").length,
    total: members.size + gone,
    ...(error !== undefined &&
      { error: truncateReason(error.replaceAll("\n", " ")) }),
  };
}

/**
 * Shortens the reason for a failure to its status, such as `exit status 1` or `its check web fails`.
 * The rest is what a program has printed. A plug-in puts the name of its program first.
 */
function withoutOutput(reason: string): string {
  const [first = "", second] = reason.split(": ");
  return first === "signal" || /^exit status \d+$/.test(second ?? "")
    ? `${first}: ${second}`
    : first;
}

function truncateReason(text: string): string {
  let kept = cutText(text, TEXT_BYTES_MAX);
  while (sizeOf(kept) > TEXT_BYTES_MAX) kept = cutText(kept, kept.length - 4);
  return kept === text ? text : `${kept}...`;
}

function sizeOf(value: unknown): number {
  return utf8Bytes(JSON.stringify(value)).length;
}
