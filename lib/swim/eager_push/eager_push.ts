/**
 * Sends each new broadcast within milliseconds, so that the rounds of gossip only repair losses.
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
 * **Rounds** repair losses. They are those of `gossip.ts`, with the same transmission limit,
 * towards which the eager push counts.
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
 * the budget, so that events, queries and leaves do not wait while many nodes join. An overloaded
 * node (`own_pauses.ts`) leaves these updates to the rounds. Pushing them would double its packets,
 * and the late acks and suspicions of an overload would cause ever more of them.
 */

import { Budget, type BudgetRate } from "../../kit/budget.ts";
import type { Timer } from "../../kit/deadlines.ts";
import { type Origin, retransmitLimit } from "../protocol/broadcast_queue.ts";
import type { SwimCore } from "../protocol/core.ts";
import type { Gossiper } from "../protocol/gossip.ts";
import type { GossipTargets } from "../protocol/hooks.ts";
import type { Descriptor, SwimRecord } from "../protocol/member.ts";
import {
  BOTH_SIDES,
  type HashRing,
  LEGACY_PEERS,
  type RingSides,
} from "../ring/hash_ring.ts";

/** Maximum number of members that get our own fresh broadcasts directly. */
const OWN_TARGETS_MAX = 32;
/** Shortest time between two eager pushes, ms, so that a burst of broadcasts shares a packet. */
const EAGER_PAUSE_MS = 3;
/**
 * Share of the budget that is reserved for our own broadcasts, and for events, queries and leaves.
 */
const PRIORITY_SHARE = 0.5;

/** What the eager push needs to know about the queues of the layer above. */
export interface EagerPushHost {
  /** Whether a message of this origin waits for its first transmission. */
  hasFresh(origin: Origin): boolean;
  /** Whether an event, a query or a leave waits for its first transmission. These have priority. */
  hasFreshPriority(): boolean;
  /** The sides of the hash ring that may lack a message that we sent, see `implicit_acks.ts`. */
  unackedSides(): RingSides;
}

/** The parts of the eager push that are in use. Only the simulator switches any off. */
export interface EagerPushFeatures {
  readonly hasNeighbours: boolean;
  readonly hasLegacyPeers: boolean;
  readonly hasImplicitAcks: boolean;
}

export class EagerPush {
  readonly #core: SwimCore;
  readonly #gossiper: Gossiper;
  readonly #ring: HashRing;
  readonly #host: EagerPushHost;
  readonly #features: EagerPushFeatures;
  readonly #isOverloaded: () => boolean;
  readonly #eagerRate: BudgetRate;
  readonly #budget: Budget;
  readonly #eagerTimer: Timer;
  /** The earliest instant of the next eager push, ms. */
  #eagerFromMs = Number.NEGATIVE_INFINITY;
  /** A further limit for an eager push that has only updates about other members, ms. */
  #claimsFromMs = Number.NEGATIVE_INFINITY;

  constructor(
    core: SwimCore,
    gossiper: Gossiper,
    ring: HashRing,
    host: EagerPushHost,
    features: EagerPushFeatures,
    isOverloaded: () => boolean,
  ) {
    this.#core = core;
    this.#gossiper = gossiper;
    this.#ring = ring;
    this.#host = host;
    this.#features = features;
    this.#isOverloaded = isOverloaded;
    this.#eagerRate = core.config.limits.news;
    this.#budget = new Budget(this.#eagerRate);
    this.#eagerTimer = core.deadlines.add(Infinity, () => this.#pushFresh());
  }

