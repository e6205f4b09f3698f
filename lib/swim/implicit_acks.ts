/**
 * Who has shown that they have a message of ours, so that we need not send it again.
 *
 * Both neighbours on the ring pass news on to us, as we do to them (`gossip.ts`). Copies from
 * both finish a message that was sent once: each member looks after its own neighbours, so
 * nobody waits for us. Only members that do not echo still get it a second time.
 */

import { BOTH_SIDES, LEGACY_PEERS, type RingSides } from "./hash_ring.ts";

interface AckState {
  /** Where our neighbours stand that have sent us a copy. */
  heardFrom: RingSides;
  /** How many packets took it along. */
  packets: number;
  /** Whether members that do not echo have got it once, and will get it again. */
  owesLegacyPeers: boolean;
}

export class ImplicitAcks {
  /** By the very bytes that are gossiped. */
  readonly #states = new Map<Uint8Array, AckState>();

  /** We begin to gossip a message. */
  begin(message: Uint8Array): void {
    this.#states.set(message, {
      heardFrom: 0,
      packets: 0,
      owesLegacyPeers: false,
    });
  }

  end(message: Uint8Array): void {
    this.#states.delete(message);
  }

  /** A copy came from another member. @param sides 0 if it is none of our neighbours */
  heard(message: Uint8Array, sides: RingSides): void {
    const state = this.#states.get(message);
    if (state !== undefined) state.heardFrom |= sides;
  }

  /** @param isForOthers whether members that do not echo get it, too */
  sent(message: Uint8Array, reachesLegacyPeers: boolean): void {
    const state = this.#states.get(message);
    if (state === undefined) return;
    state.packets++;
    if (reachesLegacyPeers) state.owesLegacyPeers = state.packets === 1;
  }

  /** Whether all who depend on us have a message. */
  isAcked(message: Uint8Array): boolean {
    const state = this.#states.get(message);
    return state?.heardFrom === BOTH_SIDES && !state.owesLegacyPeers;
  }

  /** Where members stand that may lack a message: it was sent once, and no copy came back. */
  get unackedSides(): RingSides {
    let sides = 0;
    for (const state of this.#states.values()) {
      if (state.packets === 1) sides |= BOTH_SIDES & ~state.heardFrom;
      if (state.owesLegacyPeers) sides |= LEGACY_PEERS;
    }
    return sides;
  }
}
