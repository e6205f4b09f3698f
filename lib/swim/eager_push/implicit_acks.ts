/**
 * Tracks which neighbours have a message that we gossip, so that we can stop sending it early.
 *
 * Our two neighbours on the hash ring forward each new broadcast to us, as we do to them
 * (`eager_push.ts`). A copy from a neighbour therefore serves as its ack. A message is finished
 * when we have sent it once and both neighbours have acked it. Every other member has neighbours of
 * its own that do the same for it. Legacy peers send no such copies, so they always get the message
 * twice.
 */

import type { DeliveryTracker } from "../protocol/broadcast_queue.ts";
import { BOTH_SIDES, LEGACY_PEERS, type RingSides } from "../ring/hash_ring.ts";

interface AckState {
  /** The sides whose neighbours have sent us a copy. */
  heardFrom: RingSides;
  /** How many different packets have carried the message. */
  packets: number;
  /** Whether our legacy peers got the first transmission and still need the second. */
  owesLegacyPeers: boolean;
}

export class ImplicitAcks implements DeliveryTracker {
  /** By the result of `keyOfMessage`. */
  readonly #states = new Map<string, AckState>();

  /** Starts to track a message that was just queued. */
  begin(key: string): void {
    this.#states.set(key, {
      heardFrom: 0,
      packets: 0,
      owesLegacyPeers: false,
    });
  }

  end(key: string): void {
    this.#states.delete(key);
  }

  /**
   * Records a copy that came from another member.
   *
   * @param sides the sides on which the sender is our neighbour; 0 if it is not a neighbour
   */
  heard(key: string, sides: RingSides): void {
    const state = this.#states.get(key);
    if (state !== undefined) state.heardFrom |= sides;
  }

  /**
   * Records a transmission.
   *
   * @param reachesLegacyPeers whether the packet also goes to our legacy peers
   */
  sent(key: string, reachesLegacyPeers: boolean): void {
    const state = this.#states.get(key);
    if (state === undefined) return;
    state.packets++;
    if (reachesLegacyPeers) state.owesLegacyPeers = state.packets === 1;
  }

  /** Whether both neighbours have the message, and the legacy peers need no further copy. */
  isAcked(key: string): boolean {
    const state = this.#states.get(key);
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