  /** Schedules the next eager push if there is a fresh broadcast. Call it after each input. */
  wake(): void {
    if (this.#core.members.size < 2) return;
    if (!this.#hasFresh("own") && !this.#hasFresh("others")) return;
    if (this.#isOnlyClaims && this.#isOverloaded()) return;
    const fromMs = this.#isOnlyClaims
      ? Math.max(this.#eagerFromMs, this.#claimsFromMs)
      : this.#eagerFromMs;
    const atMs = Math.max(this.#core.nowMs, fromMs);
    if (atMs < this.#eagerTimer.atMs) this.#eagerTimer.set(atMs);
  }

  /** Returns on which sides the member at this address is our neighbour, so that its copy is an ack. */
  sidesOf(address: string): RingSides {
    const { self } = this.#core;
    if (self === undefined || !this.#features.hasImplicitAcks) return 0;
    return this.#ring.sidesOf(address, self.node);
  }

  /**
   * The targets of a round include the neighbours that may lack a message. A round also carries
   * fresh broadcasts that were waiting for the budget, and our neighbours and legacy peers rely on
   * getting those from us.
   */
  roundTargets(): GossipTargets {
    const { gossipNodes } = this.#core.config.profile;
    const unackedSides = this.#host.unackedSides();
    const sides = this.#hasFresh("others") ? BOTH_SIDES : unackedSides;
    const needsLegacyPeers = this.#hasFresh("others") ||
      this.#hasFresh("own") ||
      (unackedSides & LEGACY_PEERS) > 0;
    const legacyPeers = needsLegacyPeers ? this.#pickLegacyPeers() : [];
    return this.#pickTargets(gossipNodes, legacyPeers, sides);
  }

  #hasFresh(origin: Origin): boolean {
    return this.#core.hasFreshClaim(origin) || this.#host.hasFresh(origin);
  }

  /** Whether all fresh broadcasts are updates about other members, which have a lower priority. */
  get #isOnlyClaims(): boolean {
    return !this.#hasFresh("own") && !this.#host.hasFreshPriority();
  }

  /** The eager push: sends fresh broadcasts, as far as the budget allows. */
  #pushFresh(): void {
    const core = this.#core;
    const { gossipNodes } = core.config.profile;
    this.#eagerFromMs = core.nowMs + EAGER_PAUSE_MS;
    if (this.#hasFresh("own")) {
      // The other half of the budget stays for the broadcasts that we forward.
      const share = Math.floor(this.#budget.available(core.nowMs) / 2);
      const count = Math.min(share, OWN_TARGETS_MAX);
      this.#pushWithinBudget(Math.max(count, gossipNodes), "own");
    }
    // Only fresh broadcasts go into this packet. Our neighbours already have the older ones, and
    // sending them again would use up their transmissions.
    if (this.#hasFresh("others")) {
      // In a large cluster the origin cannot reach all members directly, so we add one target.
      const isLarge = core.members.liveCount > 1 + OWN_TARGETS_MAX;
      this.#pushWithinBudget(gossipNodes + Number(isLarge), "others");
    }
  }

  /** Pushes to about `count` members, or postpones the push if the budget does not cover them. */
  #pushWithinBudget(count: number, which: Origin): void {
    const { nowMs } = this.#core;
    const targets = this.#pickTargets(count, this.#pickLegacyPeers());
    const { length } = targets.members;
    const { burst, perSecond } = this.#eagerRate;
    const reserved = this.#isOnlyClaims ? PRIORITY_SHARE * burst : 0;
    if (length > 0 && this.#budget.has(length + reserved, nowMs)) {
      this.#budget.take(length, nowMs);
      this.#gossiper.send(targets, which);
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
    legacyPeers: readonly Descriptor[],
    sides = BOTH_SIDES,
  ): GossipTargets {
    const { self, members } = this.#core;
    const neighbours = self === undefined || !this.#features.hasNeighbours
      ? []
      : this.#ring.neighbours(self.node, sides).slice(0, count);
    const chosen = [...neighbours, ...legacyPeers]
      .map(({ name }) => members.get(name) as SwimRecord);
    const random = this.#gossiper.pickRandom(count)
      .filter((member) => !chosen.includes(member))
      .slice(0, Math.max(0, count - chosen.length));
    return {
      members: [...chosen, ...random],
      reachesLegacyPeers: legacyPeers.length > 0,
    };
  }

  /**
   * Returns our legacy peers, or a random sample if there are very many. The two members right next
   * to us on the hash ring are always included: a member may push eagerly without announcing it,
   * and then relies on the members next to it.
   */
  #pickLegacyPeers(): Descriptor[] {
    const { self, members, random, config } = this.#core;
    if (self === undefined || !this.#features.hasLegacyPeers) return [];
    const count = retransmitLimit(members.size, config.profile.retransmitMult);
    return this.#ring.legacyPeers(self.node, { count, random });
  }
}
