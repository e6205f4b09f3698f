/**
 * The records that a connection streams besides its responses: events, log
 * lines and replies to queries. The streams of a connection write in turn, so
 * that a busy stream does not hold up the others.
 */

import type { Permissions, Scope } from "../access/permissions.ts";
import type { QueryEvent, SerfEvent } from "../serf/event.ts";
import type { FileSummary } from "../system/file_summary.ts";
import {
  type EventFilter,
  isEventWanted,
  isQueryHandled,
} from "./event_filter.ts";
import {
  RpcErrorText,
  STREAMS_MAX,
  WAITING_RECORDS_MAX,
  WAITING_REPLIES_MAX,
} from "./protocol.ts";
import {
  encodeEvent,
  encodeFileSummary,
  encodeLine,
  encodeReply,
  type QueryRecord,
} from "./records.ts";

/**
 * The maximum number of queries that one client can still answer. Beyond this,
 * the oldest is forgotten.
 */
export const PENDING_QUERIES_MAX = 1_024;
/** Records and responses are collected into writes of about this many bytes. */
export const WRITE_BYTES = 32_768;

/**
 * The kind of the first record of a write, for the log line about a failed
 * write.
 */
export type RecordKind = "event" | "log" | "ack" | "response" | "query end";

export interface RecordWrite {
  readonly word: RecordKind;
  readonly records: readonly Uint8Array[];
}

/** Describes one kind of stream, and how its records are encoded. */
interface Content<Item> {
  /** The name of the stream in the log. */
  readonly name: string;
  /**
   * Set if no record may be dropped. The source of the records then limits
   * their number.
   */
  readonly isLossless?: true;
  wordOf(item: Item): RecordKind;
  encode(seq: bigint, item: Item): Uint8Array;
}

interface StreamedEvent {
  readonly event: SerfEvent;
  /** For a query, the number with which this client answers it. */
  readonly id: bigint;
  /** Present if the event is a query whose file the client does not get. */
  readonly summary?: FileSummary;
}

const EVENTS: Content<StreamedEvent> = {
  name: "event",
  wordOf: () => "event",
  encode: (seq, { event, id, summary }) =>
    summary && event.type === "query"
      ? encodeFileSummary(seq, event, summary)
      : encodeEvent(seq, event, id),
};
const LOG: Content<string> = {
  name: "logs",
  wordOf: () => "log",
  encode: encodeLine,
};
const REPLIES: Content<QueryRecord> = {
  name: "query replies",
  wordOf: ({ kind }) => kind === "done" ? "query end" : kind,
  encode: encodeReply,
};
const RESULTS: Content<QueryRecord> = { ...REPLIES, isLossless: true };

function isOfQuery({ content }: { readonly content: unknown }): boolean {
  return content === REPLIES || content === RESULTS;
}

/** Counts the waiting records of one or more streams. */
interface Quota {
  readonly max: number;
  used: number;
}

/**
 * The records that wait for one subscriber, which may be slow. Beyond its
 * quota, new records are dropped.
 *
 * The log reports dropping only once, until the queue is half empty again. A
 * line for each dropped record would go to monitors too, be dropped there, and
 * cause another line, without end.
 */
export class RecordStream<Item> {
  readonly #items: Item[] = [];
  /** How many records at the front do not count towards the limit. */
  #uncounted = 0;
  #isDropping = false;
  #hasEnd = false;

  /**
   * Makes an empty stream.
   *
   * @param seq the sequence number of the request that opened it
   * @param onDrop is called when the stream begins to drop records
   * @param quota may be shared with other streams
   */
  constructor(
    readonly seq: bigint,
    readonly content: Content<Item>,
    readonly onDrop: () => void,
    readonly quota: Quota = { max: WAITING_RECORDS_MAX, used: 0 },
  ) {}

  /** Whether the last record has been taken. */
  get isOver(): boolean {
    return this.#hasEnd && this.#items.length === 0;
  }

