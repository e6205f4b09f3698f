/**
 * Queries as they arrive, our own included: recognized, filtered, acked, delivered.
 *
 *     new? --> for us? --> ack --> may we answer? --> internal: handled here
 *      |         |                       |            else: to the application
 *      no        no                      no
 *
 * A query is recognized by its Lamport time and number, and is passed on once, whether it is
 * for us or not: other members have their own budgets for filters.
 *
 * The compiler for filters with expressions may be missing at first. Queries that need it then
 * wait, at most `WAITING_MAX` of them; further ones don't match us. Neither do queries whose
 * expressions cost more work than the budget allows (`expressions.ts`).
 *
 * Source: serf `serf.go` (handleQuery).
 */

import { copyBytes } from "../../kit/bytes.ts";
import { millisecondsOf } from "../../kit/duration.ts";
import type { CompileExpression } from "../../kit/expression.ts";
import { QueryFlag, type QueryMessage } from "../../wire/serf_messages.ts";
import type { Answers } from "./answer.ts";
import type { SerfCore } from "../core.ts";
import type { QueryEvent } from "../event.ts";
import { Expressions, type QuerySource } from "./expressions.ts";
import { INTERNAL_PREFIX, type InternalHandler } from "./member_queries.ts";
import { SeenMessages } from "../seen_messages.ts";
import { evaluateFilters } from "./filter.ts";

const QUERIES_PER_LTIME_MAX = 1_024;
const QUERIES_MAX = 16_384;
const WAITING_MAX = 64;

export interface ArrivalParts {
  readonly core: SerfCore;
  readonly answers: Answers;
  /** Called for each query for results that is for us, before it is acked. */
  readonly onResultWanted?: (query: QueryEvent) => void;
  /** Handlers of the internal queries, by full name. */
  readonly internal: ReadonlyMap<string, InternalHandler>;
}

interface WaitingQuery {
  readonly event: QueryEvent;
  readonly filters: readonly Uint8Array[];
  readonly wantsAck: boolean;
  readonly source: QuerySource;
}

export class ArrivedQueries {
  readonly #parts: ArrivalParts;
  readonly #seen: SeenMessages<number>;
  readonly #expressions: Expressions;
  #waiting: WaitingQuery[] = [];

  constructor(parts: ArrivalParts) {
    this.#parts = parts;
    const { core } = parts;
    const { config: { limits }, dependencies } = core;
    this.#expressions = new Expressions(limits, dependencies.compileExpression);
    this.#seen = new SeenMessages(core, {
      clock: core.queryClock,
      dropped: core.metrics.queriesDropped,
      nouns: ["query", "queries"],
      slots: core.config.queryBuffer,
      itemsPerTimeMax: QUERIES_PER_LTIME_MAX,
      weightMax: QUERIES_MAX,
      weigh: () => 1,
      keyOf: (id) => id,
    });
  }

  /** From now on, silently ignores queries with a lower Lamport time. */
  ignoreBefore(ltime: bigint): void {
    this.#seen.ignoreBefore(ltime);
  }

  /** Call this before each packet, because the work for filters is limited per packet. */
  beginPacket(): void {
    this.#expressions.beginPacket();
  }

  /**
   * Handles a query: drops a duplicate, and acks and delivers a query whose filters match.
   *
   * @returns whether the query is new and may be gossiped on
   */
  handle(query: QueryMessage, source: QuerySource): boolean {
    const isNew = this.#seen.isNew(query, query.id) &&
      this.#seen.add(query, query.id);
    if (!isNew) return false;
    this.#parts.core.metrics.queries.add(query.name);
    this.#evaluate({
      event: eventOf(query, this.#parts.core.nowMs),
      filters: query.filters,
      wantsAck: (query.flags & QueryFlag.ack) !== 0,
      source,
    });
    return (query.flags & QueryFlag.noBroadcast) === 0;
  }

  /** The compiler for regular expressions; `undefined` until the driver has provided it. */
  get compiler(): CompileExpression | undefined {
    return this.#expressions.compiler;
  }

  provideCompiler(compile: CompileExpression): void {
    this.#expressions.provideCompiler(compile);
    const waiting = this.#waiting;
    this.#waiting = [];
    for (const query of waiting) {
      this.#expressions.beginPacket();
      this.#evaluate(query);
    }
  }

  #evaluate(query: WaitingQuery): void {
    const { core } = this.#parts;
    const test = this.#expressions.forQuery(query.source, core.nowMs);
    const verdict = evaluateFilters(query.filters, core, test);
    switch (verdict.kind) {
      case "match":
        return this.#deliver(query);
      case "noMatch":
        if (verdict.complaint === undefined) return;
        core.refuse("WARN", verdict.complaint);
        return;
      case "overBudget": {
        core.metrics.filtersRefused.add();
        core.refuse(
          "WARN",
          `the filters of recent queries are too much work, not answering ${query.event.name}`,
        );
        return;
      }
      case "needsCompiler":
        return this.#wait(query);
    }
  }

  #wait(query: WaitingQuery): void {
    const { core } = this.#parts;
    if (this.#waiting.length >= WAITING_MAX) {
      core.refuse("WARN", "too many queries with expressions");
      return;
    }
    if (this.#waiting.length === 0) core.emit({ kind: "compilerWanted" });
    // The filters are views into a packet, and the query is kept longer than that.
    const filters = query.filters.map(copyBytes);
    this.#waiting.push({ ...query, filters });
  }

  #deliver(query: WaitingQuery): void {
    const { core, answers, internal } = this.#parts;
    const { event, wantsAck, source } = query;
    if (event.wantsResult) this.#parts.onResultWanted?.(event);
    // The ack goes first, so that the asker knows that we have the query.
    if (wantsAck) answers.ack(event);
    const isOwn = source === undefined;
    if (!isOwn && !answers.admits(event)) return;
    if (!event.name.startsWith(INTERNAL_PREFIX)) {
      return core.deliver(event);
    }
    const handler = internal.get(event.name);
    if (handler !== undefined) handler(event);
    else {
      const what = event.name.slice(INTERNAL_PREFIX.length);
      core.refuse("WARN", `Unhandled internal query '${what}'`);
    }
    core.record(event);
  }
}

/** A query as the application sees it, with copies of its bytes. */
export function eventOf(query: QueryMessage, nowMs: number): QueryEvent {
  return {
    type: "query",
    ltime: query.ltime,
    id: query.id,
    name: query.name,
    payload: copyBytes(query.payload),
    sourceNode: query.sourceNode,
    sourceAddr: copyBytes(query.addr),
    sourcePort: query.port,
    relayFactor: query.relayFactor,
    deadlineMs: nowMs + millisecondsOf(query.timeoutNs),
    ...((query.flags & QueryFlag.results) !== 0 && { wantsResult: true }),
  };
}
