/**
 * Sends queued broadcasts: each new one within milliseconds, and then a few more times in rounds.
 *
 *     new broadcast ──> eager push: to many members, at once
 *                         │
 *                         └──> rounds: every `gossipIntervalMs` to a few random
 *                              members, until it was sent often enough
 *
 * **The eager push** sends fresh broadcasts, which this node has never sent before. Our own go
 * directly to up to 32 members; in most clusters that is all of them. Those that we forward go to
 * `gossipNodes` members: our two neighbours on the hash ring, which guarantees full coverage when
 * no packet is lost, and random members, which makes it fast. With random targets alone, e^-3 of
 * the members (5 %) would have to wait for a round. Source: RingCast (Voulgaris and van Steen
 * 2007).
 *
 * **Rounds** repair losses. They work as in memberlist, with the same transmission limit, towards
 * which the eager push counts. An idle node sets no timer.
 *
 * **Implicit acks** finish most messages of the layer above before the first round: both neighbours
 * forward the message to us, as we do to them, and so show that they have it (`implicit_acks.ts`).
 * If a member lacks a message, its neighbours get no copy from it, and send their next round to it
 * first.
 *
 * **Legacy peers**, such as HashiCorp's agents, do not push eagerly (`hash_ring.ts`). Each gets
 * fresh broadcasts from the nearest members on both sides that do, and gets them again in the next
 * round. A node with very many legacy peers sends to a random sample of them, about as many packets
 * as HashiCorp's agents send.
 *
 * A budget (`SwimLimits.news`) limits the packets of the eager push. Under heavy load, broadcasts
 * wait for it and travel in fewer, fuller packets. Updates about other members may use only half of
 * the budget, so that events, queries and leaves do not wait while many nodes join.
 *
 * Source of the rounds: memberlist `state.go` (gossip).
 */

import { Budget, type BudgetRate } from "../../kit/budget.ts";
import type { Timer } from "../../kit/deadlines.ts";
import { retransmitLimit, type TakeOptions } from "./broadcast_queue.ts";
import type { SwimCore } from "./core.ts";
import type { KnownMember } from "./member.ts";
import { BOTH_SIDES, LEGACY_PEERS } from "../ring/hash_ring.ts";

/** Most members that get our own fresh broadcasts directly. */
const OWN_TARGETS_MAX = 32;
/** Shortest time between two eager pushes, ms, so that a burst of broadcasts shares a packet. */
const EAGER_PAUSE_MS = 3;
/**
 * Share of the budget that is reserved for our own broadcasts, and for events, queries and leaves.
 */
const PRIORITY_SHARE = 0.5;

export class Gossiper {
  readonly #core: SwimCore;
  readonly #eagerRate: BudgetRate;
  readonly #budget: Budget;
  readonly #roundTimer: Timer;
  readonly #eagerTimer: Timer;
  #lastRoundMs = Number.NEGATIVE_INFINITY;
  /** The earliest instant of the next eager push, ms. */
  #eagerFromMs = Number.NEGATIVE_INFINITY;
  /** A further limit for an eager push that has only updates about other members, ms. */
  #claimsFromMs = Number.NEGATIVE_INFINITY;

  constructor(core: SwimCore) {
    this.#core = core;
    this.#eagerRate = core.config.limits.news;
    this.#budget = new Budget(this.#eagerRate);
    const { deadlines } = core;
    this.#roundTimer = deadlines.add(Infinity, () => this.#sendRound());
    this.#eagerTimer = deadlines.add(Infinity, () => this.#pushFresh());
  }

