/**
 * Graceful leaves of this node, and forced leaves of other members. Our own leave has two steps:
 *
 *     leave intent ──▶ departure (SWIM's dead message about ourselves) ──▶ left
 *
 * Each message is gossiped, and also sent along with pings, whose acks confirm that it has arrived
 * (`lib/swim/receipts/receipt.ts`). When three members (or all, if there are fewer) have acked the intent,
 * we pause briefly and send the departure. When they have acked that too, we stay for one more
 * round of gossip.
 *
 * A step also ends without those acks, when its message reaches the retransmit limit or the
 * broadcast timeout passes. If the second step ends this way, we stay for `leavePropagateDelayMs`.
 *
 * The intent goes first, so that the others show us as left rather than failed when the SWIM layer
 * reports us gone. It goes out again in the same packet as the departure, in front of it, for
 * members that missed it. HashiCorp's agents handle the newest waiting message first, so a busy
 * agent must have handled the intent before the departure arrives. The pause between the steps
 * gives it time for that.
 *
 * If other members are alive but none has acked, the leave ends with an error, because they may
 * list us as failed.
 *
 * A node that moves to another address leaves at the old one and returns at the new one. Members
 * would treat a live member at a new address as a name conflict, but they accept a new address from
 * a member that has left.
 *
 * A forced leave is only the first step, on behalf of another member. It does not check whether the
 * member exists or is alive; a live member refutes it.
 *
 * Source: serf `serf.go` (Leave, forceLeave); the acks are our own.
 */

import { FactKind } from "../../facts/kinds.ts";
import { unreachable } from "../../kit/assert.ts";
import type { Timer } from "../../kit/deadlines.ts";
import type { OperationId } from "../../swim/output.ts";
import { type SerfCore, StateError } from "../core.ts";
import type { OwnIntents } from "./own_intent.ts";
import { LEAVE_TIMEOUT } from "../../kit/wording.ts";

/**
 * The shortest and longest pause between the acks for the intent and the departure, ms. Within this
 * range the pause is twice as long as the acks took, because other members may be as busy as those
 * that sent them.
 */
const INTENT_LEAD_MS = [50, 200] as const;

/** The progress of this node's own leave. */
interface Leave {
  readonly operation: OperationId;
  readonly startMs: number;
  step: "spreadingIntent" | "pausingAfterAcks" | "leavingSwim" | "propagating";
}

export class Departures {
  readonly #core: SerfCore;
  readonly #intents: OwnIntents;
  #leave: Leave | undefined;
  /** The timeout of the current step. */
  readonly #stepTimer: Timer;
  /** The encoded intent of our own leave; `undefined` if no other member was alive. */
  #intent: Uint8Array | undefined;
  /** Whether our leave has yet to be acknowledged. */
  #isUnacked = false;
  /** Runs after our leave if we only move to another address. */
  #comeBack: (() => void) | undefined;

  constructor(core: SerfCore, intents: OwnIntents) {
    this.#core = core;
    this.#intents = intents;
    this.#stepTimer = core.deadlines.add(Infinity, () => this.#timedOut());
  }

  // --- Requests -------------------------------------------------------------

  /**
   * Leaves, and becomes alive again as soon as the leave is complete.
   *
   * @param comeBack announces us again; it is not called if a real leave is requested meanwhile
   */
  leaveAndReturn(comeBack: () => void): void {
    this.#comeBack = comeBack;
    this.leave();
  }

  /** Whether the current leave is part of a move to another address. */
  get isReturning(): boolean {
    return this.#comeBack !== undefined;
  }

