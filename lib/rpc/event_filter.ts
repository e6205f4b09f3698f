/**
 * The filter of an event stream, such as `member-join,user:deploy`. Spaces are
 * significant, and an empty string means all events.
 *
 * Source: serf, `cmd/serf/command/agent/event_handler.go`.
 */

import type { Permissions } from "../access/permissions.ts";

export interface EventFilter {
  /** An event type, or `*`. */
  readonly type: string;
  /** The name of a user event or query; empty matches every name. */
  readonly name: string;
}

/** The types of events, and `*` for all. */
export const EVENT_TYPES: readonly string[] = [
  "member-join",
  "member-leave",
  "member-failed",
  "member-update",
  "member-reap",
  "user",
  "query",
  "*",
];

/** Parses a comma-separated filter; `undefined` if any element is invalid. */
export function parseEventFilters(text: string): EventFilter[] | undefined {
  const filters = (text === "" ? "*" : text).split(",").map(parseElement);
  return filters.every(({ type }) => EVENT_TYPES.includes(type))
    ? filters
    : undefined;
}

/**
 * Whether any filter matches the event. Names are compared only for user events
 * and queries.
 */
export function isEventWanted(
  filters: readonly EventFilter[],
  event: { readonly type: string; readonly name?: string },
): boolean {
  return filters.some(({ type, name }) => {
    if (type === "*") return true;
    if (type !== event.type) return false;
    const isNamed = event.type === "user" || event.type === "query";
    return !isNamed || name === "" || name === event.name;
  });
}

/**
 * Whether a client counts as a handler of this query. For a query with a file,
 * `*` is not enough, because programs that only watch use it.
 */
export function isQueryHandled(
  filters: readonly EventFilter[],
  query: {
    readonly type: string;
    readonly name?: string;
    readonly isFile?: true;
  },
  permissions: Permissions,
): boolean {
  if (!permissions.allows("respond")) return false;
  if (!query.isFile) return isEventWanted(filters, query);
  return permissions.allows("files") &&
    isEventWanted(filters.filter(({ type }) => type !== "*"), query);
}

function parseElement(element: string): EventFilter {
  const match = /^(user|query):(.*)$/s.exec(element);
  return match === null
    ? { type: element, name: "" }
    : { type: match[1] as string, name: match[2] as string };
}
