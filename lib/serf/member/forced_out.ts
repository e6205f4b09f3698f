/**
 * Tells the members that were forced to leave from those that left by themselves.
 *
 * An intent does not name its sender. One about a member that is gone is normally a forced leave.
 * But the member may have returned unnoticed, or only seemed to fail, or its *departure* (SWIM's
 * dead message about itself) may have overtaken the intent. Only the member sends a departure, so
 * each departure accounts for one intent: the last one before it, or else the next one.
 *
 * The forced leaves travel in each push/pull, for the nodes that have missed their gossip.
 */

import { putNewest } from "../../kit/bounded_map.ts";
import type { LeaveIntent } from "../../wire/serf_messages.ts";

/** Beyond this number of forced leaves, the oldest is dropped. */
const FORCED_MAX = 16_384;
/** How many of the newest forced leaves a push/pull carries. */
const SENT_MAX = 1_024;

type Intent = Omit<LeaveIntent, "kind">;

interface Departure {
  readonly incarnation: number | undefined;
  /** Until this time, the next intent is the member's own, ms. */
  intentDueMs: number;
}

export class ForcedOut {
  /** An entry outlasts a pruned member. */
  readonly #forced = new Map<string, Intent & { readonly atMs: number }>();
  /** At most one for each member that is gone. */
  readonly #departures = new Map<string, Departure>();

  has(name: string): boolean {
    return this.#forced.has(name);
  }

  /** The intents of the newest forced leaves. */
  intents(): LeaveIntent[] {
    return [...this.#forced.values()].slice(-SENT_MAX)
      .map(({ node, ltime, prune }) => ({ kind: "leave", node, ltime, prune }));
  }

  add(intent: Intent, nowMs: number): void {
    putNewest(
      this.#forced,
      intent.node,
      { ...intent, atMs: nowMs },
      FORCED_MAX,
    );
  }

  expire(timeoutMs: number, nowMs: number): void {
    for (const [name, { atMs }] of this.#forced) {
      if (nowMs - atMs <= timeoutMs) return;
      this.#forced.delete(name);
    }
  }

  /**
   * Handles a new leave intent about a member that is gone.
   *
   * @returns whether it counts as a forced leave
   */
  handleIntent(intent: Intent, nowMs: number): boolean {
    const departure = this.#departures.get(intent.node);
    if (departure !== undefined && nowMs < departure.intentDueMs) {
      departure.intentDueMs = -Infinity;
      return false;
    }
    this.add(intent, nowMs);
    return true;
  }

  /**
   * Handles the departure of a member that was not listed as leaving.
   *
   * @param intentDueMs how long to wait for its intent, if that has not arrived
   * @param incarnation identifies further copies of this departure
   * @returns whether the departure is new
   */
  handleDeparture(
    name: string,
    intentDueMs: number,
    incarnation?: number,
  ): boolean {
    const known = this.#departures.get(name);
    if (known && known.incarnation === incarnation) return false;
    const hasIntent = this.#forced.delete(name);
    this.#departures.set(name, {
      incarnation,
      intentDueMs: hasIntent ? -Infinity : intentDueMs,
    });
    return true;
  }

  /** Forgets a member that has returned or was erased. */
  delete(name: string): void {
    this.#forced.delete(name);
    this.#departures.delete(name);
  }
}
