/**
 * Holds events back for a moment, so that the application gets one event for ten joins instead
 * of ten.
 *
 * A *window* opens with the first event held. It ends after the coalesce period, or earlier if
 * nothing arrives for the quiescent period.
 *
 * - Members: the application gets the difference between what it knows of a member and the latest
 *   event (`changeOf`). If no single event can express that difference, the window ends before the
 *   latest event. So the application always sees a valid sequence of transitions.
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

/** The settings of coalescing. */
type Periods = Pick<
  SerfConfig,
  | "coalescePeriodMs"
  | "quiescentPeriodMs"
  | "userCoalescePeriodMs"
  | "userQuiescentPeriodMs"
>;

/**
 * The coalescing periods that the agent uses. Source: serf `command/agent/command.go` (setupAgent).
 */
export const AGENT_COALESCING: Periods = {
  coalescePeriodMs: 3_000,
  quiescentPeriodMs: 1_000,
  userCoalescePeriodMs: 3_000,
  userQuiescentPeriodMs: 1_000,
};

/** Maximum number of events that a window holds. A full window ends at once. */
const HELD_MAX = 8_192;

/** Decides what to hold and what to deliver, regardless of time. */
interface Coalescer<E> {
  readonly size: number;
  add(event: E): void;
  /** Ends the window and returns the events to deliver, in order. */
  flush(): E[];
}

/** An event about one member. */
interface MemberChange {
  readonly type: MemberEventType;
  readonly member: Member;
}

/** The order of events in a window: an address is given up before another member takes it. */
const DELIVERY_ORDER: readonly MemberEventType[] = [
  "member-failed",
  "member-leave",
  "member-reap",
  "member-join",
  "member-update",
];

/**
 * The events that take the application from the last event that it got about a member to the
 * latest one. A dash is a gap: the events between them must be delivered, too.
 *
 * | It knows the member as | Latest: join or update           | failed  | leave   | reap |
 * | ---------------------- | -------------------------------- | ------- | ------- | ---- |
 * | absent                 | join, and the update             | -       | -       | -    |
 * | present                | update, if its tags have changed | failed  | leave   | -    |
 * | present elsewhere      | -                                | -       | -       | -    |
 * | failed                 | join, and the update             | nothing | leave   | reap |
 * | left                   | join, and the update             | -       | nothing | reap |
 *
 * @param known `undefined` if the member is absent
 * @returns `undefined` for a gap
 */
function changeOf(
  known: MemberChange | undefined,
  { type, member }: MemberChange,
): MemberEventType[] | undefined {
  if (known !== undefined && isPresent(known.type)) {
    const { ip, port, tags } = known.member;
    if (ip !== member.ip || port !== member.port) return undefined;
    if (type === "member-reap") return undefined;
    if (!isPresent(type)) return [type];
    return isSameTags(tags, member.tags) ? [] : ["member-update"];
  }
  if (type === "member-join") return [type];
  if (type === "member-update") return ["member-join", type];
  if (known === undefined) return undefined;
  if (type === known.type) return [];
  return type === "member-failed" ? undefined : [type];
}

function isPresent(last: MemberEventType): boolean {
  return last === "member-join" || last === "member-update";
}

export class MemberCoalescer implements Coalescer<MemberEvent> {
  /** The latest event of each member in this window, by name. */
  readonly #held = new Map<string, MemberChange>();
  /**
   * The last state that the application has seen of each member, by name. A reap removes the entry.
   */
  readonly #known = new Map<string, MemberChange>();

  get size(): number {
    return this.#held.size;
  }

  /** Whether an event would replace a held one that the application must get first. */
  wouldLeaveGap({ type, members }: MemberEvent): boolean {
    return members.some((member) =>
      this.#held.has(member.name) &&
      changeOf(this.#known.get(member.name), { type, member }) === undefined
    );
  }

  add({ type, members }: MemberEvent): void {
    for (const member of members) this.#held.set(member.name, { type, member });
  }

  /** One event for each type that has members. */
  flush(): MemberEvent[] {
    const changes: MemberChange[] = [];
    for (const [name, held] of this.#held) {
      const types = changeOf(this.#known.get(name), held) ?? [held.type];
      for (const type of types) changes.push({ type, member: held.member });
      if (held.type === "member-reap") this.#known.delete(name);
      else this.#known.set(name, held);
    }
    this.#held.clear();
    return DELIVERY_ORDER.flatMap((type) => {
      const ofType = changes.filter((change) => change.type === type);
      const members = ofType.map(({ member }) => member);
      return members.length > 0 ? [{ type, members }] : [];
    });
  }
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
  readonly #heldMembers = new MemberCoalescer();
  readonly #heldUserEvents = new UserEventCoalescer();

  constructor(
    config: Periods,
    deadlines: Deadlines,
    deliver: (event: SerfEvent) => void,
  ) {
    this.#deliver = deliver;
    this.#members = new CoalesceWindow<MemberEvent>({
      coalescer: this.#heldMembers,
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
    else if (event.type !== "user") {
      if (this.#heldMembers.wouldLeaveGap(event)) this.#members.flush();
      this.#members.hold(event, nowMs);
    } else if (event.coalesce) this.#userEvents.hold(event, nowMs);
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
