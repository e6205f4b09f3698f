/**
 * The journal: what this agent has seen, numbered, for everybody who reads it.
 *
 *     events, notes ──add──▶ the newest, in memory ──▶ /v1/events, /v1/queries
 *                                 │
 *                                 └─▶ disk, if there is one ──▶ /v1/event-log, `serf events`,
 *                                                               handlers that resume
 *
 * A reader is a place in the journal, so a slow one costs no memory. It learns later how many
 * records it has missed. The id of a record is also a cursor: a reader that keeps it together
 * with its own results sees each record once, however often it is killed.
 *
 * The readers on the right get a record when it is written, so that an agent that is killed
 * has shown nothing that it does not know later. Without a disk, nothing survives the agent,
 * and they get it immediately.
 */

import { EMPTY_BYTES, utf8Bytes } from "../../kit/bytes.ts";
import { parseDuration } from "../../kit/duration.ts";
import { newRunId } from "../../net/entropy.ts";
import { yieldToSockets } from "../../net/turns.ts";
import type { RpcEventPage, RpcEventRequest } from "../../control/protocol.ts";
import {
  isMemberEvent,
  type MemberEventType,
  type SerfEvent,
  type UserEvent,
} from "../../serf/event.ts";
import type { Member } from "../../serf/member/member.ts";
import { eventMemberJson, timeText } from "../../views/member_json.ts";
import type { JournalDisk } from "./disk.ts";
import type { StoredRecord } from "./runs.ts";

export const RECENT_MAX = 1_024;
/** Their size as `RecentRecord` estimates it. The newest one is kept, however long it is. */
export const RECENT_LENGTH_MAX = 1_048_576;
/** What a record takes besides its texts, and each member in it. */
const OVERHEAD_LENGTH = 100;
/** How many members become JSON at a time, which takes about a millisecond. */
const MEMBERS_AT_ONCE = 1_000;
const PAGE_MAX = 1_024;
/**
 * Length at which a page ends, characters. An agent is busy with each 100,000 for about a
 * millisecond, and an event with thousands of members has more.
 */
export const PAGE_LENGTH = 262_144;
const WAIT_MAX_MS = 60_000;
/**
 * How often all readers together are woken, times a second. More would take more than a
 * quarter of a processor. A thousand readers get records in groups, every 100 ms.
 */
const WAKES_PER_SECOND = 10_000;
/** With fewer readers than this, every record wakes them immediately. */
const FEW_READERS = 10;
const CURSOR = /^([0-9a-f]{8})-(\d{1,15})$/;

/** The newest records also have what filters and answers need. */
export interface JournalRecord extends StoredRecord {
  /** Absent in notes, such as the start of the agent. */
  readonly event?: SerfEvent | undefined;
}

/** What is not an event, such as a change by an operator. */
interface Note {
  readonly type: string;
  readonly text?: string;
}

/** Makes its JSON for the first reader: most agents have none, and handlers would wait. */
class RecentRecord implements JournalRecord {
  #json: string | undefined;

  constructor(
    readonly number: number,
    readonly id: string,
    readonly atMs: number,
    readonly event: SerfEvent | undefined,
    readonly note: Note | undefined,
  ) {}

  get json(): string {
    const { id, atMs, event, note } = this;
    return this.#json ??= JSON.stringify({
      id,
      at: timeText(atMs),
      ...(event === undefined ? note : eventFields(event)),
    });
  }

  async prepare(): Promise<void> {
    const { id, atMs, event } = this;
    if (event === undefined || !isMemberEvent(event)) return;
    const { type, members } = event;
    if (members.length <= MEMBERS_AT_ONCE) return;
    const pieces: string[] = [];
    for (let start = 0; start < members.length; start += MEMBERS_AT_ONCE) {
      if (start > 0) await yieldToSockets();
      const piece = members.slice(start, start + MEMBERS_AT_ONCE);
      pieces.push(JSON.stringify(piece.map(eventMemberJson)).slice(1, -1));
    }
    const none = JSON.stringify({ id, at: timeText(atMs), type, members: [] });
    this.#json ??= `${none.slice(0, -2)}${pieces.join(",")}]}`;
  }

  /** About how many characters the JSON has, without making it. */
  get length(): number {
    const { event, note } = this;
    if (event === undefined) return OVERHEAD_LENGTH + (note?.text?.length ?? 0);
    if (!isMemberEvent(event)) {
      return OVERHEAD_LENGTH + event.name.length + event.payload.length;
    }
    let length = OVERHEAD_LENGTH;
    for (const { name, tags } of event.members) {
      length += OVERHEAD_LENGTH + name.length;
      for (const [key, value] of tags) length += key.length + value.length;
    }
    return length;
  }
}

