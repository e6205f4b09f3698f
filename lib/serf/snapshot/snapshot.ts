/**
 * Records what a node needs to start again: which members are alive, and the three Lamport
 * clocks. This decides what to write, as `persist` outputs; the driver owns the file.
 *
 *     events -------> append lines ---too many---> replace the file by its summary
 *     member clock --500 ms--^
 *     leave ---> "leave", on the disk before the process ends;
 *                from then on only the clocks of members and queries
 *
 * - Member events are recorded before they are coalesced, and internal queries are recorded like
 *   any other. A user event is recorded when it is delivered: if the process dies while the event
 *   is held for coalescing, it comes again from the other members, unless a later event of another
 *   name was delivered meanwhile.
 * - The clocks of user events and queries follow the messages received, not the clocks seen in a
 *   push/pull: an event that was announced but never received must still be accepted after a
 *   restart.
 * - The member clock has no events of its own. It is written after every member event, and within
 *   500 ms of a change, so an idle node needs no timer for it.
 * - A failed member stays in the file until it is forgotten, so that a node that is stopped
 *   during an outage looks for it afterwards.
 * - So does the time at which a member has left. A change of the key must wait for such a member
 *   even if all others have been restarted since, and no longer list it.
 * - A rewritten file means the same as before, even after a leave: it holds the earlier members
 *   and clocks, the leave, and then the clock.
 * - A restored clock that is too far ahead to be right is ignored: it was written during an
 *   attack, and would hide all later messages.
 * - A name with a line break or a NUL is not recorded, because its owner could write lines of
 *   its own into our file.
 *
 * Source: serf `snapshot.go`. `snapshot/file.ts` reads the file, `member/finder.ts` rejoins.
 */

import { formatEndpoint } from "../../kit/address.ts";
import { utf8Bytes } from "../../kit/bytes.ts";
import type { Timer } from "../../kit/deadlines.ts";
import { putNewest } from "../../kit/newest.ts";
import { quoteText } from "../../kit/quote.ts";
import type { SnapshotConfig } from "../config.ts";
import type { SerfCore } from "../core.ts";
import type { MemberEventType, SerfEvent } from "../event.ts";
import { type LamportClock, nextLTime } from "../lamport.ts";
import type { Member } from "../member/member.ts";
import type { EarlierMembers } from "../member/roster.ts";
import {
  ALIVE_PREFIX,
  CLOCK_LINES,
  type ClockName,
  FAILED_MEMBERS_MAX,
  FAILED_PREFIX,
  LEAVE_LINE,
  LEFT_MEMBERS_MAX,
  LEFT_PREFIX,
  LINE_BYTES_MAX,
  NOT_ALIVE_PREFIX,
} from "./file.ts";

/** Longest time between a change of the member clock and its line, ms. */
const CLOCK_INTERVAL_MS = 500;
const COMPACT_BYTES_MIN = 128 * 1_024;
/** Smallest size per member at which a file is compacted, bytes. */
const COMPACT_BYTES_PER_MEMBER = 256;
/** A name in the file cannot contain these. */
const UNWRITABLE = /[\n\0]/;

/** A clock, and how far the file has followed it. */
class RecordedClock {
  readonly clock: LamportClock;
  time: bigint;
  readonly #prefix: string;

  /** Continues a clock at the time in the file, unless that cannot be right. */
  constructor(core: SerfCore, name: ClockName, restored: bigint) {
    const { prefix, noun } = CLOCK_LINES[name];
    this.clock = core[name];
    this.#prefix = prefix;
    const isRefused = this.clock.isFarAhead(restored);
    if (isRefused) {
      core.metrics.timesRefused.add();
      core.log(
        "WARN",
        `Ignoring the ${noun} of the snapshot, ${restored}, which is too far ahead`,
      );
    } else {
      this.clock.witness(restored);
    }
    this.time = isRefused ? 0n : restored;
  }

  get line(): string {
    return `${this.#prefix}${this.time}`;
  }

  /**
   * Starts again at 0 if the clock has wrapped. Otherwise the clock is always ahead of the file.
   */
  followWrap(): void {
    if (this.clock.time <= this.time) this.time = 0n;
  }
}

