/**
 * Tells the members that were forced to leave from those that left by themselves.
 *
 * An intent does not name its sender. One about a member that is gone is normally a forced leave.
 * But the member may have returned unnoticed, or only seemed to fail, or its *departure* (SWIM's
 * dead message about itself) may have overtaken the intent. Only the member sends a departure, so
 * each departure accounts for one intent: the last one before it, or else the next one.
 */

interface Departure {
  readonly incarnation: number | undefined;
  /** Until this time, the next intent is the member's own, ms. */
  intentDueMs: number;
}

/** It has at most one entry for each member that is gone. */
export class ForcedOut {
  readonly #names = new Set<string>();
  readonly #departures = new Map<string, Departure>();

  has(name: string): boolean {
    return this.#names.has(name);
  }

  /**
   * Handles a new leave intent about a member that is gone.
   *
   * @returns whether it counts as a forced leave
   */
  handleIntent(name: string, nowMs: number): boolean {
    const departure = this.#departures.get(name);
    if (departure !== undefined && nowMs < departure.intentDueMs) {
      departure.intentDueMs = -Infinity;
      return false;
    }
    this.#names.add(name);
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
    const hasIntent = this.#names.delete(name);
    this.#departures.set(name, {
      incarnation,
      intentDueMs: hasIntent ? -Infinity : intentDueMs,
    });
    return true;
  }

  /** Forgets a member that has returned or was erased. */
  delete(name: string): void {
    this.#names.delete(name);
    this.#departures.delete(name);
  }
}
