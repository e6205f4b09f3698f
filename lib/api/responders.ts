/**
 * Functions that answer queries, one for each query name.
 *
 * A responder may be slow, and it may fail; neither harms the node. A failure is
 * reported here and the asker gets no answer: a bug in this program is not its
 * concern.
 *
 * At most `RUNNING_MAX` responders run at a time. A cluster can ask faster than a
 * program can answer; queries beyond the limit stay unanswered.
 */

import { TroubleLog } from "../net/trouble_log.ts";
import { reportError } from "../platform/mod.ts";
import { StateError } from "../serf/engine.ts";
import type { ReceivedQuery } from "./node_event.ts";
import type { Payload } from "./requests.ts";

/**
 * Answers one query, or returns `undefined` to send no answer. Errors are logged,
 * also when the answer is too long or too late.
 */
export type Responder = (
  query: ReceivedQuery,
) => Payload | undefined | Promise<Payload | undefined>;

const RUNNING_MAX = 1_024;

export class Responders {
  /** Each function is wrapped, so that it can be added twice and told apart. */
  readonly #byName = new Map<string, { readonly responder: Responder }>();
  readonly #report: (text: string, error?: unknown) => void;
  /** A flood of queries must not become a flood of log lines. */
  readonly #troubles: TroubleLog;
  #running = 0;

  /** @param report receives each failure, with the error if there is one */
  constructor(report: (text: string, error?: unknown) => void) {
    this.#report = report;
    this.#troubles = new TroubleLog((text) => report(text));
  }

  /**
   * @returns removes the responder; answers under way are still sent
   * @throws {StateError} when the name already has a responder
   */
  add(name: string, responder: Responder): () => void {
    if (this.#byName.has(name)) {
      throw new StateError(`A responder for "${name}" already exists`);
    }
    const entry = { responder };
    this.#byName.set(name, entry);
    return () => {
      if (this.#byName.get(name) === entry) this.#byName.delete(name);
    };
  }

  /** Starts the responder for a query, if there is one. Never throws. */
  handle(query: ReceivedQuery): void {
    const entry = this.#byName.get(query.name);
    if (entry === undefined) return;
    if (this.#running >= RUNNING_MAX) {
      this.#troubles.log(
        "respond",
        `Query "${query.name}" from ${query.from} was not answered: ` +
          `${RUNNING_MAX} responders are running`,
      );
      return;
    }
    this.#answer(query, entry.responder).catch(reportError);
  }

  async #answer(query: ReceivedQuery, responder: Responder): Promise<void> {
    this.#running++;
    try {
      // Awaited only if needed, so that a synchronous answer leaves immediately.
      const given = responder(query);
      const payload = given instanceof Promise ? await given : given;
      if (payload !== undefined) query.respond(payload);
    } catch (error) {
      this.#report(
        `Query "${query.name}" from ${query.from} was not answered: ` +
          (error instanceof Error ? error.message : String(error)),
        error,
      );
    } finally {
      this.#running--;
    }
  }
}
