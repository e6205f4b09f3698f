/**
 * Turns the journal into streams of records. A stream is only a position in the journal, so a slow
 * reader costs no memory.
 *
 * If a reader has missed events, it gets the records of `journal/gaps.ts`. It gets their snapshot
 * only if it follows member events.
 */

import {
  type GapRecord,
  lossGap,
  RESTART_GAP,
  snapshotOf,
} from "../journal/gaps.ts";
import type { JournalPage, JournalRecord } from "../journal/journal.ts";
import {
  type EventFilter,
  isEventWanted,
  isQueryHandled,
} from "../../rpc/event_filter.ts";
import type { Permissions } from "../../access/permissions.ts";
import { WeakMemo } from "./weak_memo.ts";
import { HTTP_METRICS } from "./metrics.ts";
import type { HttpPortAgent } from "./endpoint.ts";
import type { RecordSource, StreamRecord } from "./streams.ts";

/** The maximum number of records that are read and sent in one batch. */
const BATCH_MAX = 128;
/** Matches the fields with which the JSON of every journal record starts. */
const HEAD = /^\{"id":"([^"]*)",("at":"[^"]*"),"type":"([^"]*)"/;

/** Converts a journal record for `/v1/event-log`, which sends its JSON unchanged. */
export function toLogStreamRecord(
  { json }: JournalRecord,
): StreamRecord | undefined {
  const [, id, , event] = HEAD.exec(json) ?? [];
  return id === undefined || event === undefined
    ? undefined
    : { event, id, json };
}

/** The converted events of `/v1/events`, which all readers share. */
const eventStreamRecords = new WeakMemo<JournalRecord, StreamRecord>();

function toEventStreamRecord({ json, file }: JournalRecord): StreamRecord {
  // Cut the text instead of parsing it, because an event may list thousands of members.
  const [head = "", id = "", at, event = ""] = HEAD.exec(json) ?? [];
  const data = `{${at}${json.slice(head.length, -1)}`;
  // Under another type, no program takes the file's digest for an empty file.
  if (file) return { event: "query-file", id, json: `${data}}` };
  // A query keeps its id, which a client needs to answer it.
  return {
    event,
    id,
    json: event === "query" ? `${data},"id":"${id}"}` : `${data}}`,
  };
}

function toGapStreamRecord({ type, fields }: GapRecord): StreamRecord {
  return { event: type, json: JSON.stringify(fields) };
}

export interface JournalReaderOptions {
  /** The local agent, whose journal is read. */
  readonly target: HttpPortAgent;
  /** The number of the first record to read. */
  readonly next: number;
  read(next: number, max: number): JournalPage | Promise<JournalPage>;
  /** Converts a record for the stream, or returns `undefined` to skip it. */
  convert(record: JournalRecord): StreamRecord | undefined;
  /**
   * Returns the records that report a gap.
   *
   * @param lost how many records are missing
   * @param first the number of the first missing record
   */
  gap(lost: number, first: number): readonly StreamRecord[];
  /** The records to send before those of the journal. */
  readonly begin?: readonly StreamRecord[];
}

/** Returns the journal from a position on, as the source of a stream. */
export function readJournal(options: JournalReaderOptions): RecordSource {
  const { target, read, convert, gap } = options;
  const { journal, metrics } = target;
  let { next: first, begin = [] } = options;
  const take = async (): Promise<readonly StreamRecord[]> => {
    const { records, next, lost } = await read(first, BATCH_MAX);
    const taken = [...begin];
    begin = [];
    if (lost > 0) {
      metrics.of(HTTP_METRICS).lostEvents.add(lost);
      taken.push(...gap(lost, first));
    }
    for (const record of records) {
      const converted = convert(record);
      if (converted !== undefined) taken.push(converted);
    }
    const isAtEnd = next === first;
    first = next;
    return taken.length > 0 || isAtEnd ? taken : await take();
  };
  return {
    take,
    progress: () => ({
      event: "progress",
      id: journal.idOf(first - 1),
      json: "{}",
    }),
    subscribe: (wake) => journal.subscribe(wake),
  };
}

export interface JournalStreamOptions {
  readonly filters: readonly EventFilter[];
  /** The id of the last event that the client has received. */
  readonly lastId: string | undefined;
  /** How many older events a client without an id gets. */
  readonly recent?: number;
  /** Whether a snapshot of all members follows a gap. */
  readonly needsSnapshot?: boolean;
  /**
   * The client's permissions, unless it only displays queries. If it may answer them, it counts as
   * a responder while it reads, and gets the files of the queries that it handles.
   */
  readonly answersWith: Permissions | undefined;
  /** Whether to skip a query whose file the client does not get. Otherwise it has the file's digest. */
  readonly needsPayload?: boolean;
  /** Whether an event is still worth sending. By default all are. */
  isCurrent?(event: NonNullable<JournalRecord["event"]>): boolean;
}

/** Returns the events of this run of the agent that are still in memory, and all future events. */
export function readEvents(
  target: HttpPortAgent,
  options: JournalStreamOptions,
): RecordSource {
  const { filters, lastId, recent = 0, needsSnapshot, isCurrent, answersWith } =
    options;
  const { journal } = target;
  const { oldest, newest } = journal;
  const last = lastId === undefined ? undefined : journal.numberOf(lastId);
  const isRestarted = lastId !== undefined && last === undefined;
  const gapAfter = (id: string, gap: GapRecord) => [
    { ...toGapStreamRecord(gap), id },
    ...(needsSnapshot ? [toGapStreamRecord(snapshotOf(target.members()))] : []),
  ];
  const firstRecent = () => {
    const events = journal.recent(oldest, Infinity).records
      .filter(({ event }) => event !== undefined);
    return events[Math.max(0, events.length - recent)]?.number ?? newest + 1;
  };
  const source = readJournal({
    target,
    next: isRestarted ? oldest : last === undefined ? firstRecent() : last + 1,
    begin: isRestarted ? gapAfter(journal.idOf(oldest - 1), RESTART_GAP) : [],
    read: (next, max) => journal.recent(next, max),
    convert(record) {
      const { event } = record;
      if (event === undefined || !isEventWanted(filters, event)) return;
      if (isCurrent !== undefined && !isCurrent(event)) return;
      const isHandler = answersWith &&
        isQueryHandled(filters, event, answersWith);
      const sent = isHandler && journal.withPayload(record) || record;
      if (options.needsPayload && sent.file) return;
      return eventStreamRecords.of(sent, () => toEventStreamRecord(sent));
    },
    gap(lost, first) {
      const to = journal.idOf(first + lost - 1);
      return gapAfter(to, lossGap(lost, { from: journal.idOf(first), to }));
    },
  });
  if (answersWith === undefined) return source;
  return {
    ...source,
    subscribe(wake) {
      const unsubscribes = [
        source.subscribe(wake),
        target.addResponder((query) =>
          isQueryHandled(filters, query, answersWith)
        ),
      ];
      return () => unsubscribes.forEach((unsubscribe) => unsubscribe());
    },
  };
}
