/**
 * The originator's side of a query for results. It produces exactly one result for each target
 * member, and ends the query with the last result. `lib/wire/query_results.ts` has the messages.
 *
 *     silent ──gets a lease──▶ received ──▶ running ──head──▶ fetching ──last chunk──▶ result
 *        └──ack of an agent without results──▶ foreign ──its response──▶ result
 *
 * A member may skip phases. If it stops in one, we produce a substitute result. The *response
 * timeout* is the timeout of the query, or Serf's default timeout if the caller gave none.
 *
 * | Phase             | When                                          | Result       |
 * | ----------------- | --------------------------------------------- | ------------ |
 * | silent            | the response timeout expires                  | `no-answer`  |
 * | received, foreign | the response timeout expires                  | `unknown`    |
 * | running           | the query ends                                | `unknown`    |
 * | fetching          | the query ends, or the member fails or leaves | `incomplete` |
 * | any other         | the member fails or leaves                    | `no-answer`  |
 *
 * A silent member whose query travels over a stream is awaited while `file_query.ts` tries to send
 * it, whatever the response timeout is.
 *
 * A member that fails may only be partitioned. If it is running or fetching, or has got a lease, it
 * has `RETURN_MS` to come back.
 *
 * A member gets no lease after its result, and no substitute while its lease lasts. So no handler
 * begins after we have reported (`lease.ts`).
 *
 * At the deadline the *final collection* begins: members report what their handlers have printed so
 * far. The query ends when nothing has arrived for `QUIET_MS`, and after `FINAL_COLLECTION_MS_MAX` at the
 * latest.
 *
 * `target_members.ts` selects the target members. Any other member that replies is added then,
 * because its tags are newer than those we know. We send retransmission requests to members whose
 * result is missing, and `output_fetcher.ts` requests the output chunks.
 */

import { EMPTY_BYTES } from "../../kit/bytes.ts";
import { formatEndpoint } from "../../kit/address.ts";
import type { Timer } from "../../kit/deadlines.ts";
import { NAME_LENGTH_MAX } from "../../swim/config.ts";
import {
  bareResult,
  decodeReport,
  encodeResult,
  encodeRetransmissionRequest,
  RESULT_CHUNK_BYTES,
  RESULT_OUTPUT_BYTES_MAX,
  RESULT_STDERR_BYTES_MAX,
  type ResultHead,
  type ResultReport,
  UNANSWERED,
  type WholeResult,
} from "../../wire/query_results.ts";
import {
  encodeFilter,
  encodeSerfMessage,
  QueryFlag,
  type QueryMessage,
  type QueryResponse,
  ResponseFlag,
} from "../../wire/serf_messages.ts";
import type { SerfCore } from "../core.ts";
import type { QueryReply } from "../output.ts";
import type { TargetMembers } from "./target_members.ts";
import type { StreamedCopies } from "./file_query.ts";
import {
  excluder,
  needsLease,
  SILENT_RESULT,
  silentResult,
} from "./missing_result.ts";
import type { Fetch, OutputFetcher } from "./output_fetcher.ts";
import { SPARE_REPLIES } from "./running_query.ts";

/** Maximum total output of one query, excluding outputs that fit into one packet, bytes. */
export const QUERY_BYTES_MAX = 16 * 1024 * 1024;
/**
 * Maximum number of retransmission requests that wait for a response. This leaves room for pings in
 * the socket's buffer.
 */
const IN_FLIGHT_MAX = 64;
/** Longest pause between two retransmission requests to a member, ms. */
const PAUSE_MS_MAX = 2_000;
/**
 * This many retransmission requests are sent without backoff, and we never give up on a silent
 * member earlier. If a fifth of all packets is lost, all of them fail once in 200,000 times.
 */
const QUICK_TRIES = 12;
/**
 * The `id` of every retransmission request. It cannot collide with that of a query, which has only
 * 31 bits.
 */
const RETRANSMISSION_REQUEST_ID = 0x8000_0000;
/** The final collection ends when nothing has arrived for this long, ms. */
const QUIET_MS = 2_000;
export const FINAL_COLLECTION_MS_MAX = 30_000;
const RETURN_MS = 60_000;

