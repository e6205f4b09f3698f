/**
 * The journal: a numbered sequence of the events that this agent has seen, for
 * any number of readers.
 *
 *     events, notes ──add──▶ the newest, in memory ──▶ /v1/events, /v1/queries
 *                                 │
 *                                 └─▶ disk, if there is one ──▶ /v1/event-log, `serf events`,
 *                                                               handlers that catch up after
 *                                                               a restart
 *
 * A reader only holds a position in the journal, so a slow reader costs no
 * memory. It learns later how many records it has missed. The id of a record is
 * also a cursor: a reader that stores the cursor together with its own results
 * sees each record once, however often it is killed.
 *
 * Readers of the disk get a record only after it is written. So an agent that
 * is killed has shown them no record that its next run lacks. Without a disk
 * nothing survives the agent, and they get each record immediately.
 *
 * A query with a file is recorded with the file's size and digest, because the
 * file may be private, and a few files would push out all other records. Only
 * the newest files stay in memory, for the programs that answer queries over HTTP.
 *
 * On disk, one record or several consecutive ones may be compressed into a
 * single "packed" line (`lib/rpc/packed_lines.ts`). A client that can unpack
 * such lines gets them as they are, which saves the agent that work.
 */

import { EMPTY_BYTES, utf8Bytes } from "../../kit/bytes.ts";
import { parseDurationOrDays } from "../../kit/duration.ts";
import { monotonicMs } from "../../system/clock.ts";
import { newRunId } from "../../system/entropy.ts";
import { type FileSummary, summaryOf } from "../../system/file_summary.ts";
import { yieldToSockets } from "../../system/cooperative_scheduler.ts";
import type { RpcEventPage, RpcEventRequest } from "../../rpc/protocol.ts";
import {
  isMemberEvent,
  type MemberEventType,
  type SerfEvent,
  type UserEvent,
} from "../../serf/event.ts";
import type { Member } from "../../serf/member/member.ts";
import { eventMemberJson, timeText } from "../../views/member_json.ts";
import { RecordAges } from "./ages.ts";
import type { JournalDisk } from "./disk.ts";
import type { StoredRecord } from "./runs.ts";

/** The maximum number of records that are kept in memory. */
export const RECENT_MAX = 1_024;
/**
 * The limit on the estimated length of all records in memory. The newest record
 * is kept however long it is.
 */
export const RECENT_LENGTH_MAX = 1_048_576;
/** How many bytes of the files of queries are kept in memory: 16 of the largest. */
const FILES_BYTES_MAX = 1_048_576;
/** The estimated length of a record without its strings, and of each member in it. */
const OVERHEAD_LENGTH = 100;
/**
 * How many members are converted to JSON without a pause. This takes about a
 * millisecond.
 */
const MEMBERS_AT_ONCE = 1_000;
const PAGE_MAX = 1_024;
/**
 * A page ends when it reaches this many characters. The agent needs about a
 * millisecond for each 100,000, and a single event with thousands of members
 * can be longer.
 */
export const PAGE_LENGTH = 262_144;
const WAIT_MAX_MS = 60_000;
/**
 * The limit on wake-ups of all readers together. More would take over a quarter of a CPU core. With
 * a thousand readers, each gets its records in batches every 100 ms.
 */
const WAKES_PER_SECOND = 10_000;
/** With fewer readers than this, every record wakes them immediately. */
const FEW_READERS = 10;
const CURSOR = /^([0-9a-f]{8})-(\d{1,15})$/;

/**
 * A record that is still in memory also has its event, so that filters need not
 * parse the JSON.
 */
export interface JournalRecord extends StoredRecord {
  /** The event; absent in notes, such as the start of the agent. */
  readonly event?: SerfEvent | undefined;
  /** Present if the event is a query, and lacks its payload; see `Journal.withPayload`. */
  readonly file?: FileSummary | undefined;
}

/** A record that is not a Serf event, such as a change by an operator. */
interface Note {
  readonly type: string;
  readonly text?: string;
}

/**
 * A record in memory. It builds its JSON on first use, because most agents have
 * no readers, and building it at once would delay the handlers.
 */
class RecentRecord implements JournalRecord {
  #json: string | undefined;

  constructor(
    readonly number: number,
    readonly id: string,
    readonly atMs: number,
    readonly event: SerfEvent | undefined,
    readonly note: Note | undefined,
    readonly file?: FileSummary,
  ) {}

