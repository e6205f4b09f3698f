/**
 * Spreads the replies to a query over time, if they would overflow the originator's socket.
 *
 * The eager push brings a query to all members within milliseconds, and the originator's receive
 * buffer holds a few hundred packets. Nobody repeats a reply to a plain query, so the rest would be
 * lost. Each member therefore waits for a random share of a *window*:
 *
 *     packets = replying members * (ack + response) * (1 + relay factor)
 *     window  = (packets - packets that fit the buffer) * `PACKET_MS`
 *
 * The share is drawn once for a query, so a response does not overtake its ack. The wait counts
 * from when a reply is ready, because handlers that take a second also end together.
 *
 * A member knows the originator's deadline only roughly, because it does not know how long the
 * query has travelled. So the window is at most half of the time that is left, after subtracting
 * the profile's round trip. Waiting replies are sent at once when the node leaves or shuts down.
 *
 * Queries for results are not spread: their originator requests lost packets again.
 *
 * Source: our own. IGMP spreads its reports in the same way (RFC 2236, section 3).
 */

import type { Timer } from "../../kit/deadlines.ts";
import {
  decodeFilter,
  QueryFlag,
  type QueryMessage,
} from "../../wire/serf_messages.ts";
import type { SerfCore } from "../core.ts";
import type { QueryEvent } from "../event.ts";
import { PING_QUERY } from "./member_queries.ts";

/**
 * Half of Linux's default receive buffer, bytes. The other half is for pings and other queries, and
 * for network cards whose packets take more memory.
 */
const BUFFER_BYTES = 106_496;
/** The time that the originator gets for each packet, ms. It is twice what a slow machine needs. */
const PACKET_MS = 0.5;
/** How many packets may wait. Further ones are sent at once. */
const WAITING_MAX = 1_024;

/** The fields of a query that determine how many packets a member sends. */
type ReplyShape = Pick<QueryMessage, "flags" | "name" | "relayFactor">;

/** A query that has arrived here. The object identifies it. */
type Arrived = Pick<QueryEvent, "ltime" | "id">;

interface Plan {
  readonly deadlineMs: number;
  /** How many packets all members send. */
  readonly packets: number;
  /** The share of the window that this member waits, 0 to 1. It is drawn when first needed. */
  share?: number;
}

/** How many packets the originator of a query gets from so many members. */
export function replyPackets(query: ReplyShape, members: number): number {
  const acks = Number((query.flags & QueryFlag.ack) !== 0);
  const responses = Number(query.name !== PING_QUERY);
  return members * (acks + responses) * (1 + query.relayFactor);
}

/** The time over which so many packets of this length must be spread, ms; 0 if they all fit. */
export function windowMs(packets: number, packetBytes: number): number {
  // Linux charges 832 bytes for the shortest packet, and 2,304 for a packet of 1 KiB.
  const fitting = BUFFER_BYTES / Math.max(832, 576 + 2 * packetBytes);
  return Math.max(0, packets - fitting) * PACKET_MS;
}

/**
 * How many members reply to a query at most. A tag filter counts only if the originator has stated
 * the number, because applying it to all members would be too much work for each of them.
 *
 * @param query one whose filters have matched, and so can be decoded
 * @returns `Infinity` for all members
 */
export function repliersOf(
  { repliers, filters }: {
    readonly repliers: number | undefined;
    readonly filters: readonly Uint8Array[];
  },
): number {
  if (repliers !== undefined) return repliers;
  const named = filters.map((bytes) => decodeFilter(bytes))
    .find((filter) => filter.kind === "node");
  return named?.nodes.length ?? Infinity;
}

export class ReplySpreader {
  readonly #core: SerfCore;
  readonly #plans = new WeakMap<Arrived, Plan>();
  /** The timers of the waiting replies, oldest first. */
  readonly #waiting = new Map<Timer, () => void>();

  constructor(core: SerfCore) {
    this.#core = core;
  }

  /** Notes how many packets the originator of a query will get. Other queries are not spread. */
  expect(query: QueryEvent, packets: number): void {
    if (this.#core.dependencies.without?.has("replySpreading")) return;
    this.#plans.set(query, { deadlineMs: query.deadlineMs, packets });
  }

  /** Calls `send`, now or after this member's wait, for a reply of this length. */
  schedule(query: Arrived, packetBytes: number, send: () => void): void {
    this.#after(this.#waitMs(query, packetBytes), send);
  }

  /**
   * Like `schedule`, for a response that must be up to date when it is sent.
   *
   * @param respond composes and sends the response, which is then not delayed again
   */
  postpone(query: Arrived, respond: () => void): void {
    const { queryResponseBytesMax } = this.#core.config;
    const waitMs = this.#waitMs(query, queryResponseBytesMax);
    this.#plans.delete(query);
    this.#after(waitMs, respond);
  }

  /** Sends all waiting replies. */
  flush(): void {
    for (const [timer, send] of this.#waiting) {
      this.#waiting.delete(timer);
      timer.close();
      send();
    }
  }

  #waitMs(query: Arrived, packetBytes: number): number {
    const { config, nowMs, random, state } = this.#core;
    const plan = this.#plans.get(query);
    const isFull = this.#waiting.size >= WAITING_MAX;
    if (plan === undefined || isFull || state !== "alive") return 0;
    const leftMs = plan.deadlineMs - nowMs - config.swim.profile.probeTimeoutMs;
    const spreadMs = Math.min(windowMs(plan.packets, packetBytes), leftMs / 2);
    return spreadMs > 0 ? spreadMs * (plan.share ??= random.fraction()) : 0;
  }

  #after(waitMs: number, send: () => void): void {
    if (waitMs === 0) return send();
    const { deadlines, nowMs } = this.#core;
    const timer = deadlines.add(nowMs + waitMs, () => {
      this.#waiting.delete(timer);
      send();
    });
    this.#waiting.set(timer, send);
  }
}