  /** Schedules the next round and the next eager push if there is something to send. */
  wake(): void {
    const core = this.#core;
    if (core.members.size < 2) return;
    if (!core.hasBroadcasts) {
      this.#roundTimer.clear();
      return;
    }
    const { gossipIntervalMs, gossipNodes } = core.config.profile;
    if (gossipIntervalMs <= 0 || gossipNodes < 1) return;
    if (!this.#roundTimer.isSet) {
      // After an idle time, wait half an interval, which is the average wait for a periodic round.
      const firstMs = core.nowMs + gossipIntervalMs / 2;
      const atMs = Math.max(firstMs, this.#lastRoundMs + gossipIntervalMs);
      this.#roundTimer.set(atMs);
    }
    if (!core.pushesEagerly) return;
    if (core.hasFresh("own") || core.hasFresh("others")) {
      this.#scheduleEagerPush();
    }
  }

  /** Whether there is any member that we would gossip to. */
  get hasTargets(): boolean {
    const { members, config } = this.#core;
    return members.liveCount > 1 ||
      members.all().some((member) =>
        member.name !== config.name && this.#isTarget(member)
      );
  }

  #scheduleEagerPush(): void {
    const fromMs = this.#isOnlyClaims
      ? Math.max(this.#eagerFromMs, this.#claimsFromMs)
      : this.#eagerFromMs;
    const atMs = Math.max(this.#core.nowMs, fromMs);
    if (atMs < this.#eagerTimer.atMs) this.#eagerTimer.set(atMs);
  }

  /** Whether all fresh broadcasts are updates about other members, which have a lower priority. */
  get #isOnlyClaims(): boolean {
    const core = this.#core;
    return !core.hasFresh("own") && !core.host.hasFreshPriority();
  }

  /**
   * Sends one round. The engine then calls `wake`, which schedules another if broadcasts remain.
   */
  #sendRound(): void {
    const core = this.#core;
    const { gossipNodes } = core.config.profile;
    this.#lastRoundMs = core.nowMs;
    // A round also carries fresh broadcasts that were waiting for the budget. Our neighbours and
    // legacy peers rely on getting those from us.
    const unackedSides = core.host.unackedSides();
    const sides = core.hasFresh("others") ? BOTH_SIDES : unackedSides;
    const reachesLegacyPeers = core.hasFresh("others") ||
      core.hasFresh("own") ||
      (unackedSides & LEGACY_PEERS) > 0;
    const legacyPeers = reachesLegacyPeers ? this.#pickLegacyPeers() : [];
    const targets = this.#pickTargets(gossipNodes, legacyPeers, sides);
    this.#send(targets, "any", legacyPeers.length > 0);
  }

  /** The eager push: sends fresh broadcasts, as far as the budget allows. */
  #pushFresh(): void {
    const core = this.#core;
    const { gossipNodes } = core.config.profile;
    this.#eagerFromMs = core.nowMs + EAGER_PAUSE_MS;
    if (core.hasFresh("own")) {
      // The other half of the budget stays for the broadcasts that we forward.
      const share = Math.floor(this.#budget.available(core.nowMs) / 2);
      const count = Math.min(share, OWN_TARGETS_MAX);
      this.#pushWithinBudget(Math.max(count, gossipNodes), "own");
    }
    // Only fresh broadcasts go into this packet. Our neighbours already have the older ones, and
    // sending them again would use up their transmissions.
    if (core.hasFresh("others")) {
      // In a large cluster the origin cannot reach all members directly, so we add one target.
      const isLarge = core.members.liveCount > 1 + OWN_TARGETS_MAX;
      this.#pushWithinBudget(gossipNodes + Number(isLarge), "others");
    }
  }

  /** Pushes to about `count` members, or postpones the push if the budget does not cover them. */
  #pushWithinBudget(count: number, which: TakeOptions["which"]): void {
    const { nowMs } = this.#core;
    const legacyPeers = this.#pickLegacyPeers();
    const targets = this.#pickTargets(count, legacyPeers);
    const { length } = targets;
    const { burst, perSecond } = this.#eagerRate;
    const reserved = this.#isOnlyClaims ? PRIORITY_SHARE * burst : 0;
    if (length > 0 && this.#budget.has(length + reserved, nowMs)) {
      this.#budget.take(length, nowMs);
      this.#send(targets, which, legacyPeers.length > 0);
      return;
    }
    const laterMs = nowMs + 1_000 * count / perSecond;
    if (reserved > 0) this.#claimsFromMs = laterMs;
    else this.#eagerFromMs = laterMs;
  }

  /**
   * Returns our neighbours on the given sides, the legacy peers, and random members up to `count`.
   */
  #pickTargets(
    count: number,
    legacyPeers: readonly KnownMember[],
    sides = BOTH_SIDES,
  ): KnownMember[] {
    const { self, members } = this.#core;
    const neighbours = self === undefined
      ? []
      : members.hashRing.neighbours(self, sides).slice(0, count);
    const chosen = [...neighbours, ...legacyPeers];
    const random = this.#pickRandom(count)
      .filter((member) => !chosen.includes(member));
    return [...chosen, ...random.slice(0, Math.max(0, count - chosen.length))];
  }

  /**
   * Returns our legacy peers, or a random sample if there are very many. The two members right next
   * to us on the hash ring are always included: some of our earlier releases push eagerly without
   * announcing it, and rely on the members next to them.
   */
  #pickLegacyPeers(): KnownMember[] {
    const { self, members, random, config, pushesEagerly } = this.#core;
    if (self === undefined || !pushesEagerly) return [];
    const count = retransmitLimit(members.size, config.profile.retransmitMult);
    return members.hashRing.legacyPeers(self, { count, random });
  }

  #pickRandom(count: number): KnownMember[] {
    return this.#core.members.pick(count, (member) => this.#isTarget(member));
  }

  /** Recently dead members get gossip, too, so that they can refute their death. */
  #isTarget({ isLive, state, stateChangedMs }: KnownMember): boolean {
    const { config: { profile }, nowMs } = this.#core;
    return isLive ||
      (state === "dead" && nowMs - stateChangedMs <= profile.gossipToTheDeadMs);
  }

  #send(
    targets: readonly KnownMember[],
    which: TakeOptions["which"],
    reachesLegacyPeers: boolean,
  ): void {
    const core = this.#core;
    if (targets.length === 0) return;
    const live = targets.filter(({ isLive }) => isLive);
    const parts = core.takeBroadcasts({
      which,
      roomBytes: core.gossipRoomBytes,
      // Dead members forward nothing, so packets to them do not count as transmissions.
      copies: Math.max(1, live.length),
      members: core.members.size,
      reachesLegacyPeers,
    });
    if (parts.length === 0) return;
    // The engine's clock stands still meanwhile; only the count is meaningful.
    core.metrics.gossip.record(0);
    // All members understand checksums, except very old releases.
    const crc = targets.every((target) => core.wantsCrc(target));
    const packets = core.pack(parts, { crc });
    for (const { address } of targets) {
      for (const bytes of packets) core.sendPacket(address, bytes);
    }
  }
}
