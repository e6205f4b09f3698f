/** What a command gives to `coordinator.ts`. */

import type { RolloutPlan } from "../messages.ts";
import type { ExpectedPlan } from "./resume.ts";
import type { MemberReport, Rollout } from "./state.ts";

/** Shows the progress of a rollout to the user. */
export interface RolloutScreen {
  queued(limitMs: number): void;
  begun(rollout: Rollout): void;
  waveBegun(nodes: readonly string[]): void;
  revertBegun(nodes: readonly string[]): void;
  changed(node: string, report: MemberReport): void;
  settling(ms: number, isLast: boolean): void;
  /** Shows a remark about a member that does not change its state. */
  remark(node: string, text: string): void;
}

export interface CoordinatorOptions {
  readonly screen?: RolloutScreen | undefined;
  /** Receives each warning, as a sentence without its period. */
  readonly warn?: (text: string) => void;
  /**
   * Whether a wave may leave no server, and the release need not be seen working. It is not in the
   * plan, so `-resume` needs it again.
   */
  readonly isForced?: boolean;
  /** Whether a release may begin although members cannot be verified. */
  readonly allowsUnverified?: boolean;
  /** How long to wait for another rollout to end, ms. */
  readonly queueMs?: number;
  /** The agents whose load balancers count for nothing. They are not in the plan either. */
  readonly ignoredBalancers?: readonly string[];
}

/** Either a new rollout, or the remainder of an earlier one. */
export type RolloutTask =
  | { readonly kind: "new"; readonly plan: RolloutPlan }
  | {
    readonly kind: "resume";
    readonly name: string;
    /** Whether members that have failed run again. */
    readonly retries: boolean;
    readonly expected?: ExpectedPlan;
  };
