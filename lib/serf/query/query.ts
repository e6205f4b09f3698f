/**
 * The single entry point to query handling. It connects these mechanisms:
 *
 *     ask ──▶ RunningQueries ◀── responses ─────────────┐
 *      │                                                 │ to ourselves
 *      ├──▶ the "Query" queue (gossip), or copies        │
 *      ▼                                                 │
 *     ArrivedQueries ──▶ ReplySender ──▶ other members ──┘
 *      │      ▲
 *      │      └── queries of other members
 *      ├──▶ the application, which answers with `respond`
 *      └──▶ NameConflicts, KeyQueries (internal queries)
 *
 * In a query for results, a `ResultCollector` takes the responses, and `ResultStore` sits between
 * the application and `ReplySender`. `QueryLeases` holds back the queries that may be old.
 *
 * A query of our own is also handled here, exactly like a query from another member.
 *
 * Source: serf `serf.go` (Query), `query.go`, `internal_query.go`.
 */

import type { CompileExpression } from "../../selection/expression.ts";
import type { SwimMember } from "../../swim/protocol/member.ts";
import type { NodeDescriptor } from "../../wire/messages.ts";
import {
  encodeSerfMessage,
  type QueryMessage,
  type QueryResponse,
  ResponseFlag,
} from "../../wire/serf_messages.ts";
import type { OperationId } from "../../swim/output.ts";
import {
  bareResult,
  encodeResult,
  RESULTS_TIMEOUT_MS,
} from "../../wire/query_results.ts";
import { ReplySender } from "./reply_sender.ts";
import { NameConflicts } from "./conflict.ts";
import { QueryLeases } from "./lease.ts";
import { type SerfCore, StateError } from "../core.ts";
import {
  CONFLICT_QUERY,
  type InternalHandler,
  PING_QUERY,
  WHY_QUERY,
} from "./member_queries.ts";
import { userMessage } from "../queues.ts";
import type { QueryEvent } from "../event.ts";
import { type Progress, ResultStore } from "./result_store.ts";
import { namesMembers, targetMembers } from "./target_members.ts";
import { OutputFetcher } from "./output_fetcher.ts";
import { copyFor } from "./direct_query.ts";
import { StreamedCopies } from "./file_query.ts";
import { hasWantedStatus } from "./recipients.ts";
import {
  FINAL_COLLECTION_MS_MAX,
  ResultCollector,
} from "./result_collector.ts";
import { KeyManager, type KeyRequestParams } from "./key_manager.ts";
import { KeyQueries } from "./key_query.ts";
import { whyHandler } from "./why_query.ts";
import { ArrivedQueries } from "./arrival.ts";
import {
  type QueryParams,
  type QueryRequest,
  type QuerySink,
  RunningQueries,
  type StartedQuery,
} from "./running_query.ts";

const NOT_JOINED = "This node has seeds, but has not met another member yet. " +
  "No query was sent";
/** The result that is reported for a member that has recently left. */
const RECENTLY_LEFT_RESULT = {
  ...bareResult("no-answer", "the member has left"),
  isAway: true,
};

export class Queries {
  readonly #running: RunningQueries;
  readonly #replySender: ReplySender;
  readonly #arrived: ArrivedQueries;
  readonly #resultStore: ResultStore;
  readonly #conflicts: NameConflicts;
  readonly #keyQueries: KeyQueries;
  readonly #keyManager: KeyManager;
  readonly #core: SerfCore;
  /** Lamport times of the application's running queries. */
  readonly #ltimes = new Map<OperationId, bigint>();
  /** The collectors of the running queries for results. */
  readonly #collectors = new Map<OperationId, ResultCollector>();
  readonly #leases: QueryLeases;
  readonly #fetcher: OutputFetcher;
  readonly #isSearching: () => boolean;

