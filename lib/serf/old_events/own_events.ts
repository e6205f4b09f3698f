/**
 * Sends the user events of this node, including events sent before its first join.
 *
 * A node that has not yet received a peer's push/pull state does not know the cluster's event
 * clock. An *early* event therefore gets a Lamport time that the cluster has passed long ago.
 * Members would drop it as old, or as a copy of the same event from the machine's last boot. So an
 * early event is delivered here at once, but is withheld from other members until the first state
 * arrives:
 *
 * - If we join a cluster, or a cluster that knows us finds us again, the event gets a new Lamport
 *   time and is gossiped.
 * - If another node joins us, the event is older than that node's arrival. It keeps its time, and
 *   our state carries it like any other event, for a node that replays.
 * - An event that has waited longer than `EARLY_MS_MAX` also keeps its time. Its age in our state
 *   tells the members whether they were there when it was sent.
 *
 * HashiCorp's agents gossip an early event with its original Lamport time, however long it has
 * waited.
 */

import type { SerfCore } from "../core.ts";
import type { UserEvent } from "../event.ts";
import { CLOCK_EVENT } from "../order/clock_event.ts";
import { userMessage } from "../queues.ts";
import type { SentEvent } from "../user_events.ts";

/**
 * The longest time that an early event waits for the first join, ms: two attempts of `-retry-join`.
 * Within this time all members treat it as new, even a member that started after it was sent.
 */
export const EARLY_MS_MAX = 60_000;

/** The warning for a sender that has more unsent events than members remember. */
export const TOO_FAST_TEXT =
  "User events are sent faster than gossip carries them, so members may lose some";

export class OwnEvents {
  readonly #core: SerfCore;
  /** The early events, oldest first. At most `queueDepthMax` are kept. */
  #early: SentEvent[] = [];
  /** Whether we have warned of the current backlog of unsent events. */
  #hasWarned = false;

  constructor(core: SerfCore) {
    this.#core = core;
  }

  /** The early events that will get a new time if we join a cluster now. */
  get waiting(): readonly SentEvent[] {
    const { nowMs } = this.#core;
    return this.#early.filter(({ atMs }) => nowMs - atMs <= EARLY_MS_MAX);
  }

  /**
   * Delivers an event here, and gossips it now or after the first join.
   *
   * @throws {RangeError} when the event is too long, or its name is reserved; nothing has changed
   */
  send(event: Pick<UserEvent, "name" | "payload" | "coalesce">): void {
    if (event.name === CLOCK_EVENT.name) {
      throw new RangeError(`the event name ${event.name} is reserved`);
    }
    const { config, oldEventFilter, swim, userEvents } = this.#core;
    const { isSynced, awaitsState } = oldEventFilter;
    const sent = userEvents.send(event);
    if (!isSynced && (awaitsState || !swim.hasGossipTargets)) {
      if (this.#early.push(sent) > config.queueDepthMax) this.#early.shift();
      return;
    }
    // Early events must not get new times after this one, or they would be delivered after it.
    this.#early = [];
    if (isSynced) oldEventFilter.noteDelivered(sent.message.ltime);
    this.#gossip(sent);
  }

  /**
   * Sends the early events once the state of a peer has set our event clock. Call this before the
   * events of that state are merged.
   *
   * @param isJoiningUs whether the peer is joining us; it has then got our early events in our state
   */
  stateArrived(isJoiningUs: boolean): void {
    const { oldEventFilter, userEvents } = this.#core;
    if (!oldEventFilter.isSynced) return;
    const { waiting } = this;
    this.#early = [];
    if (isJoiningUs) return;
    for (const sent of userEvents.sendAgain(waiting)) this.#gossip(sent);
  }

  /**
   * Gossips a clock event, and returns its message.
   *
   * @throws {RangeError} if the limit for the size of events is too low even for this event
   */
  spreadClock(): Uint8Array {
    const sent = this.#core.userEvents.send(CLOCK_EVENT);
    this.#gossip(sent);
    return sent.body;
  }

  #gossip({ body, message: { ltime } }: SentEvent): void {
    const { config, queues } = this.#core;
    if (queues.unsentEvents === 0) this.#hasWarned = false;
    queues.put("Event", userMessage(body), "own", { ltime });
    if (this.#hasWarned || queues.unsentEvents <= config.eventBuffer) return;
    this.#hasWarned = true;
    this.#core.log("WARN", TOO_FAST_TEXT);
  }
}