  get json(): string {
    const { id, atMs, event, note, file } = this;
    return this.#json ??= JSON.stringify({
      id,
      at: timeText(atMs),
      ...(event === undefined ? note : eventFields(event, file)),
    });
  }

  /**
   * Builds the JSON of an event with very many members in steps, so that it does not block the
   * event loop.
   */
  async prepare(): Promise<void> {
    const { id, atMs, event } = this;
    if (event === undefined || !isMemberEvent(event)) return;
    const { type, members } = event;
    if (members.length <= MEMBERS_AT_ONCE) return;
    const chunks: string[] = [];
    for (let start = 0; start < members.length; start += MEMBERS_AT_ONCE) {
      if (start > 0) await yieldToSockets();
      const chunk = members.slice(start, start + MEMBERS_AT_ONCE);
      chunks.push(JSON.stringify(chunk.map(eventMemberJson)).slice(1, -1));
    }
    const none = JSON.stringify({ id, at: timeText(atMs), type, members: [] });
    this.#json ??= `${none.slice(0, -2)}${chunks.join(",")}]}`;
  }

  /** Estimates the length of the JSON without building it. */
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

/** Consecutive records, and where to continue. */
export interface JournalPage {
  readonly records: readonly JournalRecord[];
  /** The number of the next record to read. */
  readonly next: number;
  /** How many records in this range are no longer available. */
  readonly lost: number;
}

export interface JournalOptions {
  now(): number;
  /** See `JournalClocks`; the default is the monotonic clock. */
  steadyMs?(): number;
  /** The storage on disk; absent if the journal is kept only in memory. */
  readonly disk?: JournalDisk | undefined;
}

export class Journal {
  /** The largest `bytesMax` that a client may ask of `read`. */
  readonly pageBytesMax: number = PAGE_LENGTH;

  readonly #options: JournalOptions;
  /**
   * The id of this run of the agent, with which the ids of new records begin.
   */
  readonly #run: string;
  readonly #ages: RecordAges;
  /** The newest records, oldest first, without gaps in their numbers. */
  readonly #recent: RecentRecord[] = [];
  /** The estimated length of the JSON of all records in `#recent`. */
  #recentLength = 0;
  /** The newest queries with a file, with their payloads, by number. */
  readonly #files = new Map<number, JournalRecord>();
  #filesBytes = 0;
  #newest: number;
  readonly #readers = new Set<() => void>();
  #wakeTimer: ReturnType<typeof setTimeout> | undefined;
  #isClosed = false;

