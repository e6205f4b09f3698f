/**
 * Streams of the journal. A stream is a place in it, so a slow reader costs no memory.
 *
 * If events are no longer there, the reader gets a record `gap`, and all members as they are
 * now if it follows members. The events since then come after it, so a program that applies
 * them in order ends with the present state.
 */

import type { JournalPage, JournalRecord } from "../journal/journal.ts";
import { type EventFilter, isEventWanted } from "../../control/event_filter.ts";
import { WeakMemo } from "./weak_memo.ts";
import { HTTP_METRICS } from "./metrics.ts";
import type { HttpTarget } from "./endpoint.ts";
import type { RecordSource, StreamRecord } from "./streams.ts";

/** Most records that are sent together. */
const TAKEN_MAX = 128;
/** How each record begins. */
const HEAD = /^\{"id":"([^"]*)",("at":"[^"]*"),"type":"([^"]*)"/;

/** Shows a record whole. */
export function shownRecord({ json }: JournalRecord): StreamRecord | undefined {
  const [, id, , event] = HEAD.exec(json) ?? [];
  return id === undefined || event === undefined
    ? undefined
    : { event, id, json };
}

/** Events as all readers of `/v1/events` get them. */
const shownEvents = new WeakMemo<JournalRecord, StreamRecord>();

function shownEvent({ json }: JournalRecord): StreamRecord {
  // It may have thousands of members, which would take long to parse.
  const [head = "", id = "", at, event = ""] = HEAD.exec(json) ?? [];
  const data = `{${at}${json.slice(head.length, -1)}`;
  // With its id, a query can be answered.
  return {
    event,
    id,
    json: event === "query" ? `${data},"id":"${id}"}` : `${data}}`,
  };
}

export interface JournalReaderOptions {
  readonly target: HttpTarget;
  /** Number of the first record to read. */
  readonly next: number;
  read(next: number, max: number): JournalPage | Promise<JournalPage>;
  /** @returns `undefined` to leave a record out */
  show(record: JournalRecord): StreamRecord | undefined;
  /** Tells that records are missing. @param first number of the first one */
  gap(lost: number, first: number): readonly StreamRecord[];
  /** What to send before the first record. */
  readonly begin?: readonly StreamRecord[];
}

export function readJournal(options: JournalReaderOptions): RecordSource {
  const { target, read, show, gap } = options;
  const { journal, metrics } = target;
  let { next: first, begin = [] } = options;
  const take = async (): Promise<readonly StreamRecord[]> => {
    const { records, next, lost } = await read(first, TAKEN_MAX);
    const taken = [...begin];
    begin = [];
    if (lost > 0) {
      metrics.of(HTTP_METRICS).lostEvents.add(lost);
      taken.push(...gap(lost, first));
    }
    for (const record of records) {
      const shown = show(record);
      if (shown !== undefined) taken.push(shown);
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

export interface EventStreamOptions {
  readonly filters: readonly EventFilter[];
  /** The id of the last event that the client has. */
  readonly lastId: string | undefined;
  /** How many older events a client without an id gets. */
  readonly recent?: number;
  /** The record with all members, for clients that follow members. */
  snapshot?(): StreamRecord;
  /** Whether the client may answer the queries among them. */
  readonly mayAnswer: boolean;
  /** Whether an event still matters; default yes. */
  isCurrent?(event: NonNullable<JournalRecord["event"]>): boolean;
}

/** The events of this run of the agent, as far as they are in memory. */
export function readEvents(
  target: HttpTarget,
  options: EventStreamOptions,
): RecordSource {
  const { filters, lastId, recent = 0, snapshot, isCurrent } = options;
  const { journal } = target;
  const { oldest, newest } = journal;
  const last = lastId === undefined ? undefined : journal.numberOf(lastId);
  const isRestarted = lastId !== undefined && last === undefined;
  const gapAfter = (id: string, data: unknown) => [
    { event: "gap", id, json: JSON.stringify(data) },
    ...(snapshot === undefined ? [] : [snapshot()]),
  ];
  const firstRecent = () => {
    const events = journal.recent(oldest, Infinity).records
      .filter(({ event }) => event !== undefined);
    return events[Math.max(0, events.length - recent)]?.number ?? newest + 1;
  };
  const source = readJournal({
    target,
    next: isRestarted ? oldest : last === undefined ? firstRecent() : last + 1,
    begin: isRestarted
      ? gapAfter(journal.idOf(oldest - 1), {
        reason: "The agent was restarted",
      })
      : [],
    read: (next, max) => journal.recent(next, max),
    show(record) {
      const { event } = record;
      if (event === undefined || !isEventWanted(filters, event)) return;
      if (isCurrent !== undefined && !isCurrent(event)) return;
      return shownEvents.of(record, () => shownEvent(record));
    },
    gap(lost, first) {
      const to = journal.idOf(first + lost - 1);
      return gapAfter(to, {
        reason: "The reader was too slow or away for too long",
        lost,
        from: journal.idOf(first),
        to,
      });
    },
  });
  if (!options.mayAnswer) return source;
  return {
    ...source,
    subscribe(wake) {
      const ends = [
        source.subscribe(wake),
        target.addResponder((query) => isEventWanted(filters, query)),
      ];
      return () => ends.forEach((end) => end());
    },
  };
}
