/**
 * Limits on what peers can make us send, in addition to those of the protocol.
 *
 * The source of a packet can be forged, and many packets name the address to reply to. So an
 * unknown peer could use a node to flood a third party. The limits are far above normal traffic
 * between members. The *per-destination* budgets protect a single victim. The *overall* budgets
 * apply when an attacker names a new destination in every packet.
 *
 * Source: our own.
 */

import type { BudgetRate } from "../kit/budget.ts";

/**
 * Budgets for one destination, and for all together.
 *
 * @internal
 */
export interface ReplyRates {
  readonly perDestination: BudgetRate;
  readonly overAll: BudgetRate;
}

/** See `SWIM_LIMITS` for the numbers and `replies.ts` for how they are used. */
export interface SwimLimits {
  /**
   * Whether to trust the source address in a ping only if the member named in the ping has
   * announced it. With `false`, every stated address is trusted, unknown peers get the same replies
   * as members, and stale accusations are answered from any address. A stale accusation is a
   * suspect or dead message with an outdated incarnation number.
   */
  readonly believesMembersOnly: boolean;
  /** Replies per packet, counted separately for pings, indirect pings and stale accusations. */
  readonly repliesPerPacket: number;
  /**
   * Acks, nacks and relayed pings that carry gossip and our coordinate. Further ones are sent bare.
   */
  readonly fullReplies: ReplyRates;
  /** Relayed pings, by the requester's address. Beyond this they are not sent. */
  readonly relayedPings: ReplyRates;
  /** Relayed pings to addresses that do not belong to a member, in total. */
  readonly strangerPings: BudgetRate;
  /** Refutations sent directly to members that gossip stale accusations. */
  readonly staleClaims: ReplyRates;
  /**
   * Crash checks, which test whether a member's port refuses connections. They follow an accusation
   * or the closing of a watch connection (an idle TCP connection kept open to detect crashes).
   */
  readonly verifications: ReplyRates;
  /** Acks and answers to queries, by the query's originator. */
  readonly queryReplies: ReplyRates;
  /**
   * Answers to internal queries, by the query's originator. Further queries are dropped. Read-only
   * queries, key changes and rollouts each have a separate budget of this size.
   */
  readonly internalReplies: ReplyRates;
  /** Copies of query replies that we send through relays, by the query's originator. */
  readonly queryCopies: ReplyRates;
  /** Copies that we relay for other members, by the member that they are for. */
  readonly forwards: ReplyRates;
  /**
   * Query replies, copies and forwards for addresses that the named member has not announced.
   * Each of the three has a separate budget of this size.
   */
  readonly strangerReplies: ReplyRates;
  /** Answers to internal queries, for addresses that the named member has not announced. */
  readonly strangerInternalReplies: ReplyRates;
  /**
   * Packets that send new broadcasts immediately (`eager_push.ts`). With a burst of 0, broadcasts
   * wait for the next gossip round.
   */
  readonly news: BudgetRate;
  /** An incarnation at or above this value is only accepted if it is close to the known one. */
  readonly farIncarnation: number;
}

