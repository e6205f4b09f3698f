/**
 * Query leases: before a member starts the handlers of a query, it asks the originator whether the
 * query is still running.
 *
 *     member ──request: nonce, own time──▶ originator
 *            ◀──grant: the same nonce and time, query age, time left, lease duration──
 *
 * A packet does not say how old it is. Gossip, a socket of a paused process or an eavesdropper may
 * deliver it much later, and a restart forgets which queries were seen. A lease grant cannot be
 * stale, because it repeats our nonce. It gives two guarantees, without synchronized clocks:
 *
 * - **At most once.** A query that began before this process is not run.
 * - **Never late.** The lease counts from our request, so it ends earlier here than at the
 *   originator. The originator reports nothing about this member until the lease has expired
 *   (`result_collector.ts`).
 *
 * Requests are repeated with backoff. From the third one on, another member relays a copy of both
 * messages, for paths that are broken in one place. `arrival.ts` decides which queries need this.
 *
 * Source of leases: Gray and Cheriton, "Leases" (1989).
 */

import type { Timer } from "../../kit/deadlines.ts";
import {
  decodeLeaseMessage,
  encodeLeaseMessage,
  LEASE_ID_BIT,
  type LeaseMessage,
} from "../../wire/query_results.ts";
import { type QueryResponse, ResponseFlag } from "../../wire/serf_messages.ts";
import type { SerfCore } from "../core.ts";
import type { QueryEvent } from "../event.ts";
import type { ReplySender } from "./reply_sender.ts";

type Lease = NonNullable<LeaseMessage["lease"]>;

/** Maximum number of pending lease requests. Beyond this, the oldest fails. */
const PENDING_MAX = 1_024;
/** The longest wait for a lease, and between two requests, ms. */
const WAIT_MS_MAX = 60_000;
const PAUSE_MS_MAX = 2_000;
const BACKOFF = 1.25;
/** How many requests are sent directly before relays are also used. */
const DIRECT_TRIES = 2;

/**
 * The result of a lease request. `deadlineMs` is the originator's deadline, or slightly earlier, on
 * the local clock. `isRelayed` says that the direct requests got no response.
 */
export type LeaseResult =
  | {
    readonly kind: "granted";
    readonly deadlineMs: number;
    readonly isRelayed?: boolean;
  }
  | { readonly kind: "beforeJoin" | "over" | "unanswered" };

export interface LeaseRequestOptions {
  /** When to give up, ms. */
  readonly untilMs: number;
  /**
   * Whether the query has turned out to need no lease. The request then succeeds with the query's
   * own deadline.
   */
  isCleared?(): boolean;
  /** Whether the originator supports lease requests, as far as we know; true by default. */
  mayAsk?(): boolean;
  onEnd(decision: LeaseResult): void;
}

interface PendingLease extends LeaseRequestOptions {
  readonly query: QueryEvent;
  readonly nonce: number;
  readonly timer: Timer;
  tries: number;
}

export class QueryLeases {
  readonly #core: SerfCore;
  readonly #replySender: ReplySender;
  /** By nonce, oldest first. */
  readonly #pending = new Map<number, PendingLease>();
  #startedMs = -Infinity;
  #joinedMs = -Infinity;

  constructor(core: SerfCore, replySender: ReplySender) {
    this.#core = core;
    this.#replySender = replySender;
  }

  /** Call this when the node starts. */
  start(): void {
    this.#startedMs = this.#core.nowMs;
  }

