/**
 * Gives some probes to our successor on the hash ring, so that no member waits long for its probe.
 *
 * In SWIM's random order, a member is probed once per interval on average, but 1 % of the members
 * of a large cluster wait longer than 4.6 intervals. On the ring, each member has exactly one
 * predecessor, which probes it regularly.
 */

import type { SwimCore } from "../protocol/core.ts";
import type { Member } from "../protocol/member.ts";
import type { HashRing } from "./hash_ring.ts";

/** One probe in this many goes to the successor. */
const RING_EVERY = 2;
/** The same during a suspicion, whose confirmations must come from different members. */
const RING_EVERY_WITH_SUSPECTS = 4;

export class RingProbes {
  readonly #core: SwimCore;
  readonly #ring: HashRing;
  #turns = 0;

  constructor(core: SwimCore, ring: HashRing) {
    this.#core = core;
    this.#ring = ring;
  }

  /** Returns our successor if it is its turn. Call this once per probe interval. */
  nextTarget(): Member | undefined {
    const { members, self } = this.#core;
    const every = members.suspectCount === 0
      ? RING_EVERY
      : RING_EVERY_WITH_SUSPECTS;
    if (++this.#turns % every !== 0 || self === undefined) return undefined;
    const successor = this.#ring.successor(self.node);
    return successor && members.get(successor.name);
  }
}
