/**
 * The gossip that a machine is silent; `silence_evidence.ts` decides when it is sent.
 *
 * A notice is a nack with the number 0 and three further fields. HashiCorp's agents and our earlier
 * releases wait for no such nack, and drop it without a log line. It changes no state of a member,
 * so it has a random number instead of an incarnation, and each member passes it on once.
 *
 * A notice names the address that was silent. After a member has moved, those who have not heard
 * of the move find its old address silent, and that says nothing about the new one.
 *
 * Anybody who can send us packets can forge notices. A budget limits how many we accept, and
 * only the newest one about a member waits in the queue, beside the claims about that member.
 *
 * A notice has no age. After a pause of our process, those in our queue and in our socket may be
 * minutes old, and a reader whose one check fails would take a healthy member out. So we drop them.
 */

import { putNewest } from "../kit/newest.ts";
import { encodeMessage, type Nack } from "../wire/messages.ts";
import type { Origin } from "./protocol/broadcast_queue.ts";
import type { SwimCore } from "./protocol/core.ts";
import { SILENCE_NOTICES } from "./limits.ts";
import type { KnownMember } from "./protocol/member.ts";
import { RateBudget } from "./transport/replies.ts";

/** Most members whose latest notice we remember; beyond this, the oldest is dropped. */
const MEMBERS_MAX = 512;
/** Most notice numbers that we remember, in order to recognise copies. */
const IDS_MAX = 2_048;

interface Notice {
  readonly atMs: number;
  /** The queued message, by which we can withdraw it. */
  readonly bytes: Uint8Array;
}

export class SilenceNotices {
  readonly #core: SwimCore;
  /** By the name of the member, the oldest first. */
  readonly #latest = new Map<string, Notice>();
  readonly #ids = new Map<number, true>();
  readonly #budget = new RateBudget(SILENCE_NOTICES);

  constructor(core: SwimCore) {
    this.#core = core;
  }

  /** The members of which we remember a notice. */
  names(): string[] {
    return [...this.#latest.keys()];
  }

  /** Time since the latest notice about a member, ms; `Infinity` if there was none. */
  ageMs(name: string): number {
    return this.#core.nowMs - (this.#latest.get(name)?.atMs ?? -Infinity);
  }

  /** Drops the notices in our queue. Call it after a pause of our process. */
  dropStale(): void {
    const { broadcasts } = this.#core;
    for (const { bytes } of this.#latest.values()) broadcasts.withdraw(bytes);
  }

  announce(member: KnownMember): void {
    this.#spread(member, this.#core.random.below(2 ** 31), "own");
  }

  /**
   * Passes a notice on, unless we know it already, or know its member at another address.
   *
   * @returns the member if the notice was passed on
   */
  accept(
    { silent = "", silentAt, noticeId = 0 }: Nack,
  ): KnownMember | undefined {
    const core = this.#core;
    const member = core.members.get(silent);
    if (!member?.isLive || core.isSelf(silent)) return undefined;
    if (member.address !== silentAt) return undefined;
    if (core.pauses.waitedMs(core.nowMs) > 0) return undefined;
    if (this.#ids.has(noticeId)) return undefined;
    if (!this.#budget.take(member.address, core.nowMs)) {
      core.metrics.silenceNoticesRefused.add();
      return undefined;
    }
    this.#spread(member, noticeId, "others");
    return member;
  }

  #spread(member: KnownMember, noticeId: number, origin: Origin): void {
    const { name: silent, address: silentAt } = member;
    const { broadcasts, nowMs } = this.#core;
    const bytes = encodeMessage({
      kind: "nack",
      seqNo: 0,
      silent,
      silentAt,
      noticeId,
    });
    const isFull = this.#latest.size >= MEMBERS_MAX;
    const replaced = this.#latest.get(silent) ??
      (isFull ? this.#latest.values().next().value : undefined);
    if (replaced !== undefined) broadcasts.withdraw(replaced.bytes);
    putNewest(this.#latest, silent, { atMs: nowMs, bytes }, MEMBERS_MAX);
    putNewest(this.#ids, noticeId, true, IDS_MAX);
    broadcasts.queue(bytes, origin);
  }
}
