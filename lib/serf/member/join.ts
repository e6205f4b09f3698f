/**
 * Runs the joins that the application requests, one at a time, and automatic joins.
 *
 * Each join specifies whether past events are replayed; see `old_event_filter.ts`. We cannot tell which join a
 * push/pull state belongs to, so one join runs at a time.
 *
 * A node that has reached others announces itself. They may have removed it on request while it was
 * down, and HashiCorp's agents show the node as leaving until it announces itself.
 *
 * Source: serf `serf.go` (Join).
 */

import { oneLine } from "../../kit/visible.ts";
import type { JoinListener, JoinTarget } from "../../swim/engine.ts";
import type { JoinOutcome, OperationId } from "../../swim/output.ts";
import { type SerfCore, StateError } from "../core.ts";
import type { OwnIntents } from "./own_intent.ts";
import { ERRORS_OCCURRED } from "../../kit/wording.ts";

const WAITING_MAX = 256;

const JOIN_AFTER_LEAVE_TEXT = "Serf can't Join after Leave or Shutdown";

interface Join {
  readonly operation: OperationId;
  readonly targets: readonly JoinTarget[];
  readonly ignoreOld: boolean;
}

/** A join that the auto-joiner has started. `ignoreOld` is `undefined` for a reconnect. */
interface AutoJoin {
  readonly ignoreOld: boolean | undefined;
}

export class Joins {
  readonly #core: SerfCore;
  readonly #intents: OwnIntents;
  readonly #waiting: Join[] = [];
  #running: Join | undefined;
  readonly #autoJoins = new Set<AutoJoin>();

  constructor(core: SerfCore, intents: OwnIntents) {
    this.#core = core;
    this.#intents = intents;
  }

  /**
   * Whether the join that a push/pull state belongs to ignores old events.
   *
   * @param exchange whether the push/pull is part of a join, and whether we began it
   * @returns `undefined` if the state belongs to no local join that has this option
   */
  ignoresOld(
    exchange: { readonly isJoin: boolean; readonly isReply: boolean },
  ): boolean | undefined {
    if (!exchange.isJoin) return undefined;
    const [autoJoin] = exchange.isReply ? this.#autoJoins : [];
    return this.#running?.ignoreOld ?? autoJoin?.ignoreOld;
  }

  /**
   * Queues a join; see `SerfEngine.join`.
   *
   * @throws {StateError} when we are not alive, or too many joins wait
   */
  start(targets: readonly JoinTarget[], ignoreOld: boolean): OperationId {
    const core = this.#core;
    if (core.state !== "alive") throw new StateError(JOIN_AFTER_LEAVE_TEXT);
    if (this.#waiting.length >= WAITING_MAX) {
      throw new StateError(
        `Cannot join: ${WAITING_MAX} joins are waiting already`,
      );
    }
    const operation = core.begin({ contacted: 0, errors: [] });
    this.#waiting.push({ operation, targets, ignoreOld });
    this.#runNext();
    return operation;
  }

  /**
   * Joins an auto-join candidate, concurrently with the requested joins. Gossiped events do not
   * wait for its state (see `old_event_filter.ts`), or an unresponsive address would make us drop them.
   *
   * @param ignoreOld `undefined` for a reconnect to a member that we know
   */
  seek(
    target: JoinTarget,
    ignoreOld: boolean | undefined,
    onEnd?: JoinListener,
  ): void {
    const autoJoin = { ignoreOld };
    this.#autoJoins.add(autoJoin);
    this.#join([target], (outcome) => {
      if (this.#hasMet(outcome)) this.#intents.renewJoin();
      this.#autoJoins.delete(autoJoin);
      onEnd?.(outcome);
    });
  }

  /** @param onEnd called when the join has ended and the states that it brought are merged */
  #join(targets: readonly JoinTarget[], onEnd: JoinListener): void {
    const { swim } = this.#core;
    swim.join(targets, (outcome) => swim.afterTasks(() => onEnd(outcome)));
  }

  /**
   * Whether to announce ourselves after a join. While we are leaving, that would refute our leave.
   */
  #hasMet({ contacted }: JoinOutcome): boolean {
    return contacted > 0 && this.#core.state === "alive";
  }

  /** Reports the result of the running join, and starts the next one. */
  #ended(join: Join, outcome: JoinOutcome): void {
    if (join !== this.#running) return;
    const { contacted, errors } = outcome;
    if (this.#hasMet(outcome)) this.#intents.announceJoin();
    this.#running = undefined;
    this.#core.oldEventFilter.joinEnded();
    const hasFailed = contacted === 0 && errors.length > 0;
    this.#core.finish(join.operation, {
      contacted,
      errors,
      ...(hasFailed && { error: joinErrorText(errors) }),
    });
    this.#runNext();
  }

  #runNext(): void {
    while (this.#running === undefined) {
      const join = this.#waiting.shift();
      if (join === undefined) return;
      if (this.#core.state !== "alive") {
        const error = JOIN_AFTER_LEAVE_TEXT;
        this.#core.finish(join.operation, { contacted: 0, errors: [], error });
        continue;
      }
      if (join.ignoreOld) this.#core.oldEventFilter.joinStarted();
      else this.#core.oldEventFilter.replayRequested();
      this.#running = join;
      this.#join(join.targets, (outcome) => this.#ended(join, outcome));
    }
  }
}

/**
 * Formats several errors as one string that ends with two newlines, like Go's multierror package.
 * Line breaks in an error are escaped, so that a peer cannot forge items.
 */
export function joinErrorText(errors: readonly string[]): string {
  const noun = errors.length === 1 ? "error" : "errors";
  const items = errors.map((error) => `\t* ${oneLine(error)}\n`);
  return `${errors.length} ${noun}${ERRORS_OCCURRED}\n${items.join("")}\n`;
}
