/**
 * Limits what peers can make us send: to which address, how much, and how often.
 *
 * Most packets that ask for an answer contain the address to answer to, and the source of a
 * packet can be forged. So we only trust an address if the named member has announced it.
 * Otherwise the answer goes to where the packet came from. Every answer is charged to budgets
 * (`limits.ts`).
 *
 * An ack is always sent, because others suspect a node that does not answer, and a flood of forged
 * pings must not cause that. But beyond the budget, the ack is no longer than the ping. An unknown
 * peer, which is an address that the named member has not announced, never gets piggybacked gossip,
 * because it could use up the transmissions that are meant for members:
 *
 *     to the member that sent the ping     ack, our coordinate, gossip
 *     to the member that the ping names    ack, our coordinate
 *     to an unknown peer                   ack, our coordinate
 *     beyond the budget of any of them     ack
 */

import { formatEndpoint, formatIp } from "../../kit/address.ts";
import { Budget, SourceBudgets } from "../../kit/budget.ts";
import type { LogLevel } from "../../kit/log.ts";
import type { Message, Ping } from "../../wire/messages.ts";
import type { SwimConfig } from "../config.ts";
import type { ReplyRates, SwimLimits } from "../limits.ts";
import type { Membership } from "../protocol/membership.ts";
import type { SwimMetrics } from "../metrics.ts";

/**
 * Maximum number of destinations that each `RateBudget` tracks separately. The total budget still
 * limits others.
 */
const DESTINATIONS_MAX = 32;

/** Counts the kinds of requests of which only a few per packet are answered. */
type RequestCounts = Record<"ping" | "indirectPing" | "staleClaim", number>;

/**
 * The budgets for internal queries. Key changes and rollouts have their own, so that read-only
 * queries cannot use them up. Each has the rates of `internalReplies`.
 */
export type InternalBudget =
  | "internalReplies"
  | "keyReplies"
  | "rolloutReplies";

/** Messages that the layer above sends because a peer asked for them. */
export type HostReply =
  | "queryReplies"
  | InternalBudget
  | "queryCopies"
  | "forwards";

/** What may be added to a reply: gossip and our coordinate, only our coordinate, or nothing. */
type Extras = "gossip" | "coordinate" | "nothing";

/** Where to send a reply, and what it may also contain. */
export interface ReplyAddress {
  readonly address: string;
  readonly carries: Extras;
}

/** The name and address of a node, as stated in a message. */
export interface NamedAddress {
  /** Empty if the message does not contain it. */
  readonly name: string;
  readonly address: string;
}

/** The part of `SwimCore` that `ReplyLimiter` uses. */
export interface ReplyingNode {
  readonly config: Pick<SwimConfig, "limits">;
  readonly members: Pick<Membership, "get" | "all">;
  readonly metrics: Pick<SwimMetrics, "repliesRefused" | "repliesShortened">;
  readonly nowMs: number;
  logRejected(level: LogLevel, text: string): void;
  sendWithBroadcasts(to: string, message: Message): void;
  sendAlone(to: string, message: Message): void;
}

/** A budget per destination and a total one; both must allow a reply. */
export class RateBudget {
  readonly #perDestination: SourceBudgets;
  readonly #totalBudget: Budget;

  constructor(
    { perDestination, overAll }: ReplyRates,
    sourcesMax = DESTINATIONS_MAX,
  ) {
    this.#perDestination = new SourceBudgets(perDestination, { sourcesMax });
    this.#totalBudget = new Budget(overAll);
  }

  /** A reply refused for its destination does not count against the total. */
  take(destination: string, nowMs: number): boolean {
    return this.#perDestination.take(destination, 1, nowMs) &&
      this.#totalBudget.take(1, nowMs);
  }
}

export class ReplyLimiter {
  readonly #node: ReplyingNode;
  readonly #limits: SwimLimits;
  readonly #full: RateBudget;
  readonly #relayedPings: RateBudget;
  readonly #unknownPeerPings: Budget;
  readonly #staleClaims: RateBudget;
  readonly #toMembers: Readonly<Record<HostReply, RateBudget>>;
  readonly #toUnknownPeers: Readonly<Record<HostReply, RateBudget>>;
  /** The requests in the current packet so far. */
  #requestCounts: RequestCounts | undefined;

