/**
 * Decides which members are dialed and when, and what the results mean. It has
 * no I/O: `dial_port.ts` makes the connections.
 *
 *                    a dial fails               third failure in a row, if lost
 *        answers ─────────────────▶ silent ─────────────────────────────────▶ broken
 *           ▲                          │                                        │
 *           └────── it answers ────────┘            its agent is back           │
 *           └───────────────────────────────────────────────────────────────────┘
 *
 * Only members that are lost or critical are dialed, so nothing happens while
 * all is well. A broken port is not dialed again: whatever answers there later
 * may be another machine.
 */

import { type HostPort, parseIp } from "../kit/address.ts";
import {
  isLost,
  ownHealthOf,
  type PortState,
  type ViewMember,
} from "./member.ts";

/** The most members that are dialed at the same time. The others wait for their turn. */
export const DIALS_MAX = 32;
/** Failed dials in a row that make a break. */
const BREAK_DIALS = 3;
const RETRY_MS = 1_000;
const PERIOD_MIN_MS = 2_000;
/**
 * Every member may be a reader that dials. So the period grows with the cluster,
 * and a server gets about 100 dials a second at most.
 */
const PERIOD_MS_PER_MEMBER = 10;
/** For the same reason, the readers spread their first dials over this time. */
const SPREAD_MS_PER_MEMBER = 1;

export interface Dial {
  readonly name: string;
  /** Absent if the member has no port that can be dialed. */
  readonly service: HostPort | undefined;
  /** The gossip port, whose reply shows that the machine is up; absent for a live member. */
  readonly gossip: HostPort | undefined;
}

/** `unknown` is a failure of this machine, such as too many open files. */
export type Reply = "accepted" | "refused" | "none" | "unknown";

/** The replies to a `Dial`; absent for a port that was not dialed. */
export interface Replies {
  readonly service?: Reply | undefined;
  readonly gossip?: Reply | undefined;
}

interface Target {
  readonly dial: Dial;
  dueMs: number;
  failures: number;
  hasResult: boolean;
}

export class Dials {
  readonly #targets = new Map<string, Target>();
  readonly #running = new Set<Dial>();
  readonly #phase: number;
  readonly #clusterSize: () => number;

  /** @param phase from 0 to 1; it differs between agents */
  constructor(clusterSize: () => number, phase: number) {
    this.#clusterSize = clusterSize;
    this.#phase = phase;
  }

  /** When `take` has a dial; `Infinity` if none is waiting, or too many are running. */
  get nextMs(): number {
    if (this.#running.size >= DIALS_MAX) return Infinity;
    return this.#targets.values().reduce(
      (ms, { dueMs }) => Math.min(ms, dueMs),
      Infinity,
    );
  }

  /** Whether a member still counts as answering only because its first dial has not ended. */
  get isAnyUntried(): boolean {
    return this.#targets.values().some(({ hasResult }) => !hasResult);
  }

  /**
   * Starts, continues or stops the dials of a member that has changed.
   *
   * @param member `undefined` if no list needs it
   */
  follow(name: string, member: ViewMember | undefined, nowMs: number): void {
    const dial = member && dialOf(member);
    if (dial === undefined) {
      this.#targets.delete(name);
      return;
    }
    const known = this.#targets.get(name);
    if (JSON.stringify(known?.dial) === JSON.stringify(dial)) return;
    const dueMs = nowMs +
      this.#phase * SPREAD_MS_PER_MEMBER * this.#clusterSize();
    this.#targets.set(name, { dial, dueMs, failures: 0, hasResult: false });
  }

  /** Returns the dials to start now, the longest waiting first. Each must end in `end`. */
  take(nowMs: number): Dial[] {
    const due = [
      ...this.#targets.values().filter(({ dueMs }) => dueMs <= nowMs),
    ]
      .sort((a, b) => a.dueMs - b.dueMs).slice(
        0,
        DIALS_MAX - this.#running.size,
      );
    for (const target of due) {
      target.dueMs = Infinity;
      this.#running.add(target.dial);
    }
    return due.map(({ dial }) => dial);
  }

  /** Returns the new state of the port; `undefined` if the dial says nothing, or is outdated. */
  end(dial: Dial, replies: Replies, nowMs: number): PortState | undefined {
    this.#running.delete(dial);
    const target = this.#targets.get(dial.name);
    if (target?.dial !== dial) return undefined;
    const answers = isAnswer(replies);
    const isFailure = answers === false && dial.gossip !== undefined;
    const periodMs = Math.max(
      PERIOD_MIN_MS,
      PERIOD_MS_PER_MEMBER * this.#clusterSize(),
    );
    target.dueMs = nowMs + (isFailure ? RETRY_MS : periodMs);
    target.hasResult = true;
    if (answers === undefined) return undefined;
    target.failures = isFailure ? target.failures + 1 : 0;
    if (answers) return "answers";
    return target.failures < BREAK_DIALS ? "silent" : "broken";
  }
}

/** What to dial for a member; `undefined` if no result could change a list. */
function dialOf(member: ViewMember): Dial | undefined {
  const { name, stop, service: { address, port, isDraining, weight } } = member;
  if (stop === undefined || stop.port === "broken") return undefined;
  if (isDraining || weight === 0) return undefined;
  const service = port !== undefined && parseIp(address) !== undefined
    ? { host: address, port }
    : undefined;
  if (isLost(member)) {
    return { name, service, gossip: { host: member.ip, port: member.port } };
  }
  const isCritical = ownHealthOf(member).state === "critical";
  return isCritical && service
    ? { name, service, gossip: undefined }
    : undefined;
}

/** Whether the replies mean that the member may still serve; `undefined` if they say nothing. */
function isAnswer({ service, gossip }: Replies): boolean | undefined {
  if (service === "accepted") return true;
  if (service === "refused") return false;
  if (service === "unknown" || gossip === "unknown") return undefined;
  // A firewall may hide the port from this agent, and overload fills its listen
  // queue. So without a reply, it is enough that the machine is up.
  return gossip !== "none";
}
