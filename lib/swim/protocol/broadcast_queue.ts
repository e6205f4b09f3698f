/**
 * The queue of messages to gossip. Each message is sent a limited number of times.
 *
 * A packet takes the least-sent messages first. Among equals it takes the longest, which is the
 * hardest to fit, and then the newest by Lamport time or arrival. A message is *fresh* until its
 * first transmission, and our own fresh messages go before those that we forward. A named broadcast
 * replaces the queued broadcast of the same name.
 *
 * Within a packet, messages with a Lamport time are sorted newest first. HashiCorp's agents handle
 * a packet from its end, so they get the messages in the original order.
 *
 * When the queue exceeds `depthMax`, the most-sent, shortest, oldest broadcast is dropped. A
 * broadcast may also expire, because it would otherwise wait for as long as there is no member to
 * send it to. A broadcast is *finished* when it was sent often enough, replaced or dropped, or has
 * expired. `drainFinished` then returns the token with which it was queued.
 *
 * A copy that comes back from another member counts as a transmission, because it shows that the
 * message spreads without us. Source: counter-based rumor spreading (Demers et al. 1987, section
 * 1.4). A `DeliveryTracker` may finish a message even earlier.
 *
 * Source of everything else: memberlist `queue.go` (TransmitLimitedQueue).
 */

import { packBytes } from "../../kit/small_bytes.ts";
import { SortedList } from "../../kit/sorted_list.ts";
import { COMPOUND_PART_BYTES } from "../../wire/compound.ts";

/**
 * How many times a broadcast is gossiped before it is dropped.
 *
 * Grows with the logarithm of the cluster, so that every member hears an update
 * with high probability while the load per node stays flat:
 *
 *     ceil(log10(members + 1)) * retransmitMult
 *
 * Source: SWIM (Das et al. 2002), section 4.1; base 10 as memberlist has it, so
 * that mixed clusters spread updates at one rate.
 *
 * @param members cluster size including ourselves
 */
export function retransmitLimit(
  members: number,
  retransmitMult: number,
): number {
  return Math.ceil(Math.log10(members + 1)) * retransmitMult;
}

/** Whether this node created a message ("own") or forwards it ("others"). */
export type Origin = "own" | "others";

/** Describes the packet that `take` fills with broadcasts. */
export interface TakeOptions {
  /**
   * Which broadcasts qualify: all, those that were sent before, or the fresh ones of one origin.
   */
  readonly which: "any" | "sent" | Origin;
  /** Free space in the packet, bytes. Each message also needs its entry in the compound header. */
  readonly roomBytes: number;
  /** How many members get the packet; each counts as a transmission. */
  readonly copies: number;
  /** Cluster size including ourselves, for the transmission limit. */
  readonly members: number;
  /** Passed on to `DeliveryTracker.sent`. */
  readonly reachesLegacyPeers?: boolean;
}

/** Returns the space that messages take in a compound packet, bytes. */
export function sizeInPacket(messages: readonly Uint8Array[]): number {
  return messages.reduce(
    (sum, { length }) => sum + length + COMPOUND_PART_BYTES,
    0,
  );
}

/** Returns the key of an unnamed broadcast. Messages with equal bytes have the same key. */
export function keyOfMessage(bytes: Uint8Array): string {
  return packBytes(bytes);
}

/** Follows unnamed broadcasts by their keys, and says when one needs no further transmission. */
export interface DeliveryTracker {
  begin(key: string): void;
  sent(key: string, reachesLegacyPeers: boolean): void;
  isAcked(key: string): boolean;
  end(key: string): void;
}

interface Entry<Token> {
  /** The name of a named broadcast, or else the result of `keyOfMessage`. */
  readonly key: string;
  readonly bytes: Uint8Array;
  /** The length of `bytes`, cached for sorting. */
  readonly length: number;
  readonly token: Token | undefined;
  /** A counter that rises with each queued broadcast. It breaks ties in the sort order. */
  readonly order: number;
  readonly ltime: bigint;
  readonly expiresMs: number;
  /** How often the message was sent. Our own fresh messages have -1, so that they go first. */
  transmits: number;
}

/** The values of `Entry.transmits` that each value of `TakeOptions.which` selects. */
const TRANSMIT_RANGES = {
  own: { first: -1, last: -1 },
  others: { first: 0, last: 0 },
  sent: { first: 1, last: Infinity },
  any: { first: -1, last: Infinity },
} as const;