  /**
   * Call this when the first state of another member has arrived.
   *
   * @param sentMs when we sent it ours. From then on it may know us, and send us queries
   */
  joined(sentMs: number): void {
    this.#joinedMs = sentMs;
    for (const pending of [...this.#pending.values()]) this.#request(pending);
  }

  // --- The member ---------------------------------------------------------------

  /** Requests a lease. For a query of our own, `onEnd` is called before this returns. */
  request(query: QueryEvent, options: LeaseRequestOptions): void {
    const { deadlines, nowMs, random } = this.#core;
    const [oldest] = this.#pending.values();
    if (oldest !== undefined && this.#pending.size >= PENDING_MAX) {
      this.#end(oldest, { kind: "unanswered" });
    }
    let nonce = random.uint32();
    while (this.#pending.has(nonce)) nonce = random.uint32();
    const pending: PendingLease = {
      ...options,
      untilMs: Math.min(options.untilMs, nowMs + WAIT_MS_MAX),
      query,
      nonce,
      timer: deadlines.add(Infinity, () => this.#request(pending)),
      tries: 0,
    };
    this.#pending.set(nonce, pending);
    this.#request(pending);
  }

  #request(pending: PendingLease): void {
    const { config, nowMs, random } = this.#core;
    const { query, nonce, untilMs } = pending;
    if (pending.isCleared?.()) {
      const { deadlineMs } = query;
      return this.#end(pending, { kind: "granted", deadlineMs });
    }
    if (nowMs >= untilMs) return this.#end(pending, { kind: "unanswered" });
    const firstMs = config.swim.profile.probeTimeoutMs / 2;
    const pauseMs = Math.min(firstMs * BACKOFF ** pending.tries, PAUSE_MS_MAX);
    // The jitter keeps the members of a large cluster from overflowing the originator's socket
    // again.
    const atMs = nowMs + pauseMs * (1 - random.fraction() / 4);
    pending.timer.set(Math.min(atMs, untilMs));
    const isRelayed = pending.tries++ >= DIRECT_TRIES;
    if (pending.mayAsk?.() === false) return;
    const request = { nonce, sentMs: nowMs, isRelayed };
    this.#send(query, ResponseFlag.leaseRequest, request, "charged");
  }

  /**
   * Handles the originator's response. A duplicate or late response matches no pending request, and
   * is ignored.
   */
  handleLeaseResponse({ ltime, payload }: QueryResponse): void {
    const { nowMs } = this.#core;
    const message = this.#core.read(() => decodeLeaseMessage(payload));
    const pending = message && this.#pending.get(message.nonce);
    if (message === undefined || pending?.query.ltime !== ltime) return;
    const { sentMs, lease, isRelayed } = message;
    if (lease === undefined) return this.#end(pending, { kind: "over" });
    // The originator has read its clock at some instant between our request and now.
    const earliestMs = sentMs - lease.ageMs;
    const latestMs = nowMs - lease.ageMs;
    // A member that joins us knows us up to a round trip before we have merged its state.
    const joinedMs = this.#joinedMs - (nowMs - sentMs);
    if (latestMs < Math.max(this.#startedMs, joinedMs)) {
      return this.#end(pending, { kind: "beforeJoin" });
    }
    // If the response was too slow to establish both guarantees, the next request decides.
    const deadlineMs = Math.min(
      sentMs + lease.leftMs,
      pending.query.deadlineMs,
    );
    const isInTime = nowMs < Math.min(sentMs + lease.durationMs, deadlineMs);
    if (earliestMs >= this.#startedMs && isInTime) {
      this.#end(pending, { kind: "granted", deadlineMs, isRelayed });
    }
  }

  #end(pending: PendingLease, decision: LeaseResult): void {
    pending.timer.close();
    this.#pending.delete(pending.nonce);
    pending.onEnd(decision);
  }

  // --- The originator -----------------------------------------------------------

  /**
   * Responds to a member's lease request, at the address that this member has announced.
   *
   * @param grant returns the lease for a query that this node originated, or `undefined` if it is
   *   over
   */
  handleRequest(
    { ltime, id, from, payload }: QueryResponse,
    grant: (ltime: bigint, id: number, member: string) => Lease | undefined,
  ): void {
    const core = this.#core;
    const node = core.memberTable.entry(from)?.node;
    const request = core.read(() => decodeLeaseMessage(payload));
    if (node === undefined || request === undefined) return;
    const queryId = (id & ~LEASE_ID_BIT) >>> 0;
    const lease = grant(ltime, queryId, from);
    const { nonce, sentMs, isRelayed } = request;
    this.#send(
      {
        ltime,
        id,
        sourceNode: from,
        sourceAddr: node.addr,
        sourcePort: node.port,
        relayFactor: 0,
      },
      ResponseFlag.leaseResponse,
      { nonce, sentMs, isRelayed, ...(lease && { lease }) },
      // All members of a large cluster request leases at once, which would exceed any budget.
      lease === undefined ? "charged" : "free",
    );
  }

  #send(
    to: Parameters<ReplySender["exchange"]>[0],
    flags: number,
    message: LeaseMessage,
    cost: "charged" | "free",
  ): void {
    const id = (to.id | LEASE_ID_BIT) >>> 0;
    const relayFactor = message.isRelayed ? Math.max(to.relayFactor, 1) : 0;
    const payload = encodeLeaseMessage(message);
    this.#replySender.exchange(
      { ...to, id, relayFactor },
      flags,
      payload,
      cost,
    );
  }
}
