/**
 * What a connection streams besides its answers: events, the log, and replies to
 * queries. The streams of a connection write in turn, so that a busy one does not hold
 * up the others.
 */

import type { Scope } from "../access/rights.ts";
import type { QueryEvent, SerfEvent } from "../serf/event.ts";
import { type EventFilter, isEventWanted } from "./event_filter.ts";
import { RpcErrorText, STREAMS_MAX, WAITING_RECORDS_MAX } from "./protocol.ts";
import {
  encodeEvent,
  encodeLine,
  encodeReply,
  type QueryRecord,
} from "./records.ts";

/** Shown to one client. The oldest can no longer be answered. */
export const PENDING_QUERIES_MAX = 1_024;
/** Records and answers are collected into writes of about this many bytes. */
export const WRITE_BYTES = 32_768;

/** The kind of the first record of a write. */
export type RecordWord = "event" | "log" | "ack" | "response" | "query end";

export interface RecordWrite {
  readonly word: RecordWord;
  readonly records: readonly Uint8Array[];
}

/** What a stream has, and how it travels. */
interface Content<Item> {
  /** For the log. */
  readonly name: string;
  /** Whether no record is dropped, because their source limits them. */
  readonly isLossless?: true;
  wordOf(item: Item): RecordWord;
  encode(seq: bigint, item: Item): Uint8Array;
}

interface StreamedEvent {
  readonly event: SerfEvent;
  /** The number by which this connection answers it, if it is a query. */
  readonly id: bigint;
}

const EVENTS: Content<StreamedEvent> = {
  name: "event",
  wordOf: () => "event",
  encode: (seq, { event, id }) => encodeEvent(seq, event, id),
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

/**
 * Records that wait for one reader, which may be slow: `WAITING_RECORDS_MAX` at most, and new
 * ones are dropped. The log says so once until the queue is half empty again. A line for each
 * would go to monitors, too, be dropped there, and cause another one, without end.
 */
export class RecordStream<Item> {
  readonly #items: Item[] = [];
  /** How many in front do not count towards the limit. */
  #uncounted = 0;
  #isDropping = false;
  #hasEnd = false;

  /**
   * @param seq the number of the request that opened it
   * @param onDrop called when it begins to drop records
   */
  constructor(
    readonly seq: bigint,
    readonly content: Content<Item>,
    readonly onDrop: () => void,
  ) {}

  /** Whether no record can follow. */
  get isOver(): boolean {
    return this.#hasEnd && this.#items.length === 0;
  }

  /** Adds a record, or drops it. @returns whether it was added */
  offer(item: Item): boolean {
    const hasRoom = this.#items.length - this.#uncounted < WAITING_RECORDS_MAX;
    if (hasRoom || this.content.isLossless) {
      this.#items.push(item);
      return true;
    }
    if (!this.#isDropping) this.onDrop();
    this.#isDropping = true;
    return false;
  }

  /** Begins with records that are never dropped. */
  begin(items: readonly Item[]): void {
    this.#items.unshift(...items);
    this.#uncounted = items.length;
  }

  /** Adds the last record, which is never dropped. */
  end(last: Item): void {
    this.#items.push(last);
    this.#hasEnd = true;
  }

  /** Takes as many waiting records as one write should hold, oldest first. */
  take(): RecordWrite | undefined {
    const [first] = this.#items;
    if (first === undefined) return undefined;
    const records: Uint8Array[] = [];
    for (let bytes = 0; bytes < WRITE_BYTES && this.#items.length > 0;) {
      const item = this.#items.shift() as Item;
      const record = this.content.encode(this.seq, item);
      records.push(record);
      bytes += record.length;
      if (this.#uncounted > 0) this.#uncounted--;
    }
    if (this.#items.length <= WAITING_RECORDS_MAX / 2) this.#isDropping = false;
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
   * Queries that the client has been sent and can still answer, by number. Each connection
   * counts from 1, and each stream's copy of a query has its own number.
   */
  readonly #pending = new Map<bigint, QueryEvent>();
  #lastId = 0n;
  /** The rights with which each query was sent. */
  readonly #scopes = new WeakMap<QueryStream, readonly Scope[]>();
  /** All streams; the first is the next to write. */
  // deno-lint-ignore no-explicit-any
  #rotation: RecordStream<any>[] = [];

  /**
   * @param peer the client's address as the log names it
   * @param warn logs that records were dropped, without the component
   */
  constructor(readonly peer: string, readonly warn: (text: string) => void) {}

  get hasEventStreams(): boolean {
    return this.#events.size > 0;
  }

  /** The number of the monitor; `undefined` if there is none. */
  get monitorSeq(): bigint | undefined {
    return this.#monitor?.seq;
  }

  /** Queries that run, or whose replies have yet to be written. */
  get queryCount(): number {
    return this.#rotation.filter(isOfQuery).length;
  }

  /** Those of them that are for results. */
  get resultQueryCount(): number {
    return this.#rotation.filter(({ content }) => content === RESULTS).length;
  }

  /** The rights that those queries need. */
  get queryScopes(): readonly Scope[] {
    return this.#rotation.flatMap((stream) => this.#scopes.get(stream) ?? []);
  }

  /** @returns the error for the client, empty on success */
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
    const stream = this.#open(seq, hasResults ? RESULTS : REPLIES);
    this.#scopes.set(stream, scopes);
    return stream;
  }

  #open<Item>(seq: bigint, content: Content<Item>): RecordStream<Item> {
    const text = this.#dropText(content.name);
    const stream = new RecordStream(seq, content, () => this.warn(text));
    this.#rotation.push(stream);
    return stream;
  }

  /** Closes the event stream and the monitor with this number, but no query. */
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

  /** Whether an event stream gets this event. */
  wants(event: SerfEvent): boolean {
    return [...this.#events.values()]
      .some(({ filters }) => isEventWanted(filters, event));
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
      // As if its deadline had passed.
      this.#pending.delete(id - BigInt(PENDING_QUERIES_MAX));
    }
  }

  /** Offers the monitor a new line of the agent's log, at its level or above. */
  offerLog(line: string): void {
    // The monitor must not get the complaint about its own dropped lines.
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