/**
 * Counts the waiting messages of several queues together. A node checks all its queues for
 * work after each input, so it reads these totals instead. Only `BroadcastQueue` writes them.
 */
export class Backlog {
  size = 0;
  /** The numbers of fresh messages, by origin. */
  own = 0;
  others = 0;
}

export interface BroadcastQueueOptions {
  readonly retransmitMult: number;
  /** Transmissions beyond `retransmitLimit`. */
  readonly extraTransmits?: number;
  /** Maximum number of broadcasts kept, at least 1. */
  readonly depthMax: number;
  /** Longest message that fits any packet, bytes. A longer one is finished at once. */
  readonly messageBytesMax?: number;
  /** Broadcasts under this name are our own. */
  readonly ownName?: string;
  readonly tracker?: DeliveryTracker;
  /** The totals to which this queue adds its messages. */
  readonly backlog?: Backlog;
}

/** Sorts entries by Lamport time, the highest first. */
function compareTimes(a: Entry<unknown>, b: Entry<unknown>): number {
  return a.ltime === b.ltime ? 0 : a.ltime > b.ltime ? -1 : 1;
}

/** Whether `a` is sent after `b`. */
function hasLowerPriority(a: Entry<unknown>, b: Entry<unknown>): boolean {
  const worse = b.transmits - a.transmits || a.length - b.length ||
    compareTimes(b, a) ||
    a.order - b.order;
  return worse < 0;
}

export interface QueueOptions<Token = () => void> {
  /** Returned by `drainFinished` once the message is finished. */
  readonly token?: Token | undefined;
  /** From this instant on, `expire` drops the message, ms. By default it never expires. */
  readonly expiresMs?: number;
  readonly ltime?: bigint;
  /** The result of `keyOfMessage`, if the caller has it already. */
  readonly key?: string | undefined;
}

/** @typeParam Token what to do once a message is finished */
export class BroadcastQueue<Token = () => void> {
  readonly #options: BroadcastQueueOptions;
  readonly #backlog: Backlog;
  /** Sorted by priority; the entry to send next comes last. */
  readonly #sorted = new SortedList<Entry<Token>>(hasLowerPriority);
  readonly #byKey = new Map<string, Entry<Token>>();
  #size = 0;
  #ownFreshCount = 0;
  #nextOrder = 0;
  /** The transmission limit, as computed for the latest packet. */
  #limit = 0;
  #finished: Token[] | undefined;
  /** No broadcast expires before this instant, ms. */
  #nextExpiryMs = Infinity;

  constructor(options: BroadcastQueueOptions) {
    this.#options = options;
    this.#backlog = options.backlog ?? new Backlog();
  }

  get size(): number {
    return this.#size;
  }

  /** How many of our own messages wait for their first transmission. */
  get ownFreshCount(): number {
    return this.#ownFreshCount;
  }

  /** Whether any message waits for its first transmission. */
  get hasFresh(): boolean {
    return this.#size > 0 && (this.#sorted.last as Entry<Token>).transmits <= 0;
  }

  /** Queues a message that replaces the one waiting under the same name. */
  queueNamed(name: string, bytes: Uint8Array, token?: Token): void {
    this.withdraw(name);
    const origin = name === this.#options.ownName ? "own" : "others";
    this.#queue(name, bytes, origin, { token });
  }

  /**
   * Finishes a broadcast if it is still queued.
   *
   * @param key its name, or the result of `keyOfMessage`
   */
  withdraw(key: string): void {
    const entry = this.#byKey.get(key);
    if (entry !== undefined) this.#finish(this.#remove(entry));
  }