export interface CollectorOptions {
  readonly core: SerfCore;
  readonly query: QueryMessage;
  /** How long handlers may take, ms. */
  readonly timeoutMs: number;
  /** How long to wait for members that do not report a running handler, ms. */
  readonly responseTimeoutMs: number;
  readonly fetcher: OutputFetcher;
  /** Present if the query travels over streams, and so fits into no retransmission request. */
  readonly streamed?: StreamedCopies | undefined;
  /** The query to embed in a retransmission request to this member. */
  queryFor(name: string): QueryMessage;
  /** Whether this member's current status matches the query's status filter. */
  isCounted(name: string): boolean;
  /** Gets an ack for each target member, and a response with its result. */
  reply(reply: QueryReply): void;
  /** Delivers a retransmission request to this node without the network. */
  requestLocally(request: QueryMessage): void;
  /** Called when every member has a result, or the final collection has ended. */
  onComplete(): void;
}

type Phase =
  | { readonly kind: "silent" | "received" | "running" | "foreign" }
  | {
    readonly kind: "fetching";
    readonly head: ResultHead;
    readonly fetch: Fetch;
  };

/** A member whose result is missing. */
interface Awaited {
  readonly name: string;
  /** Ends the wait for a response, or the pause before the next retransmission request. */
  readonly timer: Timer;
  phase: Phase;
  /** Retransmission requests since its last report. */
  tries: number;
  /**
   * When the member's lease expires, ms. Until then it may start a handler without another request.
   */
  leasedUntilMs: number;
  /** Whether it has reported its progress. */
  hasReported?: true;
  /** Whether it has reported that a handler has begun. */
  hasBegun?: true;
  /** When it got its first lease, ms. */
  firstLeaseMs?: number;
  /**
   * The result to report if the member was last seen failed or left. It is kept after the member is
   * reaped.
   */
  absence?: WholeResult | undefined;
}

export class ResultCollector {
  readonly #options: CollectorOptions;
  readonly #core: SerfCore;
  readonly #beganMs: number;
  /** How long the response to a retransmission request may take, ms. */
  readonly #retryMs: number;
  readonly #asked = new Set<string>();
  readonly #awaited = new Map<string, Awaited>();
  /** Members that get a retransmission request as soon as the in-flight limit allows, in order. */
  readonly #due = new Set<Awaited>();
  /** Members with a retransmission request in flight. */
  readonly #inFlight = new Set<Awaited>();
  /** Fires at the deadline, and then at the end of the final collection. */
  readonly #timer: Timer;
  /** How old the query was when the final collection began, ms. */
  #finalCollectionAgeMs: number | undefined;
  /** When the last result header arrived, or the final collection began. */
  #lastResultMs = -Infinity;
  #askedMax = 0;
  #fetchedBytes = 0;
  #isRequesting = false;
  /** The encoded `SILENT_RESULT` by `hasBegun`. Thousands of members may get it at once. */
  readonly #silentPayloads = new Map<boolean | undefined, Uint8Array>();

