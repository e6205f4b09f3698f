/**
 * Tracks which neighbours have a message that we gossip, so that we can stop sending it early.
 *
 * Our two neighbours on the hash ring forward each new broadcast to us, as we do to them
 * (`gossip.ts`). A copy from a neighbour therefore serves as its ack. A message is finished when we
 * have sent it once and both neighbours have acked it. Every other member has neighbours of its own
 * that do the same for it. Legacy peers send no such copies, so they always get the message twice.
 */

import { BOTH_SIDES, LEGACY_PEERS, type RingSides } from "../ring/hash_ring.ts";

interface AckState {
  /** The sides whose neighbours have sent us a copy. */
  heardFrom: RingSides;
  /** How many different packets have carried the message. */
  packets: number;
  /** Whether our legacy peers got the first transmission and still need the second. */
  owesLegacyPeers: boolean;
}

export class ImplicitAcks {
  /** The key is the queued array itself, compared by identity. */
  readonly #states = new Map<Uint8Array, AckState>();

  /** Starts to track a message that was just queued. */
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

  /**
   * Records a copy that came from another member.
   *
   * @param sides the sides on which the sender is our neighbour; 0 if it is not a neighbour
   */
  heard(message: Uint8Array, sides: RingSides): void {
    const state = this.#states.get(message);
    if (state !== undefined) state.heardFrom |= sides;
  }

  /**
   * Records a transmission.
   *
   * @param reachesLegacyPeers whether the packet also goes to our legacy peers
   */
  sent(message: Uint8Array, reachesLegacyPeers: boolean): void {
    const state = this.#states.get(message);
    if (state === undefined) return;
    state.packets++;
    if (reachesLegacyPeers) state.owesLegacyPeers = state.packets === 1;
  }

  /** Whether both neighbours have the message, and the legacy peers need no further copy. */
  isAcked(message: Uint8Array): boolean {
    const state = this.#states.get(message);
    return state?.heardFrom === BOTH_SIDES && !state.owesLegacyPeers;
  }

  /** The sides that the next gossip round should include, because they may lack a message. */
  get unackedSides(): RingSides {
    let sides = 0;
    for (const state of this.#states.values()) {
      if (state.packets === 1) sides |= BOTH_SIDES & ~state.heardFrom;
      if (state.owesLegacyPeers) sides |= LEGACY_PEERS;
    }
    return sides;
  }
}