  constructor(node: ReplyingNode) {
    const { limits } = node.config;
    this.#node = node;
    this.#limits = limits;
    this.#full = new RateBudget(limits.fullReplies);
    this.#relayedPings = new RateBudget(limits.relayedPings);
    this.#unknownPeerPings = new Budget(limits.strangerPings);
    this.#staleClaims = new RateBudget(limits.staleClaims);
    this.#toMembers = {
      queryReplies: new RateBudget(limits.queryReplies),
      internalReplies: new RateBudget(limits.internalReplies),
      keyReplies: new RateBudget(limits.internalReplies),
      rolloutReplies: new RateBudget(limits.internalReplies),
      queryCopies: new RateBudget(limits.queryCopies),
      forwards: new RateBudget(limits.forwards),
    };
    this.#toUnknownPeers = {
      queryReplies: new RateBudget(limits.strangerReplies),
      internalReplies: new RateBudget(limits.strangerInternalReplies),
      keyReplies: new RateBudget(limits.strangerInternalReplies),
      rolloutReplies: new RateBudget(limits.strangerInternalReplies),
      queryCopies: new RateBudget(limits.strangerReplies),
      forwards: new RateBudget(limits.strangerReplies),
    };
  }

  // --- Whether to answer ------------------------------------------------------

  /** Resets the limits per packet. */
  beginPacket(): void {
    this.#requestCounts = undefined;
  }

  /** Counts a ping, and returns whether to answer it. */
  admitPing(from: string): boolean {
    if (this.#admit("ping")) return true;
    this.#refuse(`Too many pings in one packet from=${from}`);
    return false;
  }

  /**
   * Counts an indirect ping, and returns whether to relay it.
   *
   * @param target the node that we are asked to ping
   */
  admitRelayedPing(from: string, target: NamedAddress): boolean {
    const { nowMs } = this.#node;
    if (
      this.#admit("indirectPing") && this.#relayedPings.take(from, nowMs) &&
      (this.#isMember(target) || this.#unknownPeerPings.take(1, nowMs))
    ) return true;
    this.#refuse(
      `Too many indirect pings, dropping one to ${target.address} from=${from}`,
    );
    return false;
  }

  /** Counts an outdated suspect or dead message, and returns whether to correct its sender. */
  admitStaleClaim(from: string): boolean {
    // The search comes last, so that the budget limits it too.
    const isAllowed = this.#admit("staleClaim") &&
      this.#staleClaims.take(from, this.#node.nowMs) &&
      (!this.#limits.believesMembersOnly || this.#isMemberAddress(from));
    // This is not logged, because the sender only repeats what it has received.
    if (!isAllowed) this.#node.metrics.repliesRefused.add();
    return isAllowed;
  }

  /**
   * Charges a reply of the layer above to its budget, and returns whether it may be sent.
   *
   * @param to the receiver, as the request names it
   */
  admitHostReply(kind: HostReply, to: NamedAddress): boolean {
    const budgets = this.#isMember(to) ? this.#toMembers : this.#toUnknownPeers;
    if (budgets[kind].take(to.address, this.#node.nowMs)) return true;
    this.#node.metrics.repliesRefused.add();
    return false;
  }

  #admit(request: keyof RequestCounts): boolean {
    this.#requestCounts ??= { ping: 0, indirectPing: 0, staleClaim: 0 };
    return ++this.#requestCounts[request] <= this.#limits.repliesPerPacket;
  }

  #refuse(text: string): void {
    this.#node.metrics.repliesRefused.add();
    this.#node.logRejected("WARN", text);
  }

  #isMember({ name, address }: NamedAddress): boolean {
    return !this.#limits.believesMembersOnly ||
      this.#node.members.get(name)?.address === address;
  }

  #isMemberAddress(sought: string): boolean {
    return this.#node.members.all().some(({ address }) => address === sought);
  }

  // --- Where to answer, and how much ------------------------------------------

  /**
   * Decides where to send the answer to a ping and what it may carry, and charges the budget.
   *
   * @param source the sender as the ping states it, which may be forged
   * @param from the source address of the packet
   */
  replyAddress(
    source: Pick<Ping, "sourceAddr" | "sourcePort" | "sourceNode">,
    from: string,
  ): ReplyAddress {
    const { sourceNode: name, sourceAddr, sourcePort } = source;
    const isStated = sourcePort !== 0 &&
      (sourceAddr.length === 4 || sourceAddr.length === 16);
    const address = isStated
      ? formatEndpoint(formatIp(sourceAddr), sourcePort)
      : from;
    const to = { name, address };
    if (address === from) return this.reach(to);
    // A member with several addresses may send from one and announce another.
    const reached = this.#isMember(to) ? this.reach(to) : undefined;
    if (reached === undefined || reached.carries === "nothing") {
      return { address: from, carries: "nothing" };
    }
    return this.#limits.believesMembersOnly
      ? { address, carries: "coordinate" }
      : reached;
  }

  /** Decides what a packet to `to` may contain, and charges the budget for it. */
  reach(to: NamedAddress): ReplyAddress {
    const { address } = to;
    if (this.#full.take(address, this.#node.nowMs)) {
      const carries = this.#isMember(to) ? "gossip" : "coordinate";
      return { address, carries };
    }
    this.#node.metrics.repliesShortened.add();
    return { address, carries: "nothing" };
  }

  send({ address, carries }: ReplyAddress, message: Message): void {
    if (carries === "gossip") this.#node.sendWithBroadcasts(address, message);
    else this.#node.sendAlone(address, message);
  }
}