  /**
   * Begins our own leave. After a complete leave, another one succeeds at once.
   *
   * @throws {StateError} when we are already leaving, or shut down
   */
  leave(): OperationId {
    const core = this.#core;
    switch (core.state) {
      case "left": {
        const operation = core.begin();
        core.finish(operation);
        return operation;
      }
      case "leaving":
        if (this.#comeBack === undefined || this.#leave === undefined) {
          throw new StateError("Leave already in progress");
        }
        this.#comeBack = undefined;
        return this.#leave.operation;
      case "shutdown":
        throw new StateError("Leave called after Shutdown");
      case "alive": {
        core.become("leaving");
        const operation = core.begin();
        const { name, nowMs, config: { broadcastTimeoutMs } } = core;
        const leave: Leave = {
          operation,
          startMs: nowMs,
          step: "spreadingIntent",
        };
        this.#leave = leave;
        const spread = () => this.#leaveSwim(leave);
        this.#intent = this.#intents.announceLeave(name, false, spread);
        if (this.#intent === undefined) spread();
        else {
          this.#isUnacked = true;
          this.#stepTimer.set(nowMs + broadcastTimeoutMs);
          this.#sendUntilAcked(this.#intent);
        }
        return operation;
      }
      default:
        return unreachable(core.state);
    }
  }

  /**
   * Broadcasts a leave intent for a member. The operation ends when the intent has been gossiped,
   * or with an error after the broadcast timeout.
   *
   * @param prune whether members remove it at once, instead of listing it as left
   */
  forceLeave(node: string, prune: boolean): OperationId {
    const core = this.#core;
    const operation = core.begin();
    core.swim.facts?.add(FactKind.forced, core.nowMs, node, "", Number(prune));
    const spread = () => core.finish(operation);
    const intent = this.#intents.announceLeave(node, prune, spread);
    if (intent === undefined) spread();
    const error = "timed out broadcasting node removal";
    const timedOut = () => core.finish(operation, { error });
    core.deadlines.add(core.nowMs + core.config.broadcastTimeoutMs, timedOut);
    return operation;
  }

  // --- Steps ----------------------------------------------------------------

  #timedOut(): void {
    const leave = this.#leave;
    if (leave === undefined) return;
    if (leave.step === "propagating") return this.#finishLeave(leave);
    if (leave.step === "spreadingIntent") this.#core.log("WARN", LEAVE_TIMEOUT);
    this.#leaveSwim(leave);
  }

  /** Begins the second step, because the intent was acknowledged or gossiped, or has timed out. */
  #leaveSwim(leave: Leave): void {
    const { config, swim } = this.#core;
    const { step } = leave;
    if (step !== "spreadingIntent" && step !== "pausingAfterAcks") return;
    leave.step = "leavingSwim";
    this.#stepTimer.clear();
    const left = (error?: string) => this.#swimLeft(leave, error);
    swim.leave(config.broadcastTimeoutMs, left);
    if (this.#intent === undefined) return;
    this.#intents.repeatLeave(this.#intent);
    this.#sendUntilAcked(this.#intent);
  }

  /** Called when the SWIM layer has gossiped our departure, or has given up. */
  #swimLeft(leave: Leave, error: string | undefined): void {
    if (leave.step !== "leavingSwim") return;
    if (error !== undefined) {
      this.#core.log("WARN", `timeout waiting for leave broadcast: ${error}`);
    }
    this.#propagate(this.#core.config.leavePropagateDelayMs);
  }

  /** Stays in the cluster for at most `delayMs` more, so that the departure can spread. */
  #propagate(delayMs: number): void {
    if (this.#leave === undefined) return;
    this.#leave.step = "propagating";
    this.#endBy(this.#core.nowMs + delayMs);
  }

  /** Brings the timeout of the current step forward to `atMs`, but never postpones it. */
  #endBy(atMs: number): void {
    this.#stepTimer.set(Math.min(atMs, this.#stepTimer.atMs));
  }

  /**
   * Called when a member acknowledges our leave.
   *
   * @param isEnough whether enough members have done so to end this step
   */
  #acked(isEnough: boolean): void {
    const { nowMs } = this.#core;
    const leave = this.#leave;
    this.#isUnacked = false;
    if (!isEnough) return;
    if (leave?.step === "spreadingIntent") {
      const [leastMs, mostMs] = INTENT_LEAD_MS;
      const tookMs = nowMs - leave.startMs;
      leave.step = "pausingAfterAcks";
      this.#endBy(nowMs + Math.min(mostMs, Math.max(leastMs, 2 * tookMs)));
    } else {
      this.#propagate(this.#core.config.swim.profile.gossipIntervalMs);
    }
  }

  #finishLeave({ operation }: Leave): void {
    this.#leave = undefined;
    this.#core.swim.stopSendingUntilAcked();
    const comeBack = this.#comeBack;
    if (comeBack !== undefined) {
      this.#comeBack = undefined;
      this.#intent = undefined;
      this.#isUnacked = false;
      this.#core.become("alive");
      this.#core.finish(operation);
      return comeBack();
    }
    this.#core.become("left");
    // Deliver the event of our own leave without coalescing, because the process may soon exit.
    this.#core.events.flush();
    if (!this.#isUnacked) return this.#core.finish(operation);
    this.#core.log("WARN", "No member has acknowledged our leave");
    this.#core.finish(operation, { error: LEAVE_TIMEOUT });
  }

  #sendUntilAcked(intent: Uint8Array): void {
    this.#core.swim.sendUntilAcked(intent, (isEnough) => this.#acked(isEnough));
  }
}
