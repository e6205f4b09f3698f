/** The command's view of a rollout, and the rules for when it has not succeeded. */

import { shortList } from "../../../kit/visible.ts";
import { OperationError } from "../../../operations/error.ts";
import type {
  RolloutAnswer,
  RolloutMemberState,
  RolloutPlan,
} from "../messages.ts";

export type MemberReport = Pick<
  RolloutAnswer,
  | "state"
  | "text"
  | "ms"
  | "isDrained"
  | "hasOutput"
  | "verified"
  | "silentCheck"
>;

export interface Rollout {
  readonly id: string;
  readonly plan: RolloutPlan;
  /** The state of each member that the rollout has selected, by name. */
  readonly members: ReadonlyMap<string, MemberReport>;
  /** How many of its original members are no longer alive. They count as failed. */
  readonly gone: number;
  /** When it began, ms since 1970. It is absent if this command has begun it. */
  readonly begunMs?: number | undefined;
}

/** No deployed member has shown that the release works. `-force` overrides it. */
export class UnverifiedError extends OperationError {}

/** The rollout was ended on purpose: with `-abort`, or a staged push by a plain one. */
export class AbortedError extends OperationError {}

/** Another rollout has run at a member. Unlike after an abort, the others may still have the lease. */
export class OvertakenError extends OperationError {}

/** A member has refused to begin, because another rollout has the lease there. */
export class BusyError extends OperationError {
  constructor(readonly node: string, refused: string) {
    // Every member records the running rollout, so the name of this member would mislead.
    super(`The cluster is ${refused}`);
  }
}

/** Converts a member's refusal of a request that needs the lease. */
export function refusalError(
  node: string,
  { refused = "", capability, code }: RolloutAnswer,
): OperationError {
  const text = `${node}: ${refused}`;
  // 0.3.0 sends only the text.
  if (!capability) code = /^this rollout was (\w+)/.exec(refused)?.[1];
  if (code === "aborted") return new AbortedError(text);
  if (code === "overtaken") return new OvertakenError(text);
  return new OperationError(text);
}

/** Formats statuses as `web3 (failed), web4 (left)`. */
export function statusList(statuses: ReadonlyMap<string, string>): string {
  return shortList(
    [...statuses].map(([name, status]) => `${name} (${status})`),
  );
}

/** Whether a member has reached a final state. */
export function hasEnded({ state }: MemberReport): boolean {
  return state === "ok" || state === "failed" || state === "unknown";
}

/** Returns the names of the members that are in one of these states. */
export function namesIn(
  members: Rollout["members"],
  ...states: readonly RolloutMemberState[]
): string[] {
  return [...members].filter(([, { state }]) => states.includes(state))
    .map(([node]) => node);
}

/** Counts the members that have failed, are in an unknown state, or are gone. */
export function failedCount({ members, gone }: Rollout): number {
  return namesIn(members, "failed", "unknown").length + gone;
}

/**
 * Returns who has failed, `the canary` or a number, if no further wave may begin. Otherwise it
 * returns `undefined`.
 */
export function stopReason(rollout: Rollout): string | undefined {
  const { members, plan: { canary, maxFailed } } = rollout;
  const failed = failedCount(rollout);
  if (namesIn(members, "failed", "unknown").includes(canary)) {
    return "the canary";
  }
  return failed > maxFailed ? `${failed}` : undefined;
}

/**
 * Whether a rollback is pushed to all members although a wave has failed, because stopping would
 * bring the bad file back. Only a canary stops it: the operator has asked for that test.
 */
export function isRollbackPushed(rollout: Rollout): boolean {
  const { members, plan: { canary, isRollback = false } } = rollout;
  return isRollback && failedCount(rollout) > 0 &&
    (canary === "" || members.get(canary)?.state === "ok");
}

/** The report of a member in `unverifiedMembers`. */
export const UNVERIFIED: MemberReport = {
  state: "unknown",
  text: "a check fails; it was unhealthy or drained before the deploy",
};

/**
 * A release must be seen working somewhere. Returns the deployed members that have passed only some
 * of their checks, unless another one has passed all.
 *
 * @param verifiedOf which checks a member has passed; by default it goes by the member's own
 */
export function unverifiedMembers(
  members: Rollout["members"],
  verifiedOf = (node: string): MemberReport["verified"] =>
    members.get(node)?.verified,
): string[] {
  const { all, some = [] } = Object.groupBy(
    namesIn(members, "ok"),
    (node) => verifiedOf(node) ?? "none",
  );
  return all === undefined ? some : [];
}