export class Snapshot implements EarlierMembers {
  readonly #core: SerfCore;
  readonly #compactBytesMin: number;
  /** The members that are alive according to the file, or were when we left. */
  readonly #alive: Map<string, string>;
  /** The members that have failed according to the file, or had when we left. */
  readonly #failed: Map<string, string>;
  /** When members have left that may come back, ms since 1970. */
  readonly #left: Map<string, number>;
  /** When we first saw an event, which is our own join. */
  #startMs: number | undefined;
  readonly #clock: RecordedClock;
  readonly #eventClock: RecordedClock;
  readonly #queryClock: RecordedClock;
  /** Size of the file once all outputs so far are written, bytes. */
  #bytes: number;
  /** Size of the file when it was last rewritten, bytes. */
  #compactedBytes = 0;
  #hasLeft = false;
  #hasComplained = false;
  /** When to write the member clock. */
  readonly #clockTimer: Timer;

  /**
   * Continues the clocks where the snapshot ends, and records from now on. User events and queries
   * from before are not delivered again.
   */
  constructor(
    core: SerfCore,
    config: SnapshotConfig,
    queries: { restored(ltime: bigint): void },
  ) {
    this.#core = core;
    core.setRecorder((event) => this.record(event));
    this.#clockTimer = core.deadlines.add(Infinity, () => this.writeClock());
    const { restored, compactBytesMin = COMPACT_BYTES_MIN } = config;
    this.#compactBytesMin = compactBytesMin;
    this.#alive = new Map(restored.members);
    this.#failed = new Map(restored.failed);
    this.#left = new Map(restored.left);
    core.roster.setEarlierMembers(this);
    this.#bytes = restored.bytes;
    for (const { level, text } of restored.complaints) core.log(level, text);
    const clockOf = (name: ClockName) =>
      new RecordedClock(core, name, restored[name]);
    this.#clock = clockOf("clock");
    this.#eventClock = clockOf("eventClock");
    this.#queryClock = clockOf("queryClock");
    core.past.restored(nextLTime(this.#eventClock.time));
    queries.restored(nextLTime(this.#queryClock.time));
    // A handler that makes its agent leave must not run again after the next start.
    const { queryClockAtLeave = 0n } = restored;
    if (!core.queryClock.isFarAhead(queryClockAtLeave)) {
      core.queryClock.witness(queryClockAtLeave);
      queries.restored(nextLTime(queryClockAtLeave));
    }
    if (restored.isDamaged) this.rewrite();
  }

  record(event: SerfEvent): void {
    this.#startMs ??= this.#core.nowMs;
    if (this.#hasLeft && event.type !== "query") return;
    switch (event.type) {
      case "user":
        return this.#recordTime(this.#eventClock, event.ltime);
      case "query":
        return this.#recordTime(this.#queryClock, event.ltime);
      default:
        for (const member of event.members) this.#record(event.type, member);
        this.writeClock();
    }
  }

  #recordTime(recorded: RecordedClock, ltime: bigint): void {
    recorded.followWrap();
    // A message from before a wrap of the clock still has one of the old times.
    if (ltime >= recorded.clock.time || ltime <= recorded.time) return;
    recorded.time = ltime;
    this.#append(recorded.line);
  }

  /**
   * Records that user events before a Lamport time are old. Otherwise a restart would deliver the
   * events that a join has ignored.
   */
  ignoreBefore(ltime: bigint): void {
    if (!this.#hasLeft && ltime > 0n) {
      this.#recordTime(this.#eventClock, ltime - 1n);
    }
  }

  /** Sets a timer if the member clock has changed since it was recorded. */
  watchClock(): void {
    this.#clock.followWrap();
    if (this.#clockTimer.isSet || !this.#hasClockMoved) return;
    this.#clockTimer.set(this.#core.nowMs + CLOCK_INTERVAL_MS);
  }

  writeClock(): void {
    this.#clock.followWrap();
    this.#clockTimer.clear();
    if (!this.#hasClockMoved) return;
    this.#clock.time = this.#clock.clock.time - 1n;
    this.#append(this.#clock.line);
  }

  /** Records our leave. From now on, only the clocks of members and queries are recorded. */
  leave(): void {
    this.#hasLeft = true;
    this.#append(LEAVE_LINE, true);
  }

  /** Removes a member that has failed or left, and that we no longer expect. */
  forget(name: string): void {
    const isGone = this.#failed.has(name) || this.#left.has(name);
    if (isGone && !this.#hasLeft) this.#recordGone(name);
  }

  *awaySince(): Generator<[string, number]> {
    const { config, nowMs, dependencies } = this.#core;
    const wallMs = dependencies.wallMs?.() ?? Infinity;
    for (const [name, leftMs] of this.#left) {
      const ageMs = Math.max(0, wallMs - leftMs);
      if (ageMs <= config.tombstoneTimeoutMs) yield [name, nowMs - ageMs];
    }
    // If we have not met the others again, all we know is that they were missing at our start.
    const startMs = this.#startMs ?? nowMs;
    if (nowMs - startMs > config.tombstoneTimeoutMs) return;
    for (const members of [this.#failed, this.#alive]) {
      for (const name of members.keys()) yield [name, startMs];
    }
  }

  forcedOut(name: string): void {
    this.leftElsewhere(name);
    this.forget(name);
  }

  leftElsewhere(name: string): void {
    const isExpected = this.#alive.has(name) || this.#failed.has(name);
    if (isExpected && !this.#hasLeft) this.#recordGone(name);
  }

  /** Replaces the file by a shorter one that means the same. */
  rewrite(): void {
    const text = this.#contents();
    this.#bytes = this.#compactedBytes = utf8Bytes(text).length;
    this.#core.emit({ kind: "persist", write: "replace", text, sync: true });
  }

  #record(type: MemberEventType, member: Member): void {
    const { name } = member;
    switch (type) {
      case "member-join": {
        const { membersMax } = this.#core.config.swim;
        return this.#note(ALIVE_PREFIX, member, this.#alive, membersMax);
      }
      case "member-leave":
        this.#recordGone(name);
        return this.#recordLeft(name);
      case "member-failed":
        this.#recordGone(name);
        return this.#note(
          FAILED_PREFIX,
          member,
          this.#failed,
          FAILED_MEMBERS_MAX,
        );
      case "member-reap":
        return this.forget(name);
      case "member-update":
        return;
    }
  }

  /** Records the address of a member, and moves the member to a table. */
  #note(
    prefix: string,
    { name, ip, port }: Member,
    members: Map<string, string>,
    membersMax: number,
  ): void {
    const address = formatEndpoint(ip, port);
    const line = `${prefix}${name} ${address}`;
    if (!this.#isWritable(name, line)) return;
    this.#failed.delete(name);
    this.#left.delete(name);
    // The reader applies the same limit, so our tables always match the file.
    putNewest(members, name, address, membersMax);
    this.#append(line);
  }

  #recordGone(name: string): void {
    const line = `${NOT_ALIVE_PREFIX}${name}`;
    if (!this.#isWritable(name, line)) return;
    this.#alive.delete(name);
    this.#failed.delete(name);
    this.#left.delete(name);
    this.#append(line);
  }

  /** Records when a member left. This needs a wall clock, because the engine's clock restarts. */
  #recordLeft(name: string): void {
    const { wallMs } = this.#core.dependencies;
    if (wallMs === undefined || name === this.#core.name) return;
    const leftMs = Math.round(wallMs());
    const line = `${LEFT_PREFIX}${name} ${leftMs}`;
    if (!this.#isWritable(name, line)) return;
    putNewest(this.#left, name, leftMs, LEFT_MEMBERS_MAX);
    this.#append(line);
  }

  #isWritable(name: string, line: string): boolean {
    const { length } = utf8Bytes(line);
    if (!UNWRITABLE.test(name) && length <= LINE_BYTES_MAX) return true;
    if (!this.#hasComplained) {
      this.#hasComplained = true;
      this.#core.log(
        "WARN",
        `Cannot record members with a name like ${
          quoteText(name)
        } in the snapshot`,
      );
    }
    return false;
  }

  get #hasClockMoved(): boolean {
    // The newest message has the time before the one that the clock shows.
    return this.#clock.clock.time - 1n > this.#clock.time;
  }

  #append(line: string, sync = false): void {
    const text = `${line}\n`;
    this.#core.emit({ kind: "persist", write: "append", text, sync });
    this.#bytes += utf8Bytes(text).length;
    if (this.#bytes > this.#bytesMax) this.rewrite();
  }

  /** Largest size of the file before it is rewritten, bytes. */
  get #bytesMax(): number {
    return Math.max(
      (this.#alive.size + this.#failed.size) * COMPACT_BYTES_PER_MEMBER,
      this.#compactBytesMin,
      2 * this.#compactedBytes,
    );
  }

  #contents(): string {
    const lines: string[] = [];
    for (const [name, address] of this.#alive) {
      lines.push(`${ALIVE_PREFIX}${name} ${address}`);
    }
    for (const [name, address] of this.#failed) {
      lines.push(`${FAILED_PREFIX}${name} ${address}`);
    }
    for (const [name, leftMs] of this.#left) {
      lines.push(`${LEFT_PREFIX}${name} ${leftMs}`);
    }
    const clockLine = this.#clock.line;
    lines.push(clockLine, this.#eventClock.line, this.#queryClock.line);
    // A leave resets the clocks.
    if (this.#hasLeft) lines.push(LEAVE_LINE, clockLine);
    lines.push("");
    return lines.join("\n");
  }
}
