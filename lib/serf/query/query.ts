/**
 * Queries as the engine sees them: one entrance to the mechanisms behind.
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
import { KeptResults } from "./kept_results.ts";
import {
  askedMembers,
  type HeldOutput,
  ResultCollector,
} from "./result_collector.ts";
import { KeyManager } from "./key_manager.ts";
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
  readonly running: RunningQueries;
  readonly answers: Answers;
  readonly arrived: ArrivedQueries;
  readonly kept: KeptResults;
  readonly conflicts: NameConflicts;
  readonly keyQueries: KeyQueries;
  readonly keyManager: KeyManager;
  readonly #core: SerfCore;
  /** Lamport times of the application's running queries. */
  readonly #ltimes = new Map<OperationId, bigint>();
  readonly #heldOutput: HeldOutput = { bytes: 0 };

  /** @param onNameLost called when the cluster has given our name to another node */
  constructor(core: SerfCore, onNameLost: () => void) {
    this.#core = core;
    this.running = new RunningQueries(core);
    this.answers = new Answers(
      core,
      (response) => this.running.handleResponse(response),
    );
    const ask = (request: QueryRequest) =>
      this.#send(this.running.start(request));
    this.conflicts = new NameConflicts({
      core,
      answers: this.answers,
      ask,
      onLost: onNameLost,
    });
    this.keyQueries = new KeyQueries(core, this.answers);
    this.keyManager = new KeyManager(core, ask);
    const internal = new Map<string, InternalHandler>([
      // It only asks for an ack, which has been sent.
      [PING_QUERY, () => {}],
      [CONFLICT_QUERY, (query) => this.conflicts.answer(query)],
      [WHY_QUERY, whyHandler(core, this.answers)],
      ...this.keyQueries.handlers(),
    ]);
    this.arrived = new ArrivedQueries({
      core,
      answers: this.answers,
      internal,
      onResultWanted: (query) => this.kept.open(query),
    });
    this.kept = new KeptResults(core, this.answers);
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
    const query = this.running.start({ params, sink, hasAnswers });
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
    const asked = askedMembers(core, given, this.arrived.compiler);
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
    const query = this.running.start({ params, sink });
    const { message } = query;
    const operation = core.begin();
    this.#ltimes.set(operation, message.ltime);
    const collector = new ResultCollector({
      core,
      query: message,
      patienceMs: this.running.timeoutMs(timeoutMs),
      held: this.#heldOutput,
      reply: sink.reply,
      remindSelf: (reminder) => void this.kept.handleReminder(reminder),
      onComplete: () => this.running.complete(message.ltime),
    });
    // If no live member matches, nothing is sent.
    if (collector.begin(asked)) this.#send(query);
    return operation;
  }

  /** Answers a query; see `SerfEngine.respond`. */
  respond(query: QueryEvent, payload: Uint8Array): void {
    if (!query.wantsResult) return this.answers.respond(query, payload);
    this.kept.report(query, { state: "ok", output: payload });
  }

  /** Ends a query early; see `SerfEngine.giveUpQuery`. */
  giveUp(operation: OperationId): void {
    const ltime = this.#ltimes.get(operation);
    if (ltime !== undefined) this.running.giveUp(ltime);
  }

  /** Ends everything that is running with an error, because we shut down. */
  abandon(error: string): void {
    // This comes first, so that the end of one key request does not start another.
    this.keyManager.abandon();
    this.keyQueries.abandon();
    this.running.abandon(error);
  }

  /** Queues a query of our own first, because our own answer may complete it. */
  #send({ message, broadcast }: StartedQuery): void {
    this.#core.queues.putQuery(broadcast, "own", message);
    this.arrived.handle(message, undefined);
  }
}
