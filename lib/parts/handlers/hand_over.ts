/**
 * Passes the runs that have not started to the next process, in a planned restart.
 *
 *     old process:  begin ──▶ running scripts end ──▶ collect ──▶ the note
 *     new process:  the note ──▶ takeOver
 *
 * Queries are not passed on, because only the process that has received a query can answer it.
 * `lib/agent/planned_restart.ts` writes and reads the note.
 */

import type { UnhandledEvent } from "../part.ts";
import {
  filterOf,
  type HandlerGroup,
  type Job,
  runsOf,
} from "./handler_group.ts";

export interface HandOverOptions {
  groups(): readonly HandlerGroup[];
  enqueue(group: HandlerGroup, job: Job): void;
  warn(text: string): void;
  /** Called for each run that the new process cannot take over. */
  onLost(): void;
}

export class HandOver {
  readonly #options: HandOverOptions;
  #hasBegun = false;

  constructor(options: HandOverOptions) {
    this.#options = options;
  }

  get hasBegun(): boolean {
    return this.#hasBegun;
  }

  /** From now on, events other than queries start no script, but wait for `collect`. */
  begin(): void {
    this.#hasBegun = true;
  }

  isForSuccessor({ event }: Job): boolean {
    return this.#hasBegun && event.type !== "query";
  }

  /** Removes the runs that have not started, and returns them for the next process. */
  collect(): UnhandledEvent[] {
    return this.#options.groups().flatMap((group) => {
      const jobs = [...group.jobs];
      group.jobs.clear();
      return jobs.flatMap(({ event, due }) =>
        event.type === "query" || due.length === 0
          ? []
          : [{ event, scripts: due.map(({ spec }) => spec.script) }]
      );
    });
  }

  /** Queues the runs that the previous process has handed over. */
  takeOver(unhandled: readonly UnhandledEvent[]): void {
    const { groups, enqueue, warn, onLost } = this.#options;
    for (const { event, scripts } of unhandled) {
      const missing = [...scripts];
      for (const group of groups()) {
        const due = runsOf(group.handlers, event).filter(({ spec }) => {
          const index = missing.indexOf(spec.script);
          if (index >= 0) missing.splice(index, 1);
          return index >= 0;
        });
        if (due.length > 0) enqueue(group, { event, due });
      }
      for (const script of missing) {
        onLost();
        warn(
          `Lost ${filterOf(event)}: it waited for '${script}', ` +
            "which is no longer its handler",
        );
      }
    }
  }

  /** Reports the scripts that the restart cuts short. */
  warnOfRunning(): void {
    const { groups, warn } = this.#options;
    for (const { running } of groups()) {
      for (const { script, event } of running) {
        // The originator of a query sees that its answer is missing.
        if (event.startsWith("query")) continue;
        warn(`Script '${script}' for ${event} has not ended in time`);
      }
    }
  }
}
