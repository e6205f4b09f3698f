/**
 * Limits on what peers can make us send, in addition to those of the protocol.
 *
 * The source of a packet can be forged, and many packets name the address to answer. So a
 * stranger could use a node to flood a third party. The numbers are far above what members ask
 * of each other. Budgets *per destination* protect a single victim. Those *over all* hold when
 * an attacker names a new destination in every packet.
 *
 * Source: our own.
 */

import type { BudgetRate } from "../kit/budget.ts";

/** Budgets for one destination, and for all together. */
export interface ReplyRates {
  readonly perDestination: BudgetRate;
  readonly overAll: BudgetRate;
}

/** See `SWIM_LIMITS` for the numbers and `replies.ts` for how they are used. */
export interface SwimLimits {
  /**
   * Whether to believe the source address in a ping only if the member named with it has
   * announced it. With `false`, every named address is believed, strangers get the same answers
   * as members, and stale accusations are answered from any address.
   */
  readonly believesMembersOnly: boolean;
  /** How many pings, indirect pings and stale accusations of one packet are answered, each. */
  readonly repliesPerPacket: number;
  /** Acks, nacks and relayed pings with gossip and our coordinate; further ones go without. */
  readonly fullReplies: ReplyRates;
  /** Relayed pings, by the address that asks. Beyond this they are not sent. */
  readonly relayedPings: ReplyRates;
  /** Relayed pings to addresses that do not belong to a member, over all. */
  readonly strangerPings: BudgetRate;
  /** Direct answers to members that pass on outdated accusations. */
  readonly staleClaims: ReplyRates;
  /** Checks whether a member has crashed because another one suspects it. */
  readonly verifications: ReplyRates;
  /** Acks and answers to queries, by the member that asked. */
  readonly queryReplies: ReplyRates;
  /**
   * Queries between members that are answered, by the member that asked. Others are dropped.
   * Looks, keys and rollouts each have a budget of this size.
   */
  readonly internalReplies: ReplyRates;
  /** Copies of these sent over relays, by the member that asked. */
  readonly queryCopies: ReplyRates;
  /** Copies that we relay for other members, by the member that they are for. */
  readonly forwards: ReplyRates;
  /** Query replies, copies and forwards, each, for addresses that are not the member's. */
  readonly strangerReplies: ReplyRates;
  /** The same as `internalReplies`, for such addresses. */
  readonly strangerInternalReplies: ReplyRates;
  /** Packets of news ahead of the rounds of gossip. With a burst of 0, news waits for those. */
  readonly news: BudgetRate;
  /** From here on, an incarnation is only believed if it is close to the known one. */
  readonly farIncarnation: number;
}

/** The default limits. */
export const SWIM_LIMITS: SwimLimits = {
  believesMembersOnly: true,
  // Members put one ping in a packet, next to gossip. Of several, the first is
  // answered, so that the sender learns that we are alive.
  repliesPerPacket: 1,
  // Each member probes one other per second. So we get one ping a second on average,
  // and from a single member one in as many seconds as there are members. Two nodes
  // alone reach 1 a second, or 6 during a leave that awaits its receipt.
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
  // neighbours on average.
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
  // A member runs one vote about its name and one key change at a time, and a rollout looks
  // at its members five times a second at most. The budget over all is for a failing check
  // that a thousand members ask about, each once in 5 s.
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
  // A node with a duplicate name counts as a stranger too, and starts a vote about the
  // name now and then.
  strangerInternalReplies: {
    perDestination: { perSecond: 1, burst: 4 },
    overAll: { perSecond: 16, burst: 32 },
  },
  // The burst covers our own news to 32 members and some that we pass on. The rate
  // covers an event every 300 ms anywhere in the cluster. In a storm, it adds one packet
  // to each one of the rounds, and news is as fast as in rounds alone.
  news: { perSecond: 15, burst: 100 },
  // A member would need 68 years of changing its tags every second to get here.
  farIncarnation: 2 ** 31,
};

/**
 * Requests to ping and dial a member that may be silent, by that member. Each costs three dials
 * at most. A member is probed once a second, and a finder asks five witnesses. If half of a
 * cluster goes silent, each survivor is asked about 10 times a second.
 */
export const WITNESS_REQUESTS: ReplyRates = {
  perDestination: { perSecond: 2, burst: 4 },
  overAll: { perSecond: 20, burst: 60 },
};

/**
 * Notices of silence that we pass on and check, by the member that they are about. Each costs a
 * reader two pings and a dial at most. A silent member is announced every 3 s at most, and the
 * burst covers a fifth of a thousand members.
 */
export const SILENCE_NOTICES: ReplyRates = {
  perDestination: { perSecond: 0.5, burst: 3 },
  overAll: { perSecond: 20, burst: 256 },
};
