/**
 * Gives some probes to our successor on the hash ring, so that no member waits long for its probe.
 *
 * In SWIM's random order, a member is probed once per interval on average, but 1 % of the members
 * of a large cluster wait longer than 4.6 intervals. On the ring, each member has exactly one
 * predecessor, which probes it regularly.
 *
 * Machines often go silent together, and a silent member no longer probes its successor. So we skip
 * suspects, and probe a new successor at the next turn.
 */

import type { SwimCore } from "../protocol/core.ts";
import type { SwimRecord } from "../protocol/member.ts";
import type { HashRing } from "./hash_ring.ts";

/** One probe in this many goes to the successor. */
const RING_EVERY = 2;
/**
 * The same while there is exactly one suspect. The suspicion ends sooner if random probes confirm
 * it. With more suspects, it matters more to find the other failures.
 */
const RING_EVERY_WITH_ONE_SUSPECT = 4;

export class RingProbes {
  readonly #core: SwimCore;
  readonly #ring: HashRing;
  /** The target of the last ring probe, and the probe intervals since then. */
  #lastName: string | undefined;
  #turns = 0;

  constructor(core: SwimCore, ring: HashRing) {
    this.#core = core;
    this.#ring = ring;
  }

  /** Returns our successor if it is its turn. Call this once per probe interval. */
  nextTarget(): SwimRecord | undefined {
    const every = this.#core.members.suspectCount === 1
      ? RING_EVERY_WITH_ONE_SUSPECT
      : RING_EVERY;
    const target = this.#successor();
    if (++this.#turns < every && target?.name === this.#lastName) {
      return undefined;
    }
    this.#turns = 0;
    this.#lastName = target?.name;
    return target;
  }

  /** The next member on the ring that is not suspect. */
  #successor(): SwimRecord | undefined {
    const { members, self } = this.#core;
    let node = self && this.#ring.successor(self.node);
    // We are not on the ring after a leave, so the walk may never come back to us.
    for (let skipped = 0; node && skipped <= members.suspectCount; skipped++) {
      const member = members.get(node.name);
      if (member?.state !== "suspect") {
        return member === self ? undefined : member;
      }
      node = this.#ring.successor(node);
    }
    return undefined;
  }
}
