/**
 * The single entry point to everything about queries. It connects these mechanisms:
 *
 *     ask ──▶ RunningQueries ◀── responses ─────────────┐
 *      │                                                 │ to ourselves
 *      ├──▶ the "Query" queue (gossip)                   │
 *      ▼                                                 │
 *     ArrivedQueries ──▶ Answers ──▶ datagrams to others ┘
 *      │      ▲
 *      │      └── queries of other members
 *      ├──▶ the application, which answers with `respond`
 *      └──▶ NameConflicts, KeyQueries (internal queries)
 *
 * In a query for results, a `ResultCollector` takes the responses, and `KeptResults` stands
 * between the application and `Answers`.
 *
 * A query of our own is also handled here, exactly like one of another member.
 *
 * Source: serf `serf.go` (Query), `query.go`, `internal_query.go`.
 */

import type { CompileExpression } from "../../kit/expression.ts";
import type { SwimMember } from "../../swim/protocol/member.ts";
import type { NodeDescriptor } from "../../wire/messages.ts";
import type { QueryMessage, QueryResponse } from "../../wire/serf_messages.ts";
import type { OperationId } from "../../swim/output.ts";
import { RESULTS_TIMEOUT_MS } from "../../wire/query_results.ts";
import { Answers } from "./answer.ts";
import { NameConflicts } from "./conflict.ts";
import type { SerfCore } from "../core.ts";
import {
  CONFLICT_QUERY,
  type InternalHandler,
  PING_QUERY,
  WHY_QUERY,
} from "./member_queries.ts";
import type { QueryEvent } from "../event.ts";
import { KeptResults, type Outcome } from "./kept_results.ts";
import {
  askedMembers,
  type HeldOutput,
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

export class Queries {
  readonly #running: RunningQueries;
  readonly #answers: Answers;
  readonly #arrived: ArrivedQueries;
  readonly #kept: KeptResults;
  readonly #conflicts: NameConflicts;
  readonly #keyQueries: KeyQueries;
  readonly #keyManager: KeyManager;
  readonly #core: SerfCore;
  /** Lamport times of the application's running queries. */
  readonly #ltimes = new Map<OperationId, bigint>();
  readonly #heldOutput: HeldOutput = { bytes: 0 };

  /** @param onNameLost called when the cluster has given our name to another node */
  constructor(core: SerfCore, onNameLost: () => void) {
    this.#core = core;
    this.#running = new RunningQueries(core);
    this.#answers = new Answers(
      core,
      (response) => this.#running.handleResponse(response),
    );
    const ask = (request: QueryRequest) =>
      this.#send(this.#running.start(request));
    this.#conflicts = new NameConflicts({
      core,
      answers: this.#answers,
      ask,
      onLost: onNameLost,
    });
    this.#keyQueries = new KeyQueries(core, this.#answers);
    this.#keyManager = new KeyManager(core, ask);
    const internal = new Map<string, InternalHandler>([
      // It only asks for an ack, which has been sent.
      [PING_QUERY, () => {}],
      [CONFLICT_QUERY, (query) => this.#conflicts.answer(query)],
      [WHY_QUERY, whyHandler(core, this.#answers)],
      ...this.#keyQueries.handlers(),
    ]);
    this.#arrived = new ArrivedQueries({
      core,
      answers: this.#answers,
      internal,
      onResultWanted: (query) => this.#kept.open(query),
    });
    this.#kept = new KeptResults(core, this.#answers);
  }

  /** Call this when the node starts. */
  start(): void {
    this.#kept.start();
  }

  /** From now on, silently ignores queries with a lower Lamport time. */
  ignoreBefore(ltime: bigint): void {
    this.#arrived.ignoreBefore(ltime);
  }

  /** The address of the last other node that claimed our name. */
  get namesake(): string | undefined {
    return this.#conflicts.namesake;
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

  /** Handles an ack or an answer to one of our queries. */
  handleResponse(response: QueryResponse): void {
    this.#running.handleResponse(response);
  }

  /**
   * Answers a reminder of a query for results.
   *
   * @returns the query inside the reminder, if we may have missed it
   */
  handleReminder(reminder: QueryMessage): QueryMessage | undefined {
    return this.#kept.handleReminder(reminder);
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

  /** Tells the asker how the handlers of a query are doing; see `SerfEngine.report`. */
  report(query: QueryEvent, progress: "running" | Outcome): void {
    this.#kept.report(query, progress);
  }

  /** Asks the cluster; see `SerfEngine.query`. */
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
    this.#send(query);
    return operation;
  }

  #askForResults(given: QueryParams): OperationId {
    const core = this.#core;
    const { timeoutMs = 0 } = given;
    if (timeoutMs < 0) {
      throw new RangeError(`Cannot wait ${timeoutMs} ms for results`);
    }
    const asked = askedMembers(core, given, this.#arrived.compiler);
    const params = {
      ...given,
      requestAck: true,
      timeoutMs: timeoutMs || RESULTS_TIMEOUT_MS,
    };
    const sink: QuerySink = {
      reply: (reply) => core.emit({ kind: "queryReply", operation, reply }),
      hear: (response) => collector.hear(response),
      done: (error) => {
        collector.end(error);
        this.#ltimes.delete(operation);
        core.finish(operation, error === undefined ? {} : { error });
      },
    };
    const query = this.#running.start({ params, sink });
    const { message } = query;
    const operation = core.begin();
    this.#ltimes.set(operation, message.ltime);
    const collector = new ResultCollector({
      core,
      query: message,
      patienceMs: this.#running.timeoutMs(timeoutMs),
      held: this.#heldOutput,
      reply: sink.reply,
      remindSelf: (reminder) => void this.#kept.handleReminder(reminder),
      onComplete: () => this.#running.complete(message.ltime),
    });
    // If no live member matches, nothing is sent.
    if (collector.begin(asked)) this.#send(query);
    return operation;
  }

  /** Answers a query; see `SerfEngine.respond`. */
  respond(query: QueryEvent, payload: Uint8Array): void {
    if (!query.wantsResult) return this.#answers.respond(query, payload);
    this.#kept.report(query, { state: "ok", output: payload });
  }

  /** Ends a query early; see `SerfEngine.giveUpQuery`. */
  giveUp(operation: OperationId): void {
    const ltime = this.#ltimes.get(operation);
    if (ltime !== undefined) this.#running.giveUp(ltime);
  }

  /** Ends everything that is running with an error, because we shut down. */
  abandon(error: string): void {
    // This comes first, so that the end of one key request does not start another.
    this.#keyManager.abandon();
    this.#keyQueries.abandon();
    this.#running.abandon(error);
  }

  /**
   * Queues a query of our own before it is handled here, because our own answer may complete the
   * query and withdraw it from the queue.
   */
  #send({ message, broadcast }: StartedQuery): void {
    this.#core.queues.putQuery(broadcast, "own", message);
    this.#arrived.handle(message, undefined);
  }
}
