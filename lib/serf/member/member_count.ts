/**
 * Finds a missed arrival: for a while after a join, acks carry the number of live members.
 *
 * Gossip about a new member can miss a node, above all when many members start at once. Only a
 * ping from that member or a periodic push/pull would repair this, and among 100 members either
 * can take over a minute. A node that knows fewer members than a peer asks it for a push/pull.
 */

import type { SerfCore } from "../core.ts";

/** After this time without a change, gossip should have ended, and numbers can be compared, ms. */
const SETTLED_MS = 2_000;
/** Acks carry the number for this long after a join, ms, which is enough for several pings. */
const ANNOUNCED_MS = 30_000;

export class MemberCount {
  readonly #core: SerfCore;
  #joinedMs = Number.NEGATIVE_INFINITY;
  #changedMs = Number.NEGATIVE_INFINITY;
  /** The numbers can differ for good, as when we refuse a member, so we ask once after a join. */
  #hasAsked = false;

  constructor(core: SerfCore) {
    this.#core = core;
  }

  memberJoined(): void {
    this.#joinedMs = this.#changedMs = this.#core.nowMs;
    this.#hasAsked = false;
  }

  /** Call this for each member that leaves or fails. */
  memberGone(): void {
    this.#changedMs = this.#core.nowMs;
  }

  /** The number for an ack; 0 if it should carry none. */
  get announced(): number {
    const { nowMs, swim } = this.#core;
    const isRecent = nowMs - this.#joinedMs <= ANNOUNCED_MS;
    return isRecent && this.#isSettled ? swim.liveCount : 0;
  }

  /** Handles the number in the ack of the member at this address. */
  compare(count: number, address: string): void {
    const { swim } = this.#core;
    if (count <= swim.liveCount || this.#hasAsked || !this.#isSettled) return;
    this.#hasAsked = true;
    swim.wantPushPull("memberCount", address);
  }

  get #isSettled(): boolean {
    return this.#core.nowMs - this.#changedMs >= SETTLED_MS;
  }
}
