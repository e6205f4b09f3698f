/**
 * The state machine of the drain that rollouts put on a member. It is separate
 * from an operator's drain, and the member is drained while either is in effect.
 *
 *     none ──drain──▶ current ──deploy──▶ current, begun ──succeed──▶ none
 *       ▲                │                      └──fail, or the agent ends──▶ failed
 *       └───undrain──────┘
 *
 * `failed` ends when a later rollout succeeds, or when an operator ends the
 * drain. `undrain` cancels a drain before its handlers have begun, and leaves
 * `failed` as it was. An operator cannot end the drain of the current rollout,
 * because its handlers may be stopping the service.
 */

import { unreachable } from "../../kit/assert.ts";
import { failedRolloutReason } from "../../kit/drain_tags.ts";

/** The steps by which a rollout changes its drain. */
export type DrainStep = "drain" | "deploy" | "undrain" | "fail" | "succeed";

export interface RolloutDrain {
  /** The rollout that is running here, and whether its handlers have begun. */
  readonly current?: { readonly name: string; readonly hasBegun: boolean };
  /** The name of a rollout whose handlers have begun here, and have not succeeded. */
  readonly failed?: string;
}

/** Returns the state after the rollout `name` has taken a step. */
export function afterStep(
  { failed }: RolloutDrain,
  step: DrainStep,
  name: string,
): RolloutDrain {
  const earlier = failed === undefined ? {} : { failed };
  switch (step) {
    case "drain":
    case "deploy":
      return { ...earlier, current: { name, hasBegun: step === "deploy" } };
    case "undrain":
      return earlier;
    case "fail":
      return { failed: name };
    case "succeed":
      return {};
    default:
      return unreachable(step);
  }
}

/** Returns the state after an operator has ended the drain. */
export function afterUndo({ current }: RolloutDrain): RolloutDrain {
  return current === undefined ? {} : { current };
}

/** The rollout that counts as failed if the agent ends now. */
export function unfinishedRollout(
  { current, failed }: RolloutDrain,
): string | undefined {
  return current?.hasBegun ? current.name : failed;
}

/**
 * Why rollouts keep the member drained; `undefined` if they do not.
 *
 * @param hold see `OwnDrain.hold`
 */
export function rolloutReason(
  { current, failed }: RolloutDrain,
  hold?: string,
): string | undefined {
  if (current !== undefined) return hold ?? `rollout ${current.name}`;
  return failed === undefined ? hold : failedRolloutReason(failed);
}
