/**
 * Leaving in good order, and telling the cluster that another member is gone. Our own leave is a
 * sequence:
 *
 *     leave intent ──▶ departure of the SWIM layer ──▶ left
 *
 * Each step ends when three members (or all, if there are fewer) have acknowledged it. The
 * second step begins a moment later, and after it we stay for one more round of gossip. Without
 * acks, a step ends when the message was gossiped as often as it may be, after the broadcast
 * timeout at the latest, and the second one after the propagate delay.
 *
 * The intent goes first because it makes the others call us left rather than failed once the
 * SWIM layer reports us gone. It goes out again in front of the departure, in one packet.
 * HashiCorp's members handle the newest message that waits first, so one that is busy needs the
 * moment between the steps.
 *
 * If no member has acknowledged the leave, it ends with an error: the others may call us failed.
 *
 * A node whose machine has another address leaves at the old one, and returns at the new one:
 * members take the new address of a live member for a second one with the same name, but believe
 * one that has left.
 *
 * A forced leave is the same first step on behalf of another member, which refutes if it is
 * alive.
 *
 * Source: serf `serf.go` (Leave, forceLeave); the acks are our own.
 */

import { FactKind } from "../../facts/kinds.ts";
import { unreachable } from "../../kit/assert.ts";
import type { Timer } from "../../kit/deadlines.ts";
import type { OperationId } from "../../swim/output.ts";
import { type SerfCore, StateError } from "../core.ts";
import type { OwnIntents } from "./own_intent.ts";

/** Upstream's words; 0.9.4 ends a leave with them, later releases only log them. */
const UNACKED_TEXT = "timeout while waiting for graceful leave";

/**
 * Least and most time between the acks for the intent and the departure, ms: twice as long as
 * the acks took, since others may be as busy.
 */
const INTENT_LEAD_MS = [50, 200] as const;

/** Our own leave, and how far it has come. */
interface Leave {
  readonly operation: OperationId;
  readonly startMs: number;
  step: "spreadingIntent" | "intentHeard" | "leavingSwim" | "propagating";
}

export class Departures {
  readonly #core: SerfCore;
  readonly #intents: OwnIntents;
  #leave: Leave | undefined;
  /** When this step ends if nothing else ends it. */
  readonly #end: Timer;
  /** The intent of our own leave, once there is somebody to be told. */
  #intent: Uint8Array | undefined;
  /** Whether our leave has yet to be acknowledged. */
  #isUnacked = false;
  /** What follows our leave if we return. */
  #comeBack: (() => void) | undefined;

  constructor(core: SerfCore, intents: OwnIntents) {
    this.#core = core;
    this.#intents = intents;
    this.#end = core.deadlines.add(Infinity, () => this.#timedOut());
  }

  // --- Requests -------------------------------------------------------------

  /**
   * Leaves, and is alive again right after it. @param comeBack announces us again, unless a
   * real leave has come in between
   */
  leaveAndReturn(comeBack: () => void): void {
    this.#comeBack = comeBack;
    this.leave();
  }

  /** Whether we leave only to return. */
  get isReturning(): boolean {
    return this.#comeBack !== undefined;
  }

  /**
   * Begins our own leave; once it is over, leaving again succeeds at once. @throws {StateError}
   * when we are leaving already, or shut down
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
        const spread = () => this.#intentSpread(leave);
        this.#intent = this.#intents.announceLeave(name, false, spread);
        if (this.#intent === undefined) spread();
        else {
          this.#isUnacked = true;
          this.#end.set(nowMs + broadcastTimeoutMs);
          this.#seekReceipt(this.#intent);
        }
        return operation;
      }
      default:
        return unreachable(core.state);
    }
  }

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

  // --- What happens on the way ----------------------------------------------

  #timedOut(): void {
    const leave = this.#leave;
    if (leave === undefined) return;
    if (leave.step === "propagating") return this.#propagated(leave);
    if (leave.step === "spreadingIntent") this.#core.log("WARN", UNACKED_TEXT);
    this.#intentSpread(leave);
  }

  /** Our intent was gossiped as often as it may be, or enough members have it. */
  #intentSpread(leave: Leave): void {
    const { config, swim } = this.#core;
    const { step } = leave;
    if (step !== "spreadingIntent" && step !== "intentHeard") return;
    leave.step = "leavingSwim";
    this.#end.clear();
    const left = (error?: string) => this.#swimLeft(leave, error);
    swim.leave(config.broadcastTimeoutMs, left);
    if (this.#intent === undefined) return;
    this.#intents.repeatLeave(this.#intent);
    this.#seekReceipt(this.#intent);
  }

  /** The SWIM layer has told the cluster that we go, or gave up. */
  #swimLeft(leave: Leave, error: string | undefined): void {
    if (leave.step !== "leavingSwim") return;
    if (error !== undefined) {
      this.#core.log("WARN", `timeout waiting for leave broadcast: ${error}`);
    }
    this.#propagate(this.#core.config.leavePropagateDelayMs);
  }

  /** Stays for a while, so that the news gets on its way. */
  #propagate(delayMs: number): void {
    if (this.#leave === undefined) return;
    this.#leave.step = "propagating";
    this.#endBy(this.#core.nowMs + delayMs);
  }

  #endBy(atMs: number): void {
    this.#end.set(Math.min(atMs, this.#end.atMs));
  }

  /** A member has acknowledged our leave; whether that is enough for this step. */
  #acked(isEnough: boolean): void {
    const { nowMs } = this.#core;
    const leave = this.#leave;
    this.#isUnacked = false;
    if (!isEnough) return;
    if (leave?.step === "spreadingIntent") {
      const [leastMs, mostMs] = INTENT_LEAD_MS;
      const tookMs = nowMs - leave.startMs;
      leave.step = "intentHeard";
      this.#endBy(nowMs + Math.min(mostMs, Math.max(leastMs, 2 * tookMs)));
    } else {
      this.#propagate(this.#core.config.swim.profile.gossipIntervalMs);
    }
  }

  #propagated({ operation }: Leave): void {
    this.#leave = undefined;
    this.#core.swim.receipts.giveUp();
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
    // The application gets our own departure now, since it may be about to end.
    this.#core.events.flush();
    if (!this.#isUnacked) return this.#core.finish(operation);
    this.#core.log("WARN", "No member has acknowledged our leave");
    this.#core.finish(operation, { error: UNACKED_TEXT });
  }

  #seekReceipt(intent: Uint8Array): void {
    this.#core.swim.receipts.start(intent, (isEnough) => this.#acked(isEnough));
  }
}