  /**
   * Queues an unnamed message. Does nothing if an equal message is already queued.
   *
   * @param bytes the message; the queue keeps this array, so it must not change
   */
  queue(
    bytes: Uint8Array,
    origin: Origin,
    options: QueueOptions<Token> = {},
  ): void {
    const { key = keyOfMessage(bytes) } = options;
    if (this.#byKey.has(key)) return;
    this.#options.tracker?.begin(key);
    this.#queue(key, bytes, origin, options);
  }

  /**
   * Counts a copy that came from another member as one transmission.
   *
   * @param key the result of `keyOfMessage`
   */
  heard(key: string): void {
    const entry = this.#byKey.get(key);
    // A fresh message must still be forwarded once, because other members may rely on us for it.
    if (entry === undefined || entry.transmits <= 0) return;
    this.#transmitted(this.#remove(entry), 1);
  }

  /** Takes messages for one packet and counts its transmissions. */
  take(options: TakeOptions): Uint8Array[] {
    if (this.#size === 0) return [];
    const { which, roomBytes, copies, members, reachesLegacyPeers = false } =
      options;
    const { retransmitMult, extraTransmits = 0, tracker } = this.#options;
    this.#limit = retransmitLimit(members, retransmitMult) + extraTransmits;
    const taken: Entry<Token>[] = [];
    let freeBytes = roomBytes - COMPOUND_PART_BYTES;
    let transmits: number = TRANSMIT_RANGES[which].first;
    // Matches entries with the current transmit count that fit, and all with a higher count.
    const mayFollow = (entry: Entry<Token>) =>
      entry.transmits > transmits ||
      (entry.transmits === transmits && entry.length <= freeBytes);
    for (let entry; (entry = this.#sorted.findLast(mayFollow));) {
      transmits = entry.transmits;
      if (transmits > TRANSMIT_RANGES[which].last) break;
      if (entry.length > freeBytes) continue;
      freeBytes -= entry.length + COMPOUND_PART_BYTES;
      taken.push(this.#remove(entry));
    }
    // The entries are queued again only now, so that the loop above takes no message twice.
    for (const entry of taken) {
      tracker?.sent(entry.key, reachesLegacyPeers);
      this.#transmitted(entry, copies);
    }
    return taken.sort(compareTimes).map(({ bytes }) => bytes);
  }

  /** Drops the broadcasts that have expired. This is cheap until the earliest expiry is due. */
  expire(nowMs: number): void {
    if (nowMs < this.#nextExpiryMs) return;
    this.#nextExpiryMs = Infinity;
    for (const entry of this.#byKey.values()) {
      if (entry.expiresMs <= nowMs) this.#finish(this.#remove(entry));
      else this.#nextExpiryMs = Math.min(this.#nextExpiryMs, entry.expiresMs);
    }
  }

  /** Drops the least useful broadcasts until at most `keep` are left. */
  prune(keep: number): void {
    while (this.#size > keep) {
      this.#finish(this.#remove(this.#sorted.first as Entry<Token>));
    }
  }

  /** Returns the tokens of the broadcasts that have finished since the last call. */
  drainFinished(): readonly Token[] {
    const finished = this.#finished ?? [];
    this.#finished = undefined;
    return finished;
  }

  #queue(
    key: string,
    bytes: Uint8Array,
    origin: Origin,
    { token, expiresMs = Infinity, ltime = 0n }: QueueOptions<Token>,
  ): void {
    const { messageBytesMax = Infinity, depthMax } = this.#options;
    const { length } = bytes;
    const order = this.#nextOrder++;
    const transmits = TRANSMIT_RANGES[origin].first;
    const entry = {
      key,
      bytes,
      length,
      token,
      order,
      ltime,
      expiresMs,
      transmits,
    };
    if (length > messageBytesMax) {
      this.#finish(entry);
      return;
    }
    this.#nextExpiryMs = Math.min(this.#nextExpiryMs, expiresMs);
    this.#byKey.set(key, entry);
    this.#insert(entry);
    this.prune(depthMax);
  }

  /** Counts transmissions of a removed entry, and either queues it again or finishes it. */
  #transmitted(entry: Entry<Token>, copies: number): void {
    entry.transmits = Math.max(entry.transmits, 0) + copies;
    const isAcked = this.#options.tracker?.isAcked(entry.key) ?? false;
    if (entry.transmits < this.#limit && !isAcked) this.#insert(entry);
    else this.#finish(entry);
  }

  #insert(entry: Entry<Token>): void {
    this.#sorted.add(entry);
    this.#count(entry, 1);
  }

  #remove(entry: Entry<Token>): Entry<Token> {
    this.#sorted.delete(entry);
    this.#count(entry, -1);
    return entry;
  }

  #count({ transmits }: Entry<Token>, change: 1 | -1): void {
    this.#size += change;
    this.#backlog.size += change;
    if (transmits < 0) {
      this.#backlog.own += change;
      this.#ownFreshCount += change;
    } else if (transmits === 0) {
      this.#backlog.others += change;
    }
  }

  /** Forgets an entry that was removed. */
  #finish({ key, token }: Entry<Token>): void {
    this.#byKey.delete(key);
    this.#options.tracker?.end(key);
    if (token !== undefined) (this.#finished ??= []).push(token);
  }
}
