/**
 * Who has shown that they have a message of ours, so that we need not send it again.
 *
 * Both neighbours on the ring pass news on to us, as we do to them (`gossip.ts`). Copies from
 * both finish a message that was sent once: each member looks after its own neighbours, so
 * nobody waits for us. Only members that do not echo still get it a second time.
 */

import { BETWEEN, BOTH_SIDES, type Sides } from "./ring.ts";

interface Trace {
  /** Where our neighbours stand that have sent us a copy. */
  heardFrom: Sides;
  /** How many packets took it along. */
  packets: number;
  /** Whether members that do not echo have got it once, and will get it again. */
  isOwed: boolean;
}

export class Echoes {
  /** By the very bytes that are gossiped. */
  readonly #traces = new Map<Uint8Array, Trace>();

  /** We begin to gossip a message. */
  begin(message: Uint8Array): void {
    this.#traces.set(message, { heardFrom: 0, packets: 0, isOwed: false });
  }

  end(message: Uint8Array): void {
    this.#traces.delete(message);
  }

  /** A copy came from another member. @param sides 0 if it is none of our neighbours */
  heard(message: Uint8Array, sides: Sides): void {
    const trace = this.#traces.get(message);
    if (trace !== undefined) trace.heardFrom |= sides;
  }

  /** @param isForOthers whether members that do not echo get it, too */
  sent(message: Uint8Array, isForOthers: boolean): void {
    const trace = this.#traces.get(message);
    if (trace === undefined) return;
    trace.packets++;
    if (isForOthers) trace.isOwed = trace.packets === 1;
  }

  /** Whether all who depend on us have a message. */
  isKnown(message: Uint8Array): boolean {
    const trace = this.#traces.get(message);
    return trace?.heardFrom === BOTH_SIDES && !trace.isOwed;
  }

  /** Where members stand that may lack a message: it was sent once, and no copy came back. */
  get silentSides(): Sides {
    let sides = 0;
    for (const trace of this.#traces.values()) {
      if (trace.packets === 1) sides |= BOTH_SIDES & ~trace.heardFrom;
      if (trace.isOwed) sides |= BETWEEN;
    }
    return sides;
  }
}