  constructor(options: CollectorOptions) {
    const { core, timeoutMs } = options;
    this.#options = options;
    this.#core = core;
    this.#beganMs = core.nowMs;
    this.#retryMs = core.config.swim.profile.probeTimeoutMs / 2;
    this.#timer = core.deadlines.add(core.nowMs + timeoutMs, () => {
      if (this.#finalCollectionAgeMs === undefined) this.startFinalCollection();
      else this.#endIfQuiet();
    });
  }

  /**
   * Starts waiting for the target members.
   *
   * @returns whether a live member is among them; otherwise the query is already complete
   */
  begin({ asked, withUnknownTags }: TargetMembers): boolean {
    const { memberTable } = this.#core;
    this.#askedMax = asked.length + memberTable.size + SPARE_REPLIES;
    // All members are reported before the first result, so that a client never mistakes the first
    // results for all of them.
    const absences = asked.map((name) => {
      const why = withUnknownTags.has(name)
        ? "the asking agent has not met it since its start"
        : "there is no such member";
      const absence = memberTable.statusOf(name)
        ? this.#absence(name)
        : bareResult("no-answer", why);
      return [this.#add(name), absence] as const;
    });
    const isSent = absences.some(([, absence]) => absence === undefined);
    const isLeftOut = excluder(this.#options.query);
    for (const [member, absence] of absences) {
      if (absence === undefined) continue;
      this.#conclude(member, {
        ...absence,
        ...(!isSent && { isUnsent: true }),
        ...((!isSent || isLeftOut(member.name)) && { hasBegun: false }),
      });
    }
    if (!isSent) this.#options.onComplete();
    return isSent;
  }

  /** The members whose results are missing. */
  awaitedNames(): string[] {
    return [...this.#awaited.keys()];
  }

  /**
   * Decides whether to grant a member a lease.
   *
   * @param untilMs when the lease would end
   */
  grant(name: string, untilMs: number): boolean {
    if (!this.#asked.has(name) && !this.#options.isCounted(name)) return false;
    const member = this.#finalCollectionAgeMs === undefined && this.#find(name);
    if (!member || member.phase.kind === "fetching") return false;
    if (this.#absence(name) !== undefined) return false;
    // Otherwise a member that receives none of our lease grants would keep us waiting.
    const isMissingLeases = member.phase.kind !== "running" &&
      member.tries >= 2 * QUICK_TRIES;
    if (isMissingLeases && this.#hasResponseTimedOut) return false;
    member.leasedUntilMs = untilMs;
    member.firstLeaseMs ??= this.#core.nowMs;
    this.#onAck(member, "received");
    return true;
  }

  /** Handles an ack, a response or a report. */
  handleResponse({ from, flags, payload }: QueryResponse): void {
    const member = this.#find(from);
    if (member === undefined) return;
    const supportsResults = (flags & ResponseFlag.report) !== 0;
    if ((flags & ResponseFlag.ack) !== 0) {
      this.#onAck(member, supportsResults ? "received" : "foreign");
    } else if (supportsResults) {
      const report = this.#core.read(() => decodeReport(payload));
      if (report !== undefined) this.#onReport(member, report);
    } else {
      const ms = Math.round(this.#ageMs);
      this.#core.metrics.queryResponses.add();
      this.#conclude(member, { ...bareResult("ok", ""), output: payload, ms });
    }
    this.#proceed();
  }

  /**
   * Starts the final collection: stops granting leases, and requests the members' output so far.
   */
  startFinalCollection(): void {
    if (this.#finalCollectionAgeMs !== undefined) return;
    const { nowMs } = this.#core;
    this.#finalCollectionAgeMs = Math.min(this.#ageMs, this.#options.timeoutMs);
    this.#lastResultMs = nowMs;
    this.#timer.set(nowMs + QUIET_MS);
    for (const member of [...this.#awaited.values()]) {
      const { kind } = member.phase;
      if (kind === "silent" || kind === "foreign") {
        this.#conclude(member, this.#substitute(member));
      } else if (kind !== "fetching") this.#enqueue(member);
    }
    this.#proceed();
  }

  /**
   * Produces a substitute for each missing result.
   *
   * @param error why the query was interrupted, if it was
   */
  end(error?: string): void {
    this.#timer.close();
    for (const member of [...this.#awaited.values()]) {
      const result = error === undefined || member.phase.kind === "fetching"
        ? this.#substitute(member)
        : bareResult("unknown", "the asking agent has shut down");
      this.#conclude(member, result);
    }
    // The outputs of other queries may have waited for the window.
    if (error === undefined) this.#options.fetcher.proceed();
  }

  #endIfQuiet(): void {
    let endMs = this.#lastResultMs + QUIET_MS;
    for (const { phase, leasedUntilMs } of this.#awaited.values()) {
      const fetchedUntilMs = phase.kind === "fetching"
        ? this.#options.fetcher.progressMs + QUIET_MS
        : -Infinity;
      endMs = Math.max(endMs, leasedUntilMs, fetchedUntilMs);
    }
    if (this.#core.nowMs >= endMs) this.#options.onComplete();
    else this.#timer.set(endMs);
  }

  get #ageMs(): number {
    return this.#core.nowMs - this.#beganMs;
  }

  get #hasResponseTimedOut(): boolean {
    return this.#ageMs >= this.#options.responseTimeoutMs;
  }

  /** The pause before the next retransmission request grows with the age of the query. */
  get #pauseMs(): number {
    if (this.#finalCollectionAgeMs !== undefined) return this.#retryMs;
    return Math.max(this.#retryMs, Math.min(this.#ageMs / 4, PAUSE_MS_MAX));
  }

  /** The member with this name, unless it has its result. An unexpected member is added. */
  #find(name: string): Awaited | undefined {
    const isNew = !this.#asked.has(name) && name.length <= NAME_LENGTH_MAX &&
      this.#asked.size < this.#askedMax;
    return isNew ? this.#add(name) : this.#awaited.get(name);
  }

  #add(name: string): Awaited {
    const { deadlines, nowMs } = this.#core;
    const member: Awaited = {
      name,
      timer: deadlines.add(nowMs + this.#retryMs, () => this.#onTimer(member)),
      phase: { kind: "silent" },
      tries: 0,
      leasedUntilMs: -Infinity,
    };
    this.#asked.add(name);
    this.#awaited.set(name, member);
    this.#options.reply({ kind: "ack", from: name });
    return member;
  }

  // --- Reports ----------------------------------------------------------------

  #onAck(member: Awaited, kind: "received" | "foreign"): void {
    if (member.phase.kind !== "silent") return;
    this.#core.metrics.queryAcks.add();
    this.#options.streamed?.cancel(member.name);
    member.phase = { kind };
  }

  #onReport(member: Awaited, report: ResultReport): void {
    const { phase } = member;
    const { head, index, chunk, isRunning } = report;
    if (phase.kind === "fetching") {
      if (head?.state !== "unknown") {
        return this.#options.fetcher.handleChunk(phase.fetch, index, chunk);
      }
      // The member has restarted, or has dropped the result to make room.
      const { received } = phase.fetch;
      this.#conclude(member, withOutput(phase.head, received, head.error));
    } else if (head !== undefined) {
      this.#onHead(member, head, chunk);
    } else if (index === 0) {
      if (phase.kind !== "running") {
        member.phase = { kind: isRunning ? "running" : "received" };
      }
      member.tries = 0;
      member.hasReported = true;
      if (report.hasBegun) member.hasBegun = true;
      this.#pause(member);
    }
  }

  #onHead(member: Awaited, head: ResultHead, first: Uint8Array): void {
    const bytes = sizeOf(head);
    this.#core.metrics.queryResponses.add();
    this.#lastResultMs = this.#core.nowMs;
    if (bytes === first.length && bytes <= RESULT_CHUNK_BYTES) {
      return this.#conclude(member, withOutput(head, first));
    }
    const isWanted = head.outputBytes <= RESULT_OUTPUT_BYTES_MAX &&
      head.stderrBytes <= RESULT_STDERR_BYTES_MAX &&
      bytes > RESULT_CHUNK_BYTES && first.length === RESULT_CHUNK_BYTES &&
      this.#fetchedBytes + bytes <= QUERY_BYTES_MAX;
    const fetch: Fetch | undefined = !isWanted
      ? undefined
      : this.#options.fetcher.open({
        bytes,
        first,
        firstMs: this.#core.nowMs - (member.firstLeaseMs ?? -Infinity) -
          (head.ms ?? 0),
        request: (chunks) => this.#requestRetransmission(member, chunks),
        onComplete: () => this.#conclude(member, this.#substitute(member)),
      });
    if (fetch === undefined) {
      const kept = first.subarray(0, Math.max(0, bytes - 1));
      const why = "the outputs of all members are too large";
      return this.#conclude(member, withOutput(head, kept, why));
    }
    this.#fetchedBytes += bytes;
    member.phase = { kind: "fetching", head, fetch };
    // The member has its result, so it will not start another handler.
    member.leasedUntilMs = -Infinity;
    this.#pause(member);
  }

  // --- Retransmission requests ------------------------------------------------

  #onTimer(member: Awaited): void {
    const { name, phase: { kind }, tries, leasedUntilMs } = member;
    const isActive = kind === "running" || kind === "fetching";
    // The member has answered the last retransmission request, or has ignored enough of them.
    const isDoneRetrying = kind === "foreign" || tries >= QUICK_TRIES ||
      tries === 0 && kind === "received";
    const isAbsent = this.#noteAbsence(member) !== undefined;
    const mayHaveBegun = isActive || member.firstLeaseMs !== undefined;
    const copy = kind === "silent" ? this.#followCopy(member) : undefined;
    const isGivenUp = isAbsent && !(mayHaveBegun && this.#mayReturn(name)) ||
      copy === "failed" ||
      copy !== "awaited" && !isActive && isDoneRetrying &&
        this.#hasResponseTimedOut;
    // While results keep arriving, this result may be in the same queue. A retransmission request
    // would duplicate it.
    const { nowMs } = this.#core;
    const mayBeQueued = nowMs < this.#lastResultMs + this.#retryMs / 2;
    const backsOff = mayBeQueued && kind !== "silent" ||
      this.#inFlight.has(member) && tries >= QUICK_TRIES;
    if (isGivenUp && nowMs >= leasedUntilMs) {
      this.#conclude(member, this.#substitute(member));
    } else if (copy !== undefined) {
      // A member that has its copy repeats its lease request by itself.
      member.timer.set(nowMs + this.#retryMs);
    } else if (kind === "foreign" || kind === "fetching" || backsOff) {
      this.#pause(member);
    } else this.#enqueue(member);
    this.#proceed();
  }

  /**
   * Has the copy of a silent member sent again if it is time for that.
   *
   * @returns `unconfirmed` if the member may be running the query without a lease, and `undefined`
   *   if it gets no copy
   */
  #followCopy(
    member: Awaited,
  ): "awaited" | "failed" | "unconfirmed" | undefined {
    const { query, streamed } = this.#options;
    const copy = streamed?.copyOf(member.name);
    if (copy === undefined) return undefined;
    if (copy.state === "unreachable") return "failed";
    if (copy.state === "pending" || member.tries++ < QUICK_TRIES) {
      return "awaited";
    }
    // It may have run the query and restarted since, and would then run a second copy too.
    if (copy.state === "sent" && !needsLease(this.#core, query, member.name)) {
      return "unconfirmed";
    }
    if (!streamed?.resend(member.name)) return "failed";
    member.tries = 0;
    return "awaited";
  }

  #pause(member: Awaited): void {
    this.#inFlight.delete(member);
    this.#due.delete(member);
    member.timer.set(this.#core.nowMs + this.#pauseMs);
  }

  #enqueue(member: Awaited): void {
    this.#inFlight.delete(member);
    member.timer.clear();
    this.#due.add(member);
  }

  /**
   * Sends the retransmission requests that the in-flight limit allows, and ends the query if it is
   * complete.
   */
  #proceed(): void {
    // Our own reports arrive while their retransmission request is being sent.
    if (this.#isRequesting) return;
    this.#isRequesting = true;
    for (const member of this.#due) {
      if (this.#inFlight.size >= IN_FLIGHT_MAX) break;
      this.#due.delete(member);
      this.#inFlight.add(member);
      member.tries++;
      member.timer.set(this.#core.nowMs + this.#retryMs);
      this.#requestRetransmission(member, [0]);
    }
    this.#options.fetcher.proceed();
    this.#isRequesting = false;
    if (this.#awaited.size === 0) this.#options.onComplete();
  }

  #requestRetransmission(member: Awaited, chunks: readonly number[]): void {
    const { query, queryFor, requestLocally } = this.#options;
    const { name, queryClock, memberTable, swim } = this.#core;
    const isSilent = member.phase.kind === "silent";
    const request: QueryMessage = {
      ...query,
      // Agents that treat this as an ordinary query would log a warning about an old Lamport time.
      ltime: queryClock.time > 0n ? queryClock.time - 1n : 0n,
      id: RETRANSMISSION_REQUEST_ID,
      filters: [encodeFilter({ kind: "node", nodes: [] })],
      flags: QueryFlag.retransmissionRequest | QueryFlag.noBroadcast,
      name: "_serf_reminder",
      payload: encodeRetransmissionRequest({
        ltime: query.ltime,
        id: query.id,
        chunks,
        query: isSilent
          ? encodeSerfMessage(queryFor(member.name))
          : EMPTY_BYTES,
        ageMs: Math.min(
          Math.ceil(this.#finalCollectionAgeMs ?? this.#ageMs),
          0xffff_ffff,
        ),
        ...(this.#finalCollectionAgeMs !== undefined && { isLast: true }),
      }),
    };
    if (member.name === name) return requestLocally(request);
    const known = memberTable.member(member.name);
    if (known === undefined) return;
    const address = formatEndpoint(known.ip, known.port);
    swim.sendUserMessage(address, encodeSerfMessage(request));
  }

  // --- Results ----------------------------------------------------------------

  /** The result of a member that has failed or left; `undefined` if it has not. */
  #absence(name: string): WholeResult | undefined {
    const { nowMs, memberTable, dependencies } = this.#core;
    const status = memberTable.statusOf(name);
    if (status === "left") {
      return bareResult("no-answer", "the member has left");
    }
    if (status !== "failed") return undefined;
    const result = bareResult("no-answer", "the member has failed");
    const wallMs = dependencies.wallMs?.();
    if (wallMs === undefined) return result;
    const goneMs = memberTable.goneForMs(name, nowMs) ?? 0;
    return { ...result, failedSinceMs: Math.round(wallMs - goneMs) };
  }

  #noteAbsence(member: Awaited): WholeResult | undefined {
    if (this.#core.memberTable.has(member.name)) {
      member.absence = this.#absence(member.name);
    }
    return member.absence;
  }

  /** Whether a member has failed so recently that we still wait for it. */
  #mayReturn(name: string): boolean {
    const { nowMs, memberTable } = this.#core;
    return this.#finalCollectionAgeMs === undefined &&
      memberTable.member(name)?.status === "failed" &&
      (memberTable.goneForMs(name, nowMs) ?? Infinity) < RETURN_MS;
  }

  /** The result of a member for which we wait no longer; see the table above. */
  #substitute(member: Awaited): WholeResult {
    const { phase, firstLeaseMs } = member;
    const absence = this.#noteAbsence(member);
    if (phase.kind === "fetching") {
      const why = absence?.error ?? "the rest did not come in time";
      return withOutput(phase.head, phase.fetch.received, why);
    }
    if (absence !== undefined) {
      return phase.kind === "running"
        ? { ...absence, error: `${absence.error}; it had begun` }
        : absence;
    }
    switch (phase.kind) {
      case "silent":
        return silentResult(
          this.#core,
          this.#options.query,
          member.name,
          this.#options.streamed?.copyOf(member.name),
        );
      case "received":
        // A lease request may have come through a relay, while nothing else gets through.
        return bareResult(
          "unknown",
          firstLeaseMs === undefined || member.hasReported
            ? UNANSWERED.byApplication
            : "it has the query, but its reports do not arrive",
        );
      case "foreign":
        return bareResult("unknown", UNANSWERED.byForeignAgent);
      case "running":
        // Members also report queued handlers as running.
        return bareResult(
          "unknown",
          "it has the query, but has stopped answering",
        );
    }
  }

  /** Whether a handler has begun; `undefined` if the state tells that, or nothing does. */
  #hasBegun(member: Awaited, { state }: WholeResult): boolean | undefined {
    if (state !== "no-answer" && state !== "unknown") return undefined;
    if (member.hasBegun) return true;
    if (member.phase.kind !== "silent") return undefined;
    // A silent member has had no lease, and gets none after its result.
    const { query, streamed } = this.#options;
    const cannotRun = streamed?.copyOf(member.name)?.sends === 0 ||
      needsLease(this.#core, query, member.name);
    return cannotRun ? false : undefined;
  }

  #conclude(member: Awaited, result: WholeResult): void {
    const { name, phase, timer } = member;
    timer.close();
    this.#inFlight.delete(member);
    this.#due.delete(member);
    this.#awaited.delete(name);
    if (phase.kind === "fetching") this.#options.fetcher.close(phase.fetch);
    const isAlone = this.#options.core.memberTable.aliveCount === 1;
    const hasBegun = this.#hasBegun(member, result);
    this.#options.streamed?.cancel(name);
    const isShared = result === SILENT_RESULT && !isAlone;
    const payload = isShared && this.#silentPayloads.get(hasBegun) ||
      encodeResult({
        ...result,
        ...(isAlone && { isAlone }),
        ...(hasBegun !== undefined && { hasBegun }),
      });
    if (isShared) this.#silentPayloads.set(hasBegun, payload);
    this.#options.reply({ kind: "response", from: name, payload });
  }
}

function sizeOf({ outputBytes, stderrBytes }: ResultHead): number {
  return outputBytes + stderrBytes;
}

/**
 * Builds a result from its head and the beginning of its output.
 *
 * @param why the reason if a part of the output is missing
 */
function withOutput(head: ResultHead, body: Uint8Array, why = ""): WholeResult {
  const output = body.subarray(0, head.outputBytes);
  const result = { ...head, output, stderr: body.subarray(head.outputBytes) };
  if (body.length === sizeOf(head)) return result;
  const loss = `only ${body.length} of ${sizeOf(head)} bytes of output ` +
    `have arrived: ${why}`;
  return head.state === "ok"
    ? { ...result, isTruncated: true, state: "incomplete", error: loss }
    : { ...result, isTruncated: true, error: `${head.error}; ${loss}` };
}
