/**
 * Dispatches each event of the node to its consumers.
 *
 *     node ──▶ a query that a part answers ──▶ queue ──▶ the part
 *       │                                        └──full, or past the deadline──▶ dropped
 *       ├──▶ handler scripts, at once or when the event's large payload has arrived
 *       └──▶ journal ──▶ clients that follow events
 *
 * The engine answers some queries of other members by itself (`lib/serf/query/member_queries.ts`).
 * Queries that a part answers wait in one queue per name. The part prepares once for all queries
 * in the queue, so a flood of queries does not become a flood of disk reads.
 */

import { errorDetails } from "../kit/error_details.ts";
import type { Counter } from "../kit/metrics.ts";
import { monotonicMs } from "../system/clock.ts";
import { RateLimitedLog } from "../system/rate_limited_log.ts";
import type { AgentContext } from "../parts/context.ts";
import type { QueryEvent, SerfEvent } from "../serf/event.ts";
import { SERF_METRICS } from "../serf/metrics.ts";
import { isQuiet } from "../serf/query/member_queries.ts";
import type { AnswererSource, OpenParts } from "./open_parts.ts";
import { SharedAddresses } from "./shared_addresses.ts";
import { reportError } from "../platform/mod.ts";

/** The maximum number of queries of one name that may wait. Further ones are dropped. */
export const WAITING_MAX = 64;

/** The dependencies of `AgentEvents`, which the agent provides. */
interface EventReceivers
  extends Pick<AgentContext, "exchange" | "journal" | "log" | "metrics"> {
  readonly handlers: Pick<AgentContext["handlers"], "handle">;
}

export class AgentEvents {
  readonly #agent: EventReceivers;
  readonly #parts: Pick<OpenParts, "answererFor">;
  /** Counts the queries that are dropped without an answer. */
  readonly #dropped: Counter;
  /** The queries that wait, by name, while an earlier one is being answered. */
  readonly #waiting = new Map<string, QueryEvent[]>();
  /** Detects members that advertise the same address. */
  readonly #addresses = new SharedAddresses();
  readonly #failures = new RateLimitedLog((text) =>
    this.#agent.log("ERR", `agent: ${text}`)
  );
  readonly #listeners = new Set<(event: SerfEvent) => void>();
  readonly #responders = new Set<(query: QueryEvent) => boolean>();

  constructor(agent: EventReceivers, parts: Pick<OpenParts, "answererFor">) {
    this.#agent = agent;
    this.#parts = parts;
    this.#dropped = agent.metrics.of(SERF_METRICS).queriesDropped;
  }

  /** Calls the listener with each event, until the returned function is called. */
  subscribe(listener: (event: SerfEvent) => void): () => void {
    this.#listeners.add(listener);
    return () => this.#listeners.delete(listener);
  }

  /** See `RpcTarget.addResponder`. */
  addResponder(mayAnswer: (query: QueryEvent) => boolean): () => void {
    this.#responders.add(mayAnswer);
    return () => this.#responders.delete(mayAnswer);
  }

  /** Whether a client connected to this agent may answer the query. */
  hasResponder(query: QueryEvent): boolean {
    return [...this.#responders].some((mayAnswer) => mayAnswer(query));
  }

  handle(event: SerfEvent): void {
    const isForPart = event.type === "query" && this.#enqueueForPart(event);
    if (isForPart && isQuiet(event.name)) return;
    // Commands send many queries to parts, and each part logs what it does in response.
    this.#agent.log(
      isForPart ? "DEBUG" : "INFO",
      `agent: Received event: ${eventText(event)}`,
    );
    const { exchange, handlers, journal } = this.#agent;
    if (!isForPart && !exchange?.interceptEvent(event)) handlers.handle(event);
    journal.addEvent(event);
    for (const line of this.#addresses.handleEvent(event)) {
      this.#agent.log("WARN", `agent: ${line}`);
    }
    for (const listener of this.#listeners) listener(event);
  }

  /**
   * Queues a query for the part that answers it.
   *
   * @returns whether there is such a part; handlers then do not see the query
   */
  #enqueueForPart(query: QueryEvent): boolean {
    const { name } = query;
    const source = this.#parts.answererFor(name);
    if (source === undefined) return false;
    const waiting = this.#waiting.get(name);
    if (waiting === undefined) {
      this.#waiting.set(name, [query]);
      this.#answerAll(name, source).catch(reportError);
    } else if (waiting.length < WAITING_MAX) waiting.push(query);
    else this.#dropped.add();
    return true;
  }

  async #answerAll(name: string, source: AnswererSource): Promise<void> {
    while (true) {
      const queries = this.#waiting.get(name)?.splice(0) ?? [];
      if (queries.length === 0) break;
      let answer: Awaited<ReturnType<AnswererSource>> | undefined;
      try {
        answer = await source();
      } catch (error) {
        this.#failed(name, error);
      }
      for (const query of queries) {
        if (answer === undefined || monotonicMs() > query.deadlineMs) {
          this.#dropped.add();
          continue;
        }
        try {
          await answer(query);
        } catch (error) {
          this.#failed(name, error);
        }
      }
    }
    this.#waiting.delete(name);
  }

  #failed(name: string, error: unknown): void {
    const text = `Failed to answer query '${name}': ${errorDetails(error)}`;
    this.#failures.log(name, text);
  }
}

function eventText(event: SerfEvent): string {
  if (event.type === "user") return `user-event: ${event.name}`;
  return event.type === "query" ? `query: ${event.name}` : event.type;
}
