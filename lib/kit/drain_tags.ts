/** The tags of a drained member: `drain=yes`, and optionally `drain.reason=new disk`. */

import { utf8Bytes } from "./bytes.ts";
import { patternOf } from "./wording.ts";

export const DRAIN_REASON_TAG = "drain.reason";
/** Longest reason, bytes. All tags of a member share 512 bytes. */
export const DRAIN_REASON_BYTES_MAX = 100;

/** @throws {RangeError} unless the text is one short line */
export function checkDrainReason(reason: string): void {
  if (utf8Bytes(reason).length > DRAIN_REASON_BYTES_MAX) {
    throw new RangeError(
      `The reason for a drain may have at most ${DRAIN_REASON_BYTES_MAX} bytes`,
    );
  }
  if (/\p{Cc}/u.test(reason)) {
    throw new RangeError(
      "The reason for a drain must be one line without control characters",
    );
  }
}

/** The drain reason that a failed rollout leaves on a member. Other agents parse it. */
export function failedRolloutReason(name: string): string {
  return `rollout ${name} did not succeed`;
}

/** The name of the rollout in a `failedRolloutReason`; `undefined` for any other reason. */
export function failedRolloutIn(reason = ""): string | undefined {
  return new RegExp(`^${patternOf(failedRolloutReason, "(.+)")}$`, "s").exec(
    reason,
  )?.[1];
}

/** The drain reason of a member with `catch_up`, until it knows whether it has missed a rollout. */
export const COMPARING_REASON = "starting, compares releases";

const BEHIND = "behind on rollout ";

/** The drain reason of a member that has missed a rollout. */
export function behindReason(name: string): string {
  return BEHIND + name;
}

/** Whether a drain has one of the two reasons above. */
export function isCatchUpReason(reason = ""): boolean {
  return reason === COMPARING_REASON || reason.startsWith(BEHIND);
}