/** The default limits. */
export const SWIM_LIMITS: SwimLimits = {
  believesMembersOnly: true,
  // Members put one ping in a packet, next to gossip. If a packet has several, only the first is
  // answered, so that the sender learns that we are alive.
  repliesPerPacket: 1,
  // Each member probes one other per second. So we get one ping a second on average,
  // and from a single member one in as many seconds as there are members. Two nodes
  // alone reach 1 a second, or 6 during a leave that waits for acks.
  fullReplies: {
    perDestination: { perSecond: 10, burst: 20 },
    overAll: { perSecond: 100, burst: 200 },
  },
  // A member that gets no ack asks three others, at most once a second. If half of a
  // large cluster dies, each survivor is asked 3 times a second on average, and up to
  // 15 times by chance.
  relayedPings: {
    perDestination: { perSecond: 5, burst: 20 },
    overAll: { perSecond: 100, burst: 200 },
  },
  // We may not know a member yet that has just joined.
  strangerPings: { perSecond: 5, burst: 20 },
  // Each answer stops one member from gossiping an accusation. Without it, the gossiped
  // refutation does the same a little later. This also limits the searches of the
  // member table for the address.
  staleClaims: {
    perDestination: { perSecond: 1, burst: 3 },
    overAll: { perSecond: 20, burst: 40 },
  },
  // A live member that is suspected again and again has to refute each time, so this is
  // rare without an attack. If half of a cluster dies, each survivor has 6 dead
  // peers among its watch connections on average.
  verifications: {
    perDestination: { perSecond: 0.5, burst: 3 },
    overAll: { perSecond: 10, burst: 40 },
  },
  // Queries arrive by gossip. A packet of 1,400 bytes holds 12 of the shortest, and a
  // node gets 15 gossip packets a second on average, most of them repetitions. That
  // makes fewer than 200 new queries a second, each with an ack and an answer.
  queryReplies: {
    perDestination: { perSecond: 512, burst: 256 },
    overAll: { perSecond: 1_024, burst: 512 },
  },
  // A member runs one vote about its name and one key change at a time, and a rollout polls its
  // members at most five times a second. The total budget covers a failing check that a thousand
  // members ask about, each once in 5 s.
  internalReplies: {
    perDestination: { perSecond: 8, burst: 32 },
    overAll: { perSecond: 256, burst: 512 },
  },
  // Copies only repeat what is also sent directly. The burst covers one ack with the
  // largest relay factor, 255; the rate covers 6 queries a second with a factor of 5.
  queryCopies: {
    perDestination: { perSecond: 64, burst: 256 },
    overAll: { perSecond: 256, burst: 512 },
  },
  // For a query with relay factor f, each member relays f acks and f answers on average,
  // regardless of the cluster's size. This covers 25 queries a second with a factor of
  // 5, or a single one with a factor of 128.
  forwards: {
    perDestination: { perSecond: 256, burst: 256 },
    overAll: { perSecond: 1_024, burst: 512 },
  },
  // These are members that have just joined, and those older than Serf 0.8.6, which do
  // not send their names. 16 queries a second, each with an ack and an answer.
  strangerReplies: {
    perDestination: { perSecond: 32, burst: 32 },
    overAll: { perSecond: 64, burst: 64 },
  },
  // A node with a duplicate name counts as an unknown peer too, and starts a vote about the
  // name now and then.
  strangerInternalReplies: {
    perDestination: { perSecond: 1, burst: 4 },
    overAll: { perSecond: 16, burst: 32 },
  },
  // The burst covers our own broadcast to 32 members, and some that we forward. The rate covers an
  // event every 300 ms anywhere in the cluster. Under heavier load, the eager push at most doubles
  // the packets of the rounds, and broadcasts spread as fast as with rounds alone.
  news: { perSecond: 15, burst: 100 },
  // A member would need 68 years of changing its tags every second to get here.
  farIncarnation: 2 ** 31,
};

/**
 * Limits the unreachability checks (`unreachability_detector.ts`), per suspect. Anyone can forge a
 * suspicion, and a check costs the suspect at most 15 pings and 14 dials. The burst covers a fifth
 * of a cluster of a thousand members.
 */
export const UNREACHABILITY_CHECKS: ReplyRates = {
  perDestination: { perSecond: 0.5, burst: 3 },
  overAll: { perSecond: 20, burst: 256 },
};

/**
 * Limits the push/pulls beyond the periodic ones and those of a join (`extra_push_pulls.ts`). Any
 * peer can give us a reason for one. The burst covers two merges with another group of
 * members, each of which takes up to three push/pulls.
 */
export const EXTRA_PUSH_PULLS: BudgetRate = { perSecond: 0.2, burst: 6 };
