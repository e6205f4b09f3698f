/**
 * Holds events back for a moment, so that the application gets one event for ten joins instead
 * of ten.
 *
 * A *window* opens with the first event held. It ends after the coalesce period, or earlier if
 * nothing arrives for the quiescent period.
 *
 * - Members: only the latest event of each member counts, and only if its type differs from the
 *   last one delivered. Updates are always delivered. A member that fails and comes back within
 *   a window is not mentioned, unless its address or its tags have changed. For one that joins
 *   and sets its tags, the join comes first, so that handlers for joins hear of it.
 * - User events that allow coalescing: of each name, only the events with the newest Lamport time
 *   are delivered, sorted by time. A newer event that does not allow coalescing ends the window,
 *   whatever its name, because the order of events matters more than saving runs of a handler.
 *
 * Source: serf `coalesce.go`, `coalesce_member.go`, `coalesce_user.go`.
 */

import type { Deadlines, Timer } from "../kit/deadlines.ts";
import type { SerfConfig } from "./config.ts";
import type {
  MemberEvent,
  MemberEventType,
  SerfEvent,
  UserEvent,
} from "./event.ts";
import { isSameTags, type Member } from "./member/member.ts";

/** The most events that a window holds. A full window ends at once. */
const HELD_MAX = 8_192;

/** Decides what to hold and what to deliver, regardless of time. */
interface Coalescer<E> {
  readonly size: number;
  add(event: E): void;
  /** Ends the window and returns the events to deliver, in order. */
  flush(): E[];
}

interface HeldMember {
  readonly type: MemberEventType;
  readonly member: Member;
}

export class MemberCoalescer implements Coalescer<MemberEvent> {
  readonly #held = new Map<string, HeldMember>();
  /** The last delivered event of each member, by name. A reap removes the entry. */
  readonly #lastDelivered = new Map<string, HeldMember>();

  get size(): number {
    return this.#held.size;
  }

  add(event: MemberEvent): void {
    for (const member of event.members) {
      this.#held.set(member.name, { type: event.type, member });
    }
  }

  /** One event per type, in order of arrival. Updates follow the joins of the same members. */
  flush(): MemberEvent[] {
    const membersByType = new Map<MemberEventType, Member[]>();
    const deliver = (type: MemberEventType, member: Member) => {
      const members = membersByType.get(type);
      if (members === undefined) membersByType.set(type, [member]);
      else members.push(member);
    };
    const updated: Member[] = [];
    for (const [name, held] of this.#held) {
      const { type, member } = held;
      const last = this.#lastDelivered.get(name);
      if (type === "member-reap") this.#lastDelivered.delete(name);
      else this.#lastDelivered.set(name, held);
      if (type === "member-update") {
        if (!isPresent(last)) deliver("member-join", member);
        updated.push(member);
      } else if (last?.type !== type || hasReturnedChanged(last, held)) {
        deliver(type, member);
      }
    }
    this.#held.clear();
    if (updated.length > 0) membersByType.set("member-update", updated);
    return [...membersByType].map(([type, members]) => ({ type, members }));
  }
}

/** Whether the application believes that a member is present, given the last event about it. */
function isPresent(last: HeldMember | undefined): boolean {
  return last?.type === "member-join" || last?.type === "member-update";
}

/** Whether a member that was gone for a moment is back with another address or other tags. */
function hasReturnedChanged(last: HeldMember, held: HeldMember): boolean {
  if (held.type !== "member-join") return false;
  const [before, now] = [last.member, held.member];
  return before.port !== now.port || before.ip !== now.ip ||
    !isSameTags(before.tags, now.tags);
}

export class UserEventCoalescer implements Coalescer<UserEvent> {
  /** By event name; all events of one entry have the same time. */
  readonly #held = new Map<string, UserEvent[]>();
  #size = 0;

  /** How many events are held. */
  get size(): number {
    return this.#size;
  }