/** Records that follow each other, and where to continue. */
export interface JournalPage {
  readonly records: readonly JournalRecord[];
  /** Number of the record that comes after them. */
  readonly next: number;
  /** How many records among them are no longer there. */
  readonly lost: number;
}

export interface JournalOptions {
  now(): number;
  /** Absent if memory is enough. */
  readonly disk?: JournalDisk | undefined;
}

export class Journal {
  readonly #options: JournalOptions;
  /** Begins the ids of this run of the agent. */
  readonly #run: string;
  /** The newest records, oldest first. No number is missing. */
  readonly #recent: RecentRecord[] = [];
  #length = 0;
  /** Number of the newest record; the first one has 1. */
  newest: number;
  readonly #readers = new Set<() => void>();
  #timer: ReturnType<typeof setTimeout> | undefined;
  isClosed = false;

  constructor(options: JournalOptions) {
    const { disk } = options;
    this.#options = options;
    this.#run = disk?.runs.id ?? newRunId();
    this.newest = disk?.written ?? 0;
    disk?.onWritten(() => this.#wake());
  }

  now(): number {
    return this.#options.now();
  }

  get newestId(): string {
    return this.idOf(this.newest);
  }

  /** Number of the oldest record in memory, or of the next one if there is none. */
  get oldest(): number {
    return this.#recent[0]?.number ?? this.newest + 1;
  }

  /** Number of the newest record that the next run of the agent will know, if it can. */
  get #written(): number {
    return this.#options.disk?.written ?? this.newest;
  }

  idOf(number: number): string {
    return this.#options.disk?.runs.cursorAt(number) ??
      `${this.#run}-${number}`;
  }

  /** The number in an id; `undefined` if it is not from this run of the agent. */
  numberOf(id: string): number | undefined {
    const [, run, number] = CURSOR.exec(id) ?? [];
    const isKnown = run === this.#run && Number(number) <= this.newest;
    return isKnown ? Number(number) : undefined;
  }

  /** The event with an id; `undefined` for a note, or if it was long ago. */
  eventOf(id: string): JournalRecord["event"] {
    const number = this.numberOf(id) ?? -1;
    return this.#recent[number - this.oldest]?.event;
  }

  // --- Writing --------------------------------------------------------------

  addEvent(event: SerfEvent): void {
    this.#add(event, undefined);
  }

  addNote(note: Note): void {
    this.#add(undefined, note);
  }

