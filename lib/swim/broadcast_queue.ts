/**
 * Messages waiting to be gossiped, each a limited number of times.
 *
 * A packet takes the least-sent messages; among equals the longest (they are the hardest to
 * fit), then the newest. Of those never sent, our own go first. A named broadcast replaces the
 * one queued under the same name.
 *
 * Messages with a Lamport time leave in the order of these times, the newest first. HashiCorp's
 * agents handle a packet from its end, so they get them as they were sent.
 *
 * Beyond `depthMax`, the most-sent, shortest, oldest broadcast is dropped. A broadcast may also
 * expire, because it would otherwise wait for as long as there is no member to send it to. A
 * broadcast that was sent often enough, replaced, dropped or has expired is *finished*; whoever
 * queued it with a token learns so from `drainFinished`.
 *
 * A copy that comes back from another member counts as a transmission, because the message is
 * on its way without us. `implicit_acks.ts` may end it early. Source: counter-based rumor spreading
 * (Demers et al. 1987, section 1.4).
 *
 * Source of the rest: memberlist `queue.go` (TransmitLimitedQueue).
 */

import { SortedList } from "../kit/sorted_list.ts";
import { COMPOUND_PART_BYTES } from "../wire/compound.ts";
import type { ImplicitAcks } from "./implicit_acks.ts";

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

/** Whose message it is: one that starts with us, or one that we pass on. */
export type Origin = "own" | "others";

/** A packet to be filled with broadcasts. */
export interface TakeOptions {
  /** Which broadcasts: any, those sent before, or those of one origin that were never sent. */
  readonly which: "any" | "sent" | Origin;
  /** How much the messages may take, with what each costs in a packet, bytes. */
  readonly roomBytes: number;
  /** How many members get the packet; each counts as a transmission. */
  readonly copies: number;
  /** Cluster size including ourselves, for the transmission limit. */
  readonly members: number;
  /** Whether it goes to the members in our care that do not echo, see `hash_ring.ts`. */
  readonly reachesLegacyPeers?: boolean;
}

/** Room that messages take in a packet, bytes. */
export function sizeInPacket(messages: readonly Uint8Array[]): number {
  return messages.reduce(
    (sum, { length }) => sum + length + COMPOUND_PART_BYTES,
    0,
  );
}

interface Entry<Token> {
  /** Its name, or else its bytes. */
  readonly key: string | Uint8Array;
  readonly bytes: Uint8Array;
  /** Of `bytes`; kept here because the order is by it. */
  readonly length: number;
  readonly token: Token | undefined;
  /** Rises with every broadcast queued; never reset, so no two are alike. */
  readonly order: number;
  readonly ltime: bigint;
  readonly expiresMs: number;
  /** How often it was sent; before the first time, see `TRANSMIT_RANGES`. */
  transmits: number;
}

/** The first and the last tier of each selection. Those never sent are in the first two. */
const TRANSMIT_RANGES = {
  own: { first: -1, last: -1 },
  others: { first: 0, last: 0 },
  sent: { first: 1, last: Infinity },
  any: { first: -1, last: Infinity },
} as const;

/** What waits in some queues together. A node asks after each input, and has seven queues. */
export class Backlog {
  size = 0;
  /** Those that were never sent, by origin. */
  own = 0;
  others = 0;
}

export interface BroadcastQueueOptions {
  readonly retransmitMult: number;
  /** Transmissions beyond `retransmitLimit`. */
  readonly extraTransmits?: number;
  /** Most broadcasts kept, at least 1. */
  readonly depthMax: number;
  /** Longest message that fits any packet, bytes. A longer one is finished at once. */
  readonly messageBytesMax?: number;
  /** Broadcasts under this name are our own. */
  readonly ownName?: string;
  /** Knows which messages need not be sent any more. */
  readonly implicitAcks?: ImplicitAcks;
  /** Counts what waits here. */
  readonly backlog?: Backlog;
}

/** Negative if the Lamport time of `a` is higher. */
function compareTimes(a: Entry<unknown>, b: Entry<unknown>): number {
  return a.ltime === b.ltime ? 0 : a.ltime > b.ltime ? -1 : 1;
}

/** Whether `b` is the better one to send than `a`. */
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
}