  /**
   * @param onNameLost called when the cluster has given our name to another node
   * @param isSearching whether we look for members at addresses that have not answered
   */
  constructor(
    core: SerfCore,
    onNameLost: () => void,
    isSearching = () => false,
  ) {
    this.#core = core;
    this.#isSearching = isSearching;
    this.#running = new RunningQueries(core, () => this.#arrived.compiler);
    this.#replySender = new ReplySender(
      core,
      (own) => this.handleResponse(own),
    );
    this.#leases = new QueryLeases(core, this.#replySender);
    this.#resultStore = new ResultStore(core, this.#replySender);
    this.#fetcher = new OutputFetcher(core);
    const ask = (request: QueryRequest) =>
      this.#send(this.#running.start(request));
    this.#conflicts = new NameConflicts({
      core,
      replySender: this.#replySender,
      ask,
      onLost: onNameLost,
    });
    this.#keyQueries = new KeyQueries(core, this.#replySender);
    this.#keyManager = new KeyManager(core, ask);
    const internal = new Map<string, InternalHandler>([
      // It only asks for an ack, which has been sent.
      [PING_QUERY, () => {}],
      [CONFLICT_QUERY, (query) => this.#conflicts.answer(query)],
      [WHY_QUERY, whyHandler(core, this.#replySender)],
      ...this.#keyQueries.handlers(),
    ]);
    this.#arrived = new ArrivedQueries({
      core,
      replySender: this.#replySender,
      internal,
      leases: this.#leases,
      results: this.#resultStore,
    });
  }

  /** Call this when the node starts. */
  start(): void {
    this.#resultStore.start();
    this.#leases.start();
  }

  /** Notes that queries with a lower Lamport time may have run here before a restart. */
  restored(ltime: bigint): void {
    this.#arrived.raiseCutoff(ltime);
  }

  /**
   * Notes that the queries which a peer knows may be older than our join.
   *
   * @param queryLTime the value of the peer's query clock
   * @param isJoin whether we have asked for the state, and the peer did not list us as a member
   * @param sentMs when we sent our own state, so that the peer could know us
   */
  stateArrived(queryLTime: bigint, isJoin: boolean, sentMs: number): void {
    this.#arrived.stateArrived(queryLTime, isJoin, sentMs);
  }

  /** See `ArrivedQueries.firstTime`. */
  get firstTime(): bigint {
    return this.#arrived.firstTime;
  }

  /**
   * Gossips a query that only advances the query clocks of the members, and returns its message.
   *
   * @throws {StateError} if our protocol version has no queries
   */
  spreadClock(): Uint8Array {
    const query = this.#running.clockQuery();
    const body = encodeSerfMessage(query);
    this.#core.queues.putQuery(userMessage(body), "own", query);
    this.#arrived.handle(query, undefined);
    return body;
  }

  /** The address of the last other node that claimed our name. */
  get namesake(): string | undefined {
    return this.#conflicts.namesake;
  }

  /** Call this when a join is requested, so that `namesake` then tells what that join has found. */
  forgetNamesake(): void {
    this.#conflicts.forgetNamesake();
  }

  // --- Inputs -----------------------------------------------------------------

  /** Call this before each packet, because the work for filters is limited per packet. */
  beginPacket(): void {
    this.#arrived.beginPacket();
  }

  /**
   * Handles a query of another member.
   *
   * @returns whether the query is new and may be gossiped
   */
  handleQuery(query: QueryMessage, from: string): boolean {
    return this.#arrived.handle(query, from);
  }

  /** Handles an ack or a response to one of our queries, a lease grant, or a lease request. */
  handleResponse(response: QueryResponse): void {
    if ((response.flags & ResponseFlag.leaseResponse) !== 0) {
      this.#leases.handleLeaseResponse(response);
    } else if ((response.flags & ResponseFlag.leaseRequest) !== 0) {
      this.#leases.handleRequest(
        response,
        (ltime, id, member) => this.#running.grant(ltime, id, member),
      );
    } else this.#running.handleResponse(response);
  }

  /**
   * Handles a retransmission request for a query for results.
   *
   * @returns the query embedded in the request, if we may have missed it
   */
  handleRetransmissionRequest(request: QueryMessage): QueryMessage | undefined {
    return this.#resultStore.handleRetransmissionRequest(request);
  }

  /** Handles a node that claims the name of a member from another address. */
  handleConflict(existing: SwimMember, other: NodeDescriptor): void {
    this.#conflicts.handleConflict(existing, other);
  }

  /** See `SerfEngine.provideCompiler`. */
  provideCompiler(compile: CompileExpression): void {
    this.#arrived.provideCompiler(compile);
  }

  /** See `SerfEngine.keyringSaved`. */
  keyringSaved(saveId: number, error: string | undefined): void {
    this.#keyQueries.saved(saveId, error);
  }

  // --- Requests ---------------------------------------------------------------

  /** Sets whether changes of the keyring are saved; see `SerfEngine.provideKeyring`. */
  setSavesKeyring(savesKeyring: boolean): void {
    this.#keyQueries.setSavesKeyring(savesKeyring);
  }

  /** Starts a key request; see `SerfEngine.changeKeys`. */
  changeKeys(params: KeyRequestParams): OperationId {
    return this.#keyManager.start(params);
  }

  /** Reports the progress of a query's handlers to the originator; see `SerfEngine.report`. */
  report(query: QueryEvent, progress: Progress): void {
    this.#resultStore.report(query, progress);
  }

  /** Requests a lease for a handler that was queued; see `SerfEngine.confirmQuery`. */
  requestLease(query: QueryEvent): OperationId {
    const core = this.#core;
    const operation = core.begin();
    const end = (mayBegin: boolean) =>
      core.finish(operation, mayBegin ? {} : { error: "The query is over" });
    if (core.nowMs >= query.deadlineMs) end(false);
    else {
      // Limit the wait, because other handlers may be queued behind this handler.
      const limitMs = core.nowMs + this.#running.timeoutMs(undefined);
      this.#leases.request(query, {
        untilMs: Math.min(query.deadlineMs, limitMs),
        onEnd: ({ kind }) => end(kind === "granted"),
      });
    }
    return operation;
  }

  /** See `SerfEngine.hasMetNobody`. */
  get hasMetNobody(): boolean {
    return !this.#arrived.hasState && this.#isSearching();
  }

  /** Sends a query to the cluster; see `SerfEngine.query`. */
  ask(params: QueryParams): OperationId {
    if (params.wantsResults) return this.#askForResults(params);
    const core = this.#core;
    const sink: QuerySink = {
      reply: (reply) => core.emit({ kind: "queryReply", operation, reply }),
      done: (error) => {
        this.#ltimes.delete(operation);
        core.finish(operation, error === undefined ? {} : { error });
      },
    };
    const hasAnswers = params.name !== PING_QUERY;
    const query = this.#running.start({ params, sink, hasAnswers });
    const operation = core.begin();
    this.#ltimes.set(operation, query.message.ltime);
    if (query.hasNoRecipients) this.#running.complete(query.message.ltime);
    else this.#send(query);
    return operation;
  }

  #askForResults(given: QueryParams): OperationId {
    const core = this.#core;
    const { timeoutMs = 0 } = given;
    if (timeoutMs < 0) {
      throw new RangeError(`Cannot wait ${timeoutMs} ms for results`);
    }
    const targets = targetMembers(core, given, this.#arrived.compiler);
    if (this.hasMetNobody && !namesMembers(given)) {
      throw new StateError(NOT_JOINED);
    }
    const params = {
      ...given,
      requestAck: true,
      timeoutMs: timeoutMs || RESULTS_TIMEOUT_MS,
    };
    const sink: QuerySink = {
      reply: (reply) => core.emit({ kind: "queryReply", operation, reply }),
      handleResponse: (response) => collector.handleResponse(response),
      grant: (member, untilMs) => collector.grant(member, untilMs),
      done: (error) => {
        collector.end(error);
        this.#collectors.delete(operation);
        this.#ltimes.delete(operation);
        core.finish(operation, error === undefined ? {} : { error });
      },
    };
    const query = this.#running.start({
      params,
      sink,
      overtimeMs: FINAL_COLLECTION_MS_MAX,
    });
    const { message } = query;
    const operation = core.begin();
    this.#ltimes.set(operation, message.ltime);
    const isCounted = (name: string) =>
      hasWantedStatus(core.memberTable, given, name);
    const streamed = query.isStreamed
      ? new StreamedCopies(core, message)
      : undefined;
    const collector = new ResultCollector({
      streamed,
      core,
      query: message,
      queryFor: (name) => query.direct ? copyFor(message, name) : message,
      isCounted,
      responseTimeoutMs: this.#running.timeoutMs(timeoutMs),
      timeoutMs: params.timeoutMs,
      fetcher: this.#fetcher,
      reply: sink.reply,
      requestLocally: (request) =>
        void this.#resultStore.handleRetransmissionRequest(request),
      onComplete: () => this.#running.complete(message.ltime),
    });
    this.#collectors.set(operation, collector);
    for (const from of given.wantsAway ? targets.left.filter(isCounted) : []) {
      sink.reply({
        kind: "response",
        from,
        payload: encodeResult(RECENTLY_LEFT_RESULT),
      });
    }
    // If no live member matches, nothing is sent.
    const asked = targets.asked.filter(isCounted);
    if (!collector.begin({ ...targets, asked })) return operation;
    const awaited = collector.awaitedNames();
    streamed?.start(awaited.filter((name) => name !== core.name));
    const isOwnCopy = query.isStreamed && awaited.includes(core.name);
    this.#send(
      isOwnCopy ? { ...query, message: copyFor(message, core.name) } : query,
    );
    return operation;
  }

  /** Answers a query; see `SerfEngine.respond`. */
  respond(query: QueryEvent, payload: Uint8Array): void {
    if (!query.wantsResult) return this.#replySender.respond(query, payload);
    this.#resultStore.respond(query, payload);
  }

  /** Moves the deadline of a query for results to now; see `SerfEngine.wrapUpQuery`. */
  startFinalCollection(operation: OperationId): void {
    this.#collectors.get(operation)?.startFinalCollection();
  }

  /** Ends a query early; see `SerfEngine.giveUpQuery`. */
  giveUp(operation: OperationId): void {
    const ltime = this.#ltimes.get(operation);
    if (ltime !== undefined) this.#running.giveUp(ltime);
  }

  /** Sends the replies that are waiting to be spread. Call this before a leave or a shutdown. */
  flushReplies(): void {
    this.#replySender.spreader.flush();
  }

  /** Ends everything that is running with an error, because we shut down. */
  abandon(error: string): void {
    // This comes first, so that the end of one key request does not start another.
    this.#keyManager.abandon();
    this.#keyQueries.abandon();
    this.#running.abandon(error);
  }

  /**
   * Queues a query of our own before it is handled here, because our own response may complete the
   * query and withdraw it from the queue.
   */
  #send({ message, gossiped, broadcast, direct }: StartedQuery): void {
    this.#core.queues.putQuery(broadcast, "own", gossiped);
    if (gossiped !== message) this.#arrived.handle(gossiped, undefined);
    direct?.start();
    this.#arrived.handle(message, undefined);
  }
}
