/** A rollout as a command knows it, and whether it may go on. */

import { oneLine, shortList } from "../kit/visible.ts";
import type {
  MemberState,
  RolloutAnswer,
  RolloutPlan,
} from "../parts/rollout/messages.ts";

export type MemberReport = Pick<
  RolloutAnswer,
  "state" | "text" | "ms" | "isDrained"
>;

export interface Rollout {
  readonly id: string;
  readonly plan: RolloutPlan;
  /** All selected members. */
  readonly members: ReadonlyMap<string, MemberReport>;
  /** How many members were in it when it began, and have left the cluster. */
  readonly gone: number;
}

/**
 * The rollout cannot begin, or it has stopped. The message is for the user. It has a line
 * for each text, which may contain names and reasons of members.
 */
export class RolloutError extends Error {
  override name = "RolloutError";

  constructor(...lines: readonly string[]) {
    super(lines.map(oneLine).join("\n"));
  }
}

/** The rollout has stopped, because it would leave no server. `-force` goes on. */
export class LastServerError extends RolloutError {
  override name = "LastServerError";
}

/** `web3 (failed), web4 (left)`. */
export function statusList(statuses: ReadonlyMap<string, string>): string {
  return shortList(
    [...statuses].map(([name, status]) => `${name} (${status})`),
  );
}

/** Whether nothing more will happen at a member. */
export function hasEnded({ state }: MemberReport): boolean {
  return state === "ok" || state === "failed" || state === "unknown";
}

export function namesIn(
  members: Rollout["members"],
  ...states: readonly MemberState[]
): string[] {
  return [...members].filter(([, { state }]) => states.includes(state))
    .map(([node]) => node);
}

/** How many members have not succeeded, those that are gone included. */
export function failedCount({ members, gone }: Rollout): number {
  return namesIn(members, "failed", "unknown").length + gone;
}

/** Who has failed, if no further wave may begin. */
export function stopReason(rollout: Rollout): string | undefined {
  const { members, plan: { canary, maxFailed } } = rollout;
  const failed = failedCount(rollout);
  if (namesIn(members, "failed", "unknown").includes(canary)) {
    return "the canary";
  }
  return failed > maxFailed ? `${failed}` : undefined;
}
