/**
 * Sends queued broadcasts: news within milliseconds, then everything a few more times.
 *
 *     new broadcast ──> news: to many members, right away
 *                         │
 *                         └──> rounds: every `gossipIntervalMs` to a few random
 *                              members, until it was sent often enough
 *
 * **News** is what this node has never sent. Our own goes directly to up to 32 members; in most
 * clusters that is everybody. News of others goes to `gossipNodes` members: our two neighbours
 * on the ring, which make the first wave complete when no packet is lost, and random ones, which
 * make it fast. Without the ring, e^-3 of the members (5 %) would have to wait for a round.
 * Source: RingCast (Voulgaris and van Steen 2007).
 *
 * **Rounds** repair losses. They are memberlist's, and so is the largest number of times that a
 * message is sent; sending it as news counts. An idle node sets no timer.
 *
 * **Echoes** end most messages before the first round: both neighbours pass news on to us, as we
 * do to them, and so show that they have it. A member that lacks it has neighbours that notice,
 * and their next round goes to it first.
 *
 * **Members that do not echo**, such as HashiCorp's agents, get news from the nearest members
 * that echo, on both sides of the ring, and again with their next round. If few members echo,
 * each sends to some of the others at random, about as often as HashiCorp's agents do.
 *
 * A budget limits the packets of news. In a storm, news waits for it and travels in fewer,
 * fuller packets. News about other members leaves half of the budget, so that events, queries
 * and leaves do not wait while a crowd joins.
 *
 * Source of the rounds: memberlist `state.go` (gossip).
 */

import { Budget, type BudgetRate } from "../kit/budget.ts";
import type { Timer } from "../kit/deadlines.ts";
import { retransmitLimit, type TakeOptions } from "./broadcast_queue.ts";
import type { SwimCore } from "./core.ts";
import type { KnownMember } from "./member.ts";
import { BOTH_SIDES, LEGACY_PEERS } from "./hash_ring.ts";

/** Most members that get our own news directly. */
const OWN_TARGETS_MAX = 32;
/** Shortest time between two packets of news, ms, so that news is collected. */
const EAGER_PAUSE_MS = 3;
/** Share of the budget that news about other members leaves for the rest. */
const PRIORITY_SHARE = 0.5;

export class Gossiper {
  readonly #core: SwimCore;
  readonly #eagerRate: BudgetRate;
  readonly #budget: Budget;
  readonly #roundTimer: Timer;
  readonly #eagerTimer: Timer;
  #lastRoundMs = Number.NEGATIVE_INFINITY;
  /** No news is sent before this time, */
  #eagerFromMs = Number.NEGATIVE_INFINITY;
  /** and if it is only about other members, none before this one. */
  #claimsFromMs = Number.NEGATIVE_INFINITY;

  constructor(core: SwimCore) {
    this.#core = core;
    this.#eagerRate = core.config.limits.news;
    this.#budget = new Budget(this.#eagerRate);
    const { deadlines } = core;
    this.#roundTimer = deadlines.add(Infinity, () => this.#sendRound());
    this.#eagerTimer = deadlines.add(Infinity, () => this.#pushFresh());
  }

  /** Schedules the next round and the next news if there is something to send. */
  wake(): void {
    const core = this.#core;
    if (core.members.size < 2) return;
    if (!core.hasBroadcasts) return this.#roundTimer.clear();
    const { gossipIntervalMs, gossipNodes } = core.config.profile;
    if (gossipIntervalMs <= 0 || gossipNodes < 1) return;
    if (!this.#roundTimer.isSet) {
      // After a pause, the first round comes as soon as it would on average without one.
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

  /** Whether all news that waits is about other members. */
  get #isOnlyClaims(): boolean {
    const core = this.#core;
    return !core.hasFresh("own") && !core.host.hasFreshPriority();
  }

  /** One round. The engine calls `wake` again if broadcasts are left. */
  #sendRound(): void {
    const core = this.#core;
    const { gossipNodes } = core.config.profile;
    this.#lastRoundMs = core.nowMs;
    // News that waits for the budget goes out now, and must not miss the ring.
    const unackedSides = core.host.unackedSides();
    const sides = core.hasFresh("others") ? BOTH_SIDES : unackedSides;
    const reachesLegacyPeers = core.hasFresh("others") ||
      core.hasFresh("own") ||
      (unackedSides & LEGACY_PEERS) > 0;
    const legacyPeers = reachesLegacyPeers ? this.#pickLegacyPeers() : [];
    const targets = this.#pickTargets(gossipNodes, legacyPeers, sides);
    this.#send(targets, "any", legacyPeers.length > 0);
  }

  /** Sends what was never sent, as far as the budget goes. */
  #pushFresh(): void {
    const core = this.#core;
    const { gossipNodes } = core.config.profile;
    this.#eagerFromMs = core.nowMs + EAGER_PAUSE_MS;
    if (core.hasFresh("own")) {
      // The other half is for the news that we pass on.
      const share = Math.floor(this.#budget.available(core.nowMs) / 2);
      const count = Math.min(share, OWN_TARGETS_MAX);
      this.#pushWithinBudget(Math.max(count, gossipNodes), "own");
    }
    // Without older broadcasts: our neighbours have those, and each copy counts.
    if (core.hasFresh("others")) {
      // Where the origin cannot reach all members directly, more depends on us.
      const isLarge = core.members.liveCount > 1 + OWN_TARGETS_MAX;
      this.#pushWithinBudget(gossipNodes + Number(isLarge), "others");
    }
  }

  #pushWithinBudget(count: number, which: TakeOptions["which"]): void {
    const { nowMs } = this.#core;
    const legacyPeers = this.#pickLegacyPeers();
    const targets = this.#pickTargets(count, legacyPeers);
    const { length } = targets;
    const { burst, perSecond } = this.#eagerRate;
    const reserved = this.#isOnlyClaims ? PRIORITY_SHARE * burst : 0;
    if (length > 0 && this.#budget.has(length + reserved, nowMs)) {
      this.#budget.take(length, nowMs);
      return this.#send(targets, which, legacyPeers.length > 0);
    }
    const laterMs = nowMs + 1_000 * count / perSecond;
    if (reserved > 0) this.#claimsFromMs = laterMs;
    else this.#eagerFromMs = laterMs;
  }

  /** Our neighbours on the ring, the others in our care, and random members up to the count. */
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
   * The members in our care that do not echo. Of very many, random ones, and always those next
   * to us: some releases of ours do not say that they echo, and count on the members next to
   * them.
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
      // The dead do not pass anything on.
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
