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
  type Confirmation,
  CONFIRMATION_ID_BIT,
  decodeConfirmation,
  encodeConfirmation,
} from "../../wire/query_results.ts";
import { type QueryResponse, ResponseFlag } from "../../wire/serf_messages.ts";
import type { SerfCore } from "../core.ts";
import type { QueryEvent } from "../event.ts";
import type { Answers } from "./answer.ts";

type Lease = NonNullable<Confirmation["lease"]>;

/** Maximum number of pending lease requests. Beyond this, the oldest fails. */
const WAITS_MAX = 1_024;
/** The longest wait for a lease, and between two requests, ms. */
const WAIT_MS_MAX = 60_000;
const PAUSE_MS_MAX = 2_000;
const BACKOFF = 1.25;
/** How many requests are sent directly before relays are also used. */
const DIRECT_TRIES = 2;

/**
 * The result of a lease request. `deadlineMs` is the originator's deadline, or slightly earlier, on
 * the local clock.
 */
export type Verdict =
  | { readonly kind: "confirmed"; readonly deadlineMs: number }
  | { readonly kind: "beforeJoin" | "over" | "unanswered" };

export interface WaitOptions {
  /** When to give up, ms. */
  readonly untilMs: number;
  /**
   * Whether the query has turned out to need no lease. The request then succeeds with the query's
   * own deadline.
   */
  isCleared?(): boolean;
  /** Whether the originator supports lease requests, as far as we know; true by default. */
  mayAsk?(): boolean;
  onEnd(verdict: Verdict): void;
}

interface Wait extends WaitOptions {
  readonly query: QueryEvent;
  readonly nonce: number;
  readonly timer: Timer;
  tries: number;
}

export class Confirmations {
  readonly #core: SerfCore;
  readonly #answers: Answers;
  /** By nonce, oldest first. */
  readonly #waits = new Map<number, Wait>();
  #startedMs = -Infinity;
  #joinedMs = -Infinity;

  constructor(core: SerfCore, answers: Answers) {
    this.#core = core;
    this.#answers = answers;
  }

  /** Call this when the node starts. */
  start(): void {
    this.#startedMs = this.#core.nowMs;
  }

  /** Call this when the first state of another member has arrived. */
  joined(): void {
    this.#joinedMs = this.#core.nowMs;
    for (const wait of [...this.#waits.values()]) this.#request(wait);
  }

  // --- The member ---------------------------------------------------------------

  /** Requests a lease. For a query of our own, `onEnd` is called before this returns. */
  ask(query: QueryEvent, options: WaitOptions): void {
    const { deadlines, nowMs, random } = this.#core;
    const [oldest] = this.#waits.values();
    if (oldest !== undefined && this.#waits.size >= WAITS_MAX) {
      this.#end(oldest, { kind: "unanswered" });
    }
    let nonce = random.uint32();
    while (this.#waits.has(nonce)) nonce = random.uint32();
    const wait: Wait = {
      ...options,
      untilMs: Math.min(options.untilMs, nowMs + WAIT_MS_MAX),
      query,
      nonce,
      timer: deadlines.add(Infinity, () => this.#request(wait)),
      tries: 0,
    };
    this.#waits.set(nonce, wait);
    this.#request(wait);
  }

  #request(wait: Wait): void {
    const { config, nowMs, random } = this.#core;
    const { query, nonce, untilMs } = wait;
    if (wait.isCleared?.()) {
      const { deadlineMs } = query;
      return this.#end(wait, { kind: "confirmed", deadlineMs });
    }
    if (nowMs >= untilMs) return this.#end(wait, { kind: "unanswered" });
    const firstMs = config.swim.profile.probeTimeoutMs / 2;
    const pauseMs = Math.min(firstMs * BACKOFF ** wait.tries, PAUSE_MS_MAX);
    // The jitter keeps the members of a large cluster from overflowing the originator's socket
    // again.
    const atMs = nowMs + pauseMs * (1 - random.fraction() / 4);
    wait.timer.set(Math.min(atMs, untilMs));
    const isRelayed = wait.tries++ >= DIRECT_TRIES;
    if (wait.mayAsk?.() === false) return;
    const request = { nonce, sentMs: nowMs, isRelayed };
    this.#send(query, ResponseFlag.confirmationRequest, request, "charged");
  }

  /**
   * Handles the originator's response. A duplicate or late response matches no pending request, and
   * is ignored.
   */
  handleConfirmation({ ltime, payload }: QueryResponse): void {
    const { nowMs } = this.#core;
    const confirmation = this.#core.read(() => decodeConfirmation(payload));
    const wait = confirmation && this.#waits.get(confirmation.nonce);
    if (confirmation === undefined || wait?.query.ltime !== ltime) return;
    const { sentMs, lease } = confirmation;
    if (lease === undefined) return this.#end(wait, { kind: "over" });
    // The originator has read its clock at some instant between our request and now.
    const earliestMs = sentMs - lease.ageMs;
    const latestMs = nowMs - lease.ageMs;
    // The other members know us up to a round trip before we get their state.
    const joinedMs = this.#joinedMs - (nowMs - sentMs);
    if (latestMs < Math.max(this.#startedMs, joinedMs)) {
      return this.#end(wait, { kind: "beforeJoin" });
    }
    // If the response was too slow to establish both guarantees, the next request decides.
    const deadlineMs = Math.min(sentMs + lease.leftMs, wait.query.deadlineMs);
    const isInTime = nowMs < Math.min(sentMs + lease.beginMs, deadlineMs);
    if (earliestMs >= this.#startedMs && isInTime) {
      this.#end(wait, { kind: "confirmed", deadlineMs });
    }
  }

  #end(wait: Wait, verdict: Verdict): void {
    wait.timer.close();
    this.#waits.delete(wait.nonce);
    wait.onEnd(verdict);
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
    const node = core.roster.entry(from)?.node;
    const request = core.read(() => decodeConfirmation(payload));
    if (node === undefined || request === undefined) return;
    const queryId = (id & ~CONFIRMATION_ID_BIT) >>> 0;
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
      ResponseFlag.confirmation,
      { nonce, sentMs, isRelayed, ...(lease && { lease }) },
      // All members of a large cluster request leases at once, which would exceed any budget.
      lease === undefined ? "charged" : "free",
    );
  }

  #send(
    to: Parameters<Answers["exchange"]>[0],
    flags: number,
    confirmation: Confirmation,
    cost: "charged" | "free",
  ): void {
    const id = (to.id | CONFIRMATION_ID_BIT) >>> 0;
    const relayFactor = confirmation.isRelayed
      ? Math.max(to.relayFactor, 1)
      : 0;
    const payload = encodeConfirmation(confirmation);
    this.#answers.exchange({ ...to, id, relayFactor }, flags, payload, cost);
  }
}