  constructor(options: JournalOptions) {
    const { disk, now, steadyMs = monotonicMs } = options;
    this.#options = options;
    this.#ages = new RecordAges({ now, steadyMs });
    this.#run = disk?.runs.id ?? newRunId();
    this.#newest = disk?.written ?? 0;
    disk?.onWritten(() => this.#wake());
  }

  now(): number {
    return this.#options.now();
  }

  /** The number of the newest record. Numbers begin with 1. */
  get newest(): number {
    return this.#newest;
  }

  get isClosed(): boolean {
    return this.#isClosed;
  }

  get isOnDisk(): boolean {
    return this.#options.disk !== undefined;
  }

  /** How long ago a record was added, even if the clock was set since; see `ages.ts`. */
  ageMsOf({ id, atMs }: Pick<RecordedEvent, "id" | "atMs">): number {
    return this.#ages.ageMsOf(this.numberOf(id), atMs);
  }

  get newestId(): string {
    return this.idOf(this.#newest);
  }

  /**
   * The number of the oldest record in memory, or of the next record if there
   * is none.
   */
  get oldest(): number {
    return this.#recent[0]?.number ?? this.#newest + 1;
  }

  /** The number of the newest record that `readWritten` may return. */
  get #written(): number {
    return this.#options.disk?.written ?? this.#newest;
  }

  idOf(number: number): string {
    return this.#options.disk?.runs.cursorAt(number) ??
      `${this.#run}-${number}`;
  }

  /**
   * The number in an id; `undefined` if the id is not from this run of the
   * agent.
   */
  numberOf(id: string): number | undefined {
    const [, run, number] = CURSOR.exec(id) ?? [];
    const isKnown = run === this.#run && Number(number) <= this.#newest;
    return isKnown ? Number(number) : undefined;
  }

  /**
   * The event with this id; `undefined` for a note, or if the record is no
   * longer in memory.
   */
  eventOf(id: string): JournalRecord["event"] {
    const number = this.numberOf(id) ?? -1;
    return this.#recent[number - this.oldest]?.event;
  }

  /** A record with its whole payload; `undefined` if its file is no longer in memory. */
  withPayload(record: JournalRecord): JournalRecord | undefined {
    return record.file === undefined ? record : this.#files.get(record.number);
  }

  // --- Writing --------------------------------------------------------------

  addEvent(event: SerfEvent): void {
    this.#add(event, undefined);
  }

  addNote(note: Note): void {
    this.#add(undefined, note);
  }

  #add(event: SerfEvent | undefined, note: Note | undefined): void {
    const number = ++this.#newest;
    const id = `${this.#run}-${number}`;
    const record = this.#withoutFile(
      new RecentRecord(number, id, this.now(), event, note),
    );
    this.#ages.add(number, record.atMs);
    this.#recent.push(record);
    this.#recentLength += record.length;
    while (
      this.#recent.length > RECENT_MAX ||
      this.#recentLength > RECENT_LENGTH_MAX && this.#recent.length > 1
    ) {
      this.#recentLength -= this.#recent.shift()?.length ?? 0;
    }
    this.#options.disk?.write(record);
    this.#wake();
  }

  /** Moves the file of a query to `#files`, and returns other records as they are. */
  #withoutFile(record: RecentRecord): RecentRecord {
    const { number, id, atMs, event } = record;
    if (event?.type !== "query" || !event.isFile) return record;
    this.#files.set(number, record);
    this.#filesBytes += event.payload.length;
    for (const [oldest, { event: query }] of this.#files) {
      if (
        this.#filesBytes <= FILES_BYTES_MAX && this.#files.size <= RECENT_MAX
      ) break;
      this.#files.delete(oldest);
      this.#filesBytes -= query?.type === "query" ? query.payload.length : 0;
    }
    const bare = { ...event, payload: EMPTY_BYTES };
    const file = summaryOf(event.payload);
    return new RecentRecord(number, id, atMs, bare, undefined, file);
  }

  // --- Reading --------------------------------------------------------------

  /**
   * Returns up to `max` records from number `next` to `last`, as far as they
   * are in memory.
   */
  recent(next: number, max: number, last = this.#newest): JournalPage {
    const { oldest } = this;
    const begin = Math.max(next, oldest);
    const end = Math.max(begin, Math.min(begin + max, last + 1));
    const records = this.#recent.slice(begin - oldest, end - oldest);
    return { records, next: end, lost: begin - next };
  }

  /**
   * Returns up to `max` records from number `next` on, from memory or from
   * disk. Records that still wait for the disk are left out.
   *
   * @param options.lengthMax the page ends with the record that reaches this
   *   many characters in total
   * @param options.packedMax a line on disk that holds at most this many
   *   records is returned still packed
   * @throws {Error} if the files of the journal cannot be read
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
    const after = newest === undefined
      ? end
      : newest.number + recordCountOf(newest);
    const count = records.reduce((sum, each) => sum + recordCountOf(each), 0);
    return { records, next: after, lost: after - next - count };
  }

  /**
   * The number of the first record that a reader should get.
   *
   * @param since the reader's last cursor, a duration such as `1h` or `2d`, a
   *   time such as `2026-12-20 12:21Z`, `now`, or empty for all records
   * @throws {RangeError} if `since` is none of these, or is a cursor of another
   *   journal
   */
  async startNumberOf(since: string): Promise<number> {
    const { disk } = this.#options;
    if (since === "") return disk?.oldest ?? this.oldest;
    if (since === "now") return this.#written + 1;
    const [, run, number] = CURSOR.exec(since) ?? [];
    if (run !== undefined) {
      const next = disk?.runs.after(run, Number(number)) ??
        (run === this.#run ? Number(number) + 1 : Infinity);
      // In a stored log, a run may have been registered while the run before it was still
      // writing. The list of runs (`runs.ts`) then wrongly suggests that the
      // reader's record was lost, so we check the disk.
      const goesBack = next <= Number(number);
      if (goesBack && await this.#hasRecord(since, Number(number))) {
        return Number(number) + 1;
      }
      if (next <= this.#newest + 1) return next;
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

  /**
   * Whether the record with this number has this id, which proves that no crash
   * has deleted it.
   */
  async #hasRecord(id: string, number: number): Promise<boolean> {
    const limits = { end: number + 1, max: 1, lengthMax: 1, packedMax: 0 };
    const [record] = await this.#options.disk?.read(number, limits) ?? [];
    return record?.json.startsWith(`{"id":"${id}"`) ?? false;
  }

  /**
   * Answers the `read-events` request: returns a page of records, after waiting up to `waitMs` for
   * the first.
   *
   * @throws {RangeError} as `startNumberOf` does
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
    const packedMax = mayBePacked ? wanted : 0;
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
        wanted -= recordCountOf(record);
      }
      lost += page.lost;
      next = page.next;
      // Filling up the page would split the next packed line, which we would
      // have to unpack.
      if (mayBePacked && records.length > 0) break;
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
        if (number <= this.#written || this.#isClosed) end();
      });
    });
  }

  /**
   * Calls `reader` whenever there may be new records, and when the journal
   * closes.
   *
   * @returns a function that ends the subscription
   */
  subscribe(reader: () => void): () => void {
    this.#readers.add(reader);
    return () => this.#readers.delete(reader);
  }

  /**
   * Writes the waiting records to disk, and wakes all readers for the last
   * time.
   */
  async close(): Promise<void> {
    this.#isClosed = true;
    await this.#options.disk?.close();
    this.#wakeAll();
  }

  #wake(): void {
    const { size } = this.#readers;
    if (size < FEW_READERS) {
      this.#wakeAll();
      return;
    }
    const pauseMs = 1_000 * size / WAKES_PER_SECOND;
    this.#wakeTimer ??= setTimeout(() => this.#wakeAll(), pauseMs);
  }

  #wakeAll(): void {
    clearTimeout(this.#wakeTimer);
    this.#wakeTimer = undefined;
    for (const wake of [...this.#readers]) wake();
  }
}

/** How many records an entry stands for: one, unless it is a packed line. */
function recordCountOf({ count = 1 }: StoredRecord): number {
  return count;
}

/**
 * How many of the first records are needed to reach a total length; all if they
 * are shorter.
 */
function countWithin(records: readonly StoredRecord[], length: number): number {
  let left = length;
  const last = records.findIndex(({ json }) => (left -= json.length) <= 0);
  return last < 0 ? records.length : last + 1;
}

/**
 * Parses a point in time.
 *
 * @param text a duration before now, or a date with an optional time
 * @returns ms since 1970
 */
function timeOf(text: string, nowMs: number): number {
  const atMs = /^\d{4}-\d\d-\d\d/.test(text) ? Date.parse(text) : NaN;
  if (!Number.isNaN(atMs)) return atMs;
  let cause: unknown;
  try {
    const ms = parseDurationOrDays(text);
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

/** A payload in JSON. Most payloads are text, but any bytes are possible. */
export interface PayloadJson {
  readonly payload?: string;
  /** Replaces `payload` if the bytes are not valid UTF-8. */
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

/**
 * The inverse of `payloadJson`.
 *
 * @throws {SyntaxError} if `payload_base64` is not valid base64
 */
export function payloadBytes(
  { payload, payload_base64: base64 }: PayloadJson,
): Uint8Array {
  if (base64 !== undefined) return Uint8Array.fromBase64(base64);
  return payload === undefined ? EMPTY_BYTES : utf8Bytes(payload);
}

function eventFields(
  event: SerfEvent,
  file: FileSummary | undefined,
): Readonly<Record<string, unknown>> {
  const { type } = event;
  if (isMemberEvent(event)) {
    return { type, members: event.members.map(eventMemberJson) };
  }
  const { name, ltime, payload } = event;
  // Lamport times count events, so they stay far below 2^53.
  const shared = {
    type,
    name,
    ltime: Number(ltime),
    ...file ?? payloadJson(payload),
  };
  return type === "user"
    ? { ...shared, coalesce: event.coalesce }
    : { ...shared, from: event.sourceNode };
}

/**
 * An event that was read back from the journal. It has the fields that handler
 * scripts get.
 */
export interface RecordedEvent {
  readonly id: string;
  readonly atMs: number;
  readonly event: UserEvent | {
    readonly type: MemberEventType;
    readonly members: readonly Pick<Member, "name" | "ip" | "tags">[];
  };
}

/**
 * Parses the JSON of a record into an event.
 *
 * @returns `undefined` for a note, a query or a damaged record
 */
export function parseRecordedEvent(json: string): RecordedEvent | undefined {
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
