/**
 * Passes events of one name to the handlers in order, although their files arrive in any order.
 *
 * No other event waits for a download: it may be urgent, and a waiting event is lost in a crash.
 *
 * The search for a lost file takes minutes. So once the downloads make no progress, the missing
 * files no longer hold up later events. Their own events run when the files arrive.
 */

import { errorDetails } from "../kit/error_details.ts";
import type { AgentContext } from "../parts/context.ts";
import { reportError } from "../platform/mod.ts";
import type { SerfEvent, UserEvent } from "../serf/event.ts";
import { waitAtMost } from "../system/clock.ts";

/** How often the progress of the downloads is checked, ms. */
const PROGRESS_INTERVAL_MS = 3_000;
/** If so many events wait, it counts as no progress. */
const WAITING_MAX = 1_024;

interface Receivers extends Pick<AgentContext, "log"> {
  readonly exchange:
    | Pick<NonNullable<AgentContext["exchange"]>, "fetchFor" | "partialPathOf">
    | undefined;
  readonly handlers: Pick<AgentContext["handlers"], "handle">;
}

export class AwaitingFiles {
  readonly #agent: Receivers;
  /** The events in the order of their arrival. */
  readonly #waiting = new Map<UserEvent, "fetching" | "stalled" | "ready">();

  constructor(agent: Receivers) {
    this.#agent = agent;
  }

  /** Passes an event to the handlers in its turn, and never if its file cannot be fetched. */
  handle(event: SerfEvent): void {
    const { exchange, handlers } = this.#agent;
    if (event.type !== "user") return handlers.handle(event);
    const fetched = exchange?.fetchFor(event, () => this.#waiting.has(event))
      ?.catch((error) => {
        const text = `Cannot fetch the payload of an event: ${
          errorDetails(error)
        }`;
        this.#agent.log("ERR", `agent: ${text}`);
        return false;
      });
    if (fetched === undefined) return handlers.handle(event);
    this.#waiting.set(event, "fetching");
    this.#awaitFile(event, fetched).catch(reportError);
  }

  /** Returns the events that wait, and leaves them to the next process. */
  handOver(): SerfEvent[] {
    const events = [...this.#waiting.keys()];
    this.#waiting.clear();
    return events;
  }

  /** Passes on all events whose files have arrived, because the agent stops. */
  stopWaiting(): void {
    for (const [event, state] of this.#waiting) {
      if (state === "fetching") this.#update(event, "stalled");
    }
  }

  async #awaitFile(event: UserEvent, fetched: Promise<boolean>): Promise<void> {
    let before = 0;
    while (!await waitAtMost(PROGRESS_INTERVAL_MS, fetched)) {
      const bytes = await this.#partialBytes();
      if (bytes === before || this.#waiting.size >= WAITING_MAX) {
        this.#update(event, "stalled");
        break;
      }
      before = bytes;
    }
    this.#update(event, await fetched ? "ready" : "skipped");
  }

  /** The size of all unfinished downloads. Only a few run at a time, so the progress of any counts. */
  async #partialBytes(): Promise<number> {
    let bytes = 0;
    for (const event of [...this.#waiting.keys()]) {
      const path = this.#agent.exchange?.partialPathOf(event);
      if (path === undefined) continue;
      bytes += await Deno.stat(path).then(({ size }) => size, () => 0);
    }
    return bytes;
  }

  #update(event: UserEvent, state: "stalled" | "ready" | "skipped"): void {
    if (state === "skipped") this.#waiting.delete(event);
    else if (this.#waiting.has(event)) this.#waiting.set(event, state);
    for (const [next, nextState] of this.#waiting) {
      if (next.name !== event.name || nextState === "stalled") continue;
      if (nextState === "fetching") return;
      this.#waiting.delete(next);
      this.#agent.handlers.handle(next);
    }
  }
}