  add(event: UserEvent): void {
    const held = this.#held.get(event.name);
    const newest = held?.[0]?.ltime;
    if (held === undefined || newest === undefined || event.ltime > newest) {
      this.#size += 1 - (held?.length ?? 0);
      this.#held.set(event.name, [event]);
    } else if (event.ltime === newest) {
      this.#size++;
      held.push(event);
    }
  }

  /** Whether an event that is delivered now would overtake an older one that is held. */
  wouldOvertake({ ltime }: UserEvent): boolean {
    for (const [held] of this.#held.values()) {
      if (held !== undefined && held.ltime < ltime) return true;
    }
    return false;
  }

  /** Returns all held events, sorted by Lamport time and then by arrival. */
  flush(): UserEvent[] {
    const events = [...this.#held.values()].flat()
      .sort((a, b) => Number(a.ltime - b.ltime));
    this.#held.clear();
    this.#size = 0;
    return events;
  }
}

interface WindowOptions<E> {
  readonly coalescer: Coalescer<E>;
  /** If this or `quiescentPeriodMs` is 0, events are delivered at once. */
  readonly coalescePeriodMs: number;
  readonly quiescentPeriodMs: number;
  readonly deadlines: Deadlines;
  deliver(event: E): void;
}

/** Decides when a coalescer is flushed: after the coalesce period, or after a quiet period. */
class CoalesceWindow<E> {
  readonly #options: WindowOptions<E>;
  readonly #flushTimer: Timer;
  #latestEndMs = 0;

  constructor(options: WindowOptions<E>) {
    this.#options = options;
    this.#flushTimer = options.deadlines.add(Infinity, () => this.flush());
  }

  hold(event: E, nowMs: number): void {
    const { coalescer, coalescePeriodMs, quiescentPeriodMs, deliver } =
      this.#options;
    if (coalescePeriodMs <= 0 || quiescentPeriodMs <= 0) return deliver(event);
    coalescer.add(event);
    if (coalescer.size >= HELD_MAX) return this.flush();
    const isNew = !this.#flushTimer.isSet;
    if (isNew) this.#latestEndMs = nowMs + coalescePeriodMs;
    const quietMs = nowMs + quiescentPeriodMs;
    this.#flushTimer.set(Math.min(this.#latestEndMs, quietMs));
  }

  flush(): void {
    this.#flushTimer.clear();
    for (const event of this.#options.coalescer.flush()) {
      this.#options.deliver(event);
    }
  }
}

/** Every event passes through here on its way to the application. */
export class EventPipeline {
  readonly #deliver: (event: SerfEvent) => void;
  readonly #members: CoalesceWindow<MemberEvent>;
  readonly #userEvents: CoalesceWindow<UserEvent>;
  readonly #heldUserEvents = new UserEventCoalescer();

  constructor(
    config: SerfConfig,
    deadlines: Deadlines,
    deliver: (event: SerfEvent) => void,
  ) {
    this.#deliver = deliver;
    this.#members = new CoalesceWindow<MemberEvent>({
      coalescer: new MemberCoalescer(),
      coalescePeriodMs: config.coalescePeriodMs,
      quiescentPeriodMs: config.quiescentPeriodMs,
      deadlines,
      deliver,
    });
    this.#userEvents = new CoalesceWindow<UserEvent>({
      coalescer: this.#heldUserEvents,
      coalescePeriodMs: config.userCoalescePeriodMs,
      quiescentPeriodMs: config.userQuiescentPeriodMs,
      deadlines,
      deliver,
    });
  }

  deliver(event: SerfEvent, nowMs: number): void {
    if (event.type === "query") this.#deliver(event);
    else if (event.type !== "user") this.#members.hold(event, nowMs);
    else if (event.coalesce) this.#userEvents.hold(event, nowMs);
    else {
      if (this.#heldUserEvents.wouldOvertake(event)) this.#userEvents.flush();
      this.#deliver(event);
    }
  }

  /** Delivers the user events that are held for coalescing. */
  flushUserEvents(): void {
    this.#userEvents.flush();
  }

  /** Delivers all held events, the user events first. */
  flush(): void {
    this.#userEvents.flush();
    this.#members.flush();
  }
}