/** @typeParam Token what to do once a message is finished */
export class BroadcastQueue<Token = () => void> {
  readonly #options: BroadcastQueueOptions;
  readonly #backlog: Backlog;
  /** The best entry comes last. */
  readonly #sorted = new SortedList<Entry<Token>>(hasLowerPriority);
  readonly #byKey = new Map<string | Uint8Array, Entry<Token>>();
  #size = 0;
  #nextOrder = 0;
  /** Transmissions of each message, as of the last packet. */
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

  /** Whether a message was never sent. */
  get hasFresh(): boolean {
    return this.#size > 0 && (this.#sorted.last as Entry<Token>).transmits <= 0;
  }

  /** Queues a message that replaces the one waiting under the same name. */
  queueNamed(name: string, bytes: Uint8Array, token?: Token): void {
    this.withdraw(name);
    const origin = name === this.#options.ownName ? "own" : "others";
    this.#queue(name, bytes, origin, { token });
  }

  /** Takes back a broadcast, if it still waits. @param key its name, or the very array queued */
  withdraw(key: string | Uint8Array): void {
    const entry = this.#byKey.get(key);
    if (entry !== undefined) this.#finish(this.#remove(entry));
  }

  /** Queues a message that stands for itself, unless this very array waits. @param bytes kept */
  queue(
    bytes: Uint8Array,
    origin: Origin,
    options: QueueOptions<Token> = {},
  ): void {
    if (this.#byKey.has(bytes)) return;
    this.#options.implicitAcks?.begin(bytes);
    this.#queue(bytes, bytes, origin, options);
  }

  /** A copy of a message came from another member. @param bytes the very array that was queued */
  heard(bytes: Uint8Array): void {
    const entry = this.#byKey.get(bytes);
    // One that was never sent is sent first: an echo may come from a single member.
    if (entry === undefined || entry.transmits <= 0) return;
    this.#transmitted(this.#remove(entry), 1);
  }

  /** Takes messages for one packet and counts its transmissions. */
  take(options: TakeOptions): Uint8Array[] {
    if (this.#size === 0) return [];
    const { which, roomBytes, copies, members, reachesLegacyPeers = false } =
      options;
    const { retransmitMult, extraTransmits = 0, implicitAcks } = this.#options;
    this.#limit = retransmitLimit(members, retransmitMult) + extraTransmits;
    const taken: Entry<Token>[] = [];
    let freeBytes = roomBytes - COMPOUND_PART_BYTES;
    let transmits: number = TRANSMIT_RANGES[which].first;
    // Finds the best entry of this tier that fits, or else the best one of a later tier.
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
    // Put back only now, so that no message is taken twice.
    for (const entry of taken) {
      implicitAcks?.sent(entry.bytes, reachesLegacyPeers);
      this.#transmitted(entry, copies);
    }
    return taken.sort(compareTimes).map(({ bytes }) => bytes);
  }

  /** Drops the broadcasts that have expired. Costs one comparison while none can have. */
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

  /** Tokens of the broadcasts finished since the last call. */
  drainFinished(): readonly Token[] {
    const finished = this.#finished ?? [];
    this.#finished = undefined;
    return finished;
  }

  #queue(
    key: string | Uint8Array,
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
    if (length > messageBytesMax) return this.#finish(entry);
    this.#nextExpiryMs = Math.min(this.#nextExpiryMs, expiresMs);
    this.#byKey.set(key, entry);
    this.#insert(entry);
    this.prune(depthMax);
  }

  /** Counts transmissions of an entry that was removed, and puts it back if any are left. */
  #transmitted(entry: Entry<Token>, copies: number): void {
    entry.transmits = Math.max(entry.transmits, 0) + copies;
    const isAcked = this.#options.implicitAcks?.isAcked(entry.bytes) ?? false;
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
    if (transmits < 0) this.#backlog.own += change;
    else if (transmits === 0) this.#backlog.others += change;
  }

  /** Forgets an entry that was removed. */
  #finish({ key, bytes, token }: Entry<Token>): void {
    this.#byKey.delete(key);
    this.#options.implicitAcks?.end(bytes);
    if (token !== undefined) (this.#finished ??= []).push(token);
  }
}