  #add(event: SerfEvent | undefined, note: Note | undefined): void {
    const number = ++this.newest;
    const id = `${this.#run}-${number}`;
    const record = new RecentRecord(number, id, this.now(), event, note);
    this.#recent.push(record);
    this.#length += record.length;
    while (
      this.#recent.length > RECENT_MAX ||
      this.#length > RECENT_LENGTH_MAX && this.#recent.length > 1
    ) {
      this.#length -= this.#recent.shift()?.length ?? 0;
    }
    this.#options.disk?.write(record);
    this.#wake();
  }

  // --- Reading --------------------------------------------------------------

  /** Records from a number on, as far as they are in memory. */
  recent(next: number, max: number, last = this.newest): JournalPage {
    const { oldest } = this;
    const begin = Math.max(next, oldest);
    const end = Math.max(begin, Math.min(begin + max, last + 1));
    const records = this.#recent.slice(begin - oldest, end - oldest);
    return { records, next: end, lost: begin - next };
  }

  /**
   * Records from a number on, also from the disk, but none that is not written yet.
   *
   * @param options `lengthMax`: the page ends with the record that reaches this length,
   * characters; `packedMax`: leaves lines as they are on disk that hold so many records at most
   * @throws {Error} the system's error
   */
  async readWritten(
    next: number,
    max: number,
    { lengthMax = PAGE_LENGTH, packedMax = 0 } = {},
  ): Promise<JournalPage> {
    const { oldest } = this;
    const { disk } = this.#options;
    const last = this.#written;
    if (next > last) return { records: [], next, lost: 0 };
    if (disk === undefined || next >= oldest) {
      const { records, lost } = this.recent(next, max, last);
      const page = records.slice(0, countWithin(records, lengthMax));
      return { records: page, next: next + lost + page.length, lost };
    }
    const end = Math.min(oldest, last + 1);
    const limits = { end, max, lengthMax, packedMax };
    const records = await disk.read(next, limits);
    const newest = records.at(-1);
    const after = newest === undefined ? end : newest.number + countOf(newest);
    const count = records.reduce((sum, each) => sum + countOf(each), 0);
    return { records, next: after, lost: after - next - count };
  }

  /**
   * Number of the record with which to begin.
   *
   * @param since the last cursor, a duration such as `1h` or `2d`, a time such as
   * `2026-12-20 12:21Z`, `now`, or empty for all
   * @throws {RangeError} if it is neither, or a cursor that is not from this journal
   */
  async startNumberOf(since: string): Promise<number> {
    const { disk } = this.#options;
    if (since === "") return disk?.oldest ?? this.oldest;
    if (since === "now") return this.#written + 1;
    const [, run, number] = CURSOR.exec(since) ?? [];
    if (run !== undefined) {
      const next = disk?.runs.after(run, Number(number)) ??
        (run === this.#run ? Number(number) + 1 : Infinity);
      // Earlier releases could note a run while an older run was still writing.
      const goesBack = next <= Number(number);
      if (goesBack && await this.#isOnDisk(since, Number(number))) {
        return Number(number) + 1;
      }
      if (next <= this.newest + 1) return next;
      throw new RangeError(
        `The cursor ${since} is from another event log. Begin with a time, such as 1h`,
      );
    }
    const sinceMs = timeOf(since, this.now());
    const first = this.#recent.find(({ atMs }) => atMs >= sinceMs);
    const older = first === this.#recent[0]
      ? await disk?.firstSince(sinceMs)
      : undefined;
    return (older ?? first)?.number ?? this.#written + 1;
  }

  /** Whether the record with a number has this id, so that no crash has deleted it. */
  async #isOnDisk(id: string, number: number): Promise<boolean> {
    const limits = { end: number + 1, max: 1, lengthMax: 1, packedMax: 0 };
    const [record] = await this.#options.disk?.read(number, limits) ?? [];
    return record?.json.startsWith(`{"id":"${id}"`) ?? false;
  }

  /**
   * The records after a cursor, or of the last time, or all.
   *
   * @throws {RangeError} as `startNumberOf`
   */
  async read(
    { since, max, waitMs, bytesMax, mayBePacked = false }: RpcEventRequest,
  ): Promise<RpcEventPage> {
    let next = await this.startNumberOf(since);
    if (next > this.#written && waitMs > 0) {
      await this.#waitForRecord(next, Math.min(waitMs, WAIT_MAX_MS));
    }
    const last = this.#written;
    let wanted = Math.max(1, Math.min(max, PAGE_MAX));
    // Without `bytesMax`, the client counts what it gets.
    const packedMax = !mayBePacked ? 0 : bytesMax === undefined ? 1 : wanted;
    const records: string[] = [];
    let left = bytesMax ?? PAGE_LENGTH;
    let lost = 0;
    do {
      if (next > last) break;
      const limits = { lengthMax: left, packedMax };
      const page = await this.readWritten(next, wanted, limits);
      for (const record of page.records) {
        records.push(record.json);
        left -= record.json.length;
        wanted -= countOf(record);
      }
      lost += page.lost;
      next = page.next;
      // A rest of the page would divide the next line that holds several records.
      if (packedMax > 1 && records.length > 0) break;
    } while (wanted > 0 && left > 0);
    const [oldest] = this.#recent;
    return {
      records,
      next: this.idOf(next - 1),
      lost,
      hasMore: next <= last,
      ...(this.#options.disk === undefined && oldest !== undefined && {
        inMemorySince: timeText(oldest.atMs),
      }),
    };
  }

  #waitForRecord(number: number, waitMs: number): Promise<void> {
    return new Promise((resolve) => {
      const end = () => {
        clearTimeout(timer);
        unsubscribe();
        resolve();
      };
      const timer = setTimeout(end, waitMs);
      const unsubscribe = this.subscribe(() => {
        if (number <= this.#written || this.isClosed) end();
      });
    });
  }

  /** Calls the reader when there may be new records. @returns ends the subscription */
  subscribe(reader: () => void): () => void {
    this.#readers.add(reader);
    return () => this.#readers.delete(reader);
  }

  /** Writes what waits for the disk, and wakes all readers for the last time. */
  async close(): Promise<void> {
    this.isClosed = true;
    await this.#options.disk?.close();
    this.#wakeAll();
  }

  #wake(): void {
    const { size } = this.#readers;
    if (size < FEW_READERS) return this.#wakeAll();
    const pauseMs = 1_000 * size / WAKES_PER_SECOND;
    this.#timer ??= setTimeout(() => this.#wakeAll(), pauseMs);
  }

  #wakeAll(): void {
    clearTimeout(this.#timer);
    this.#timer = undefined;
    for (const wake of [...this.#readers]) wake();
  }
}

function countOf({ count = 1 }: StoredRecord): number {
  return count;
}

/** How many records reach a length; all if they are shorter. */
function countWithin(records: readonly StoredRecord[], length: number): number {
  let left = length;
  const last = records.findIndex(({ json }) => (left -= json.length) <= 0);
  return last < 0 ? records.length : last + 1;
}

const DAY_MS = 86_400_000;

/**
 * @param text a duration up to now, or a date, perhaps with a time
 * @returns ms since 1970
 */
function timeOf(text: string, nowMs: number): number {
  const [, days] = /^(\d{1,6})d$/.exec(text) ?? [];
  if (days !== undefined) return nowMs - Number(days) * DAY_MS;
  const atMs = /^\d{4}-\d\d-\d\d/.test(text) ? Date.parse(text) : NaN;
  if (!Number.isNaN(atMs)) return atMs;
  let cause: unknown;
  try {
    const ms = parseDuration(text);
    if (ms >= 0) return nowMs - ms;
  } catch (error) {
    cause = error;
  }
  const given = JSON.stringify(text);
  throw new RangeError(
    `${given} is neither a cursor nor a duration, such as 1h or 2d, nor a date`,
    { cause },
  );
}

// --- Events in JSON -----------------------------------------------------------

/** A payload may be any bytes, but most are text. */
export interface PayloadJson {
  readonly payload?: string;
  /** For a payload that is not valid UTF-8. */
  readonly payload_base64?: string;
}

const UTF_8 = new TextDecoder("utf-8", { fatal: true, ignoreBOM: true });

export function payloadJson(payload: Uint8Array): PayloadJson {
  try {
    return { payload: UTF_8.decode(payload) };
  } catch {
    return { payload_base64: payload.toBase64() };
  }
}

/** @throws {SyntaxError} if it is no base64 */
export function payloadBytes(
  { payload, payload_base64: base64 }: PayloadJson,
): Uint8Array {
  if (base64 !== undefined) return Uint8Array.fromBase64(base64);
  return payload === undefined ? EMPTY_BYTES : utf8Bytes(payload);
}

function eventFields(event: SerfEvent): Readonly<Record<string, unknown>> {
  const { type } = event;
  if (isMemberEvent(event)) {
    return { type, members: event.members.map(eventMemberJson) };
  }
  const { name, ltime, payload } = event;
  // Lamport times count events, so they stay far below 2^53.
  const shared = { type, name, ltime: Number(ltime), ...payloadJson(payload) };
  return type === "user"
    ? { ...shared, coalesce: event.coalesce }
    : { ...shared, from: event.sourceNode };
}

/** An event as the journal knows it: with all that scripts are told. */
export interface RecordedEvent {
  readonly id: string;
  readonly atMs: number;
  readonly event: UserEvent | {
    readonly type: MemberEventType;
    readonly members: readonly Pick<Member, "name" | "ip" | "tags">[];
  };
}

/**
 * Makes an event of a record again.
 *
 * @returns `undefined` for a note or a query, or if the disk has damaged it
 */
export function eventOf(json: string): RecordedEvent | undefined {
  try {
    const { id, at, type, ...fields } = JSON.parse(json);
    const atMs = Date.parse(at);
    if (type === "user") {
      const { name, coalesce } = fields;
      const ltime = BigInt(fields.ltime);
      const payload = payloadBytes(fields);
      return { id, atMs, event: { type, name, ltime, payload, coalesce } };
    }
    const members = fields.members.map((
      { name, addr, tags }: ReturnType<typeof eventMemberJson>,
    ) => ({ name, ip: addr, tags: new Map(Object.entries(tags)) }));
    return { id, atMs, event: { type, members } };
  } catch {
    return undefined;
  }
}