  /**
   * Adds a record, or drops it if the queue is full.
   *
   * @returns whether it was added
   */
  offer(item: Item): boolean {
    if (this.quota.used < this.quota.max || this.content.isLossless) {
      this.quota.used++;
      this.#items.push(item);
      return true;
    }
    if (!this.#isDropping) this.onDrop();
    this.#isDropping = true;
    return false;
  }

  /**
   * Puts records at the front that are never dropped, such as the backlog of
   * the log.
   */
  begin(items: readonly Item[]): void {
    this.#items.unshift(...items);
    this.#uncounted = items.length;
  }

  /** Adds the last record, which is never dropped. */
  end(last: Item): void {
    this.quota.used++;
    this.#items.push(last);
    this.#hasEnd = true;
  }

  /** Takes as many waiting records as one write should hold, oldest first. */
  take(): RecordWrite | undefined {
    const [first] = this.#items;
    if (first === undefined) return undefined;
    const records: Uint8Array[] = [];
    let bytes = 0;
    for (const item of this.#items) {
      if (bytes >= WRITE_BYTES) break;
      const record = this.content.encode(this.seq, item);
      records.push(record);
      bytes += record.length;
      if (this.#uncounted > 0) this.#uncounted--;
      else this.quota.used--;
    }
    this.#items.splice(0, records.length);
    if (this.quota.used <= this.quota.max / 2) this.#isDropping = false;
    return { word: this.content.wordOf(first), records };
  }
}

/** The replies to a query, and its end. */
export type QueryStream = RecordStream<QueryRecord>;

export class RecordStreams {
  readonly #events = new Map<
    bigint,
    { stream: RecordStream<StreamedEvent>; filters: readonly EventFilter[] }
  >();
  #monitor: RecordStream<string> | undefined;
  /**
   * The queries that the client has received and can still answer, by number.
   * Each connection counts from 1, and each stream's copy of a query has its
   * own number.
   */
  readonly #pending = new Map<bigint, QueryEvent>();
  #lastId = 0n;
  readonly #repliesQuota: Quota = { max: WAITING_REPLIES_MAX, used: 0 };
  /** The permissions that each query needed when it was sent. */
  readonly #scopes = new WeakMap<QueryStream, readonly Scope[]>();
  /** All streams in round-robin order; the first writes next. */
  // deno-lint-ignore no-explicit-any
  #rotation: RecordStream<any>[] = [];

  /**
   * Starts without any streams.
   *
   * @param peer the client's address as the log names it
   * @param warn logs that records were dropped; the text has no component
   *   prefix
   */
  constructor(readonly peer: string, readonly warn: (text: string) => void) {}

  get hasEventStreams(): boolean {
    return this.#events.size > 0;
  }

  /** The sequence number of the monitor; `undefined` if there is none. */
  get monitorSeq(): bigint | undefined {
    return this.#monitor?.seq;
  }

  /** How many queries are running, or still have replies to write. */
  get queryCount(): number {
    return this.#rotation.filter(isOfQuery).length;
  }

  /** How many of these are queries for results. */
  get resultQueryCount(): number {
    return this.#rotation.filter(({ content }) => content === RESULTS).length;
  }

  /** Whether this is the sequence number of an open query for results. */
  hasResults(seq: bigint): boolean {
    return this.#rotation.some((stream) =>
      stream.seq === seq && stream.content === RESULTS
    );
  }

  /** The permissions that the open queries need. */
  get queryScopes(): readonly Scope[] {
    return this.#rotation.flatMap((stream) => this.#scopes.get(stream) ?? []);
  }

  /**
   * Opens an event stream.
   *
   * @returns the error for the client; empty on success
   */
  openEvents(seq: bigint, filters: readonly EventFilter[]): string {
    if (this.#events.has(seq)) return RpcErrorText.streamExists;
    if (this.#events.size >= STREAMS_MAX) return RpcErrorText.tooManyStreams;
    this.#events.set(seq, { stream: this.#open(seq, EVENTS), filters });
    return "";
  }

  openMonitor(seq: bigint): void {
    this.#monitor = this.#open(seq, LOG);
  }

  openQuery(
    seq: bigint,
    scopes: readonly Scope[] = [],
    { hasResults = false } = {},
  ): QueryStream {
    const stream = hasResults
      ? this.#open(seq, RESULTS)
      : this.#open(seq, REPLIES, this.#repliesQuota);
    this.#scopes.set(stream, scopes);
    return stream;
  }

  #open<Item>(
    seq: bigint,
    content: Content<Item>,
    quota?: Quota,
  ): RecordStream<Item> {
    const text = this.#dropText(content.name);
    const stream = new RecordStream(seq, content, () => this.warn(text), quota);
    this.#rotation.push(stream);
    return stream;
  }

  /**
   * Closes the event stream or the monitor with this sequence number. A query
   * cannot be stopped.
   */
  stop(seq: bigint): void {
    this.#events.delete(seq);
    if (this.#monitor?.seq === seq) this.#monitor = undefined;
    this.#rotation = this.#rotation.filter((stream) =>
      stream.seq !== seq || isOfQuery(stream)
    );
  }

  close(): void {
    this.#events.clear();
    this.#monitor = undefined;
    this.#pending.clear();
    this.#rotation = [];
  }

  pendingQuery(id: bigint): QueryEvent | undefined {
    return this.#pending.get(id);
  }

  /** Whether any event stream makes the client a handler of this query. */
  wants(query: QueryEvent, permissions: Permissions): boolean {
    return [...this.#events.values()]
      .some(({ filters }) => isQueryHandled(filters, query, permissions));
  }

  /** Gives the monitor the lines that were logged before it, oldest first. */
  startMonitor(backlog: readonly string[]): void {
    this.#monitor?.begin(backlog);
  }

  offerEvent(event: SerfEvent): void {
    for (const { stream, filters } of this.#events.values()) {
      if (!isEventWanted(filters, event)) continue;
      const id = this.#lastId + 1n;
      if (!stream.offer({ event, id }) || event.type !== "query") continue;
      this.#lastId = id;
      this.#pending.set(id, event);
      // Forget the oldest query, as if its deadline had passed.
      this.#pending.delete(id - BigInt(PENDING_QUERIES_MAX));
    }
  }

  /** Only streams of all events get a summary. The readers of other streams expect a query. */
  offerSummary(event: QueryEvent, summary: FileSummary): void {
    for (const { stream, filters } of this.#events.values()) {
      if (filters.some(({ type }) => type === "*")) {
        stream.offer({ event, id: 0n, summary });
      }
    }
  }

  /** Offers the monitor a new line of the agent's log, at its level or above. */
  offerLog(line: string): void {
    // The monitor must not get the warning about its own dropped lines.
    if (line.endsWith(this.#dropText(LOG.name))) return;
    this.#monitor?.offer(line);
  }

  /** Takes the records of the stream whose turn it is. */
  take(): RecordWrite | undefined {
    for (const stream of [...this.#rotation]) {
      const write = stream.take();
      this.#rotation.shift();
      if (!stream.isOver) this.#rotation.push(stream);
      if (write !== undefined) return write;
    }
    return undefined;
  }

  #dropText(what: string): string {
    return `Dropping ${what} to ipc.client: ${this.peer}`;
  }
}
