/** What commands say about load balancers: which lists have confirmed a drain, and which have not. */

import { oneLine, shortList } from "../../../kit/visible.ts";

/** A backend, an upstream or another server list, and the agent on its machine. */
export interface ListAt {
  readonly agent: string;
  /** Such as "backend web". */
  readonly name: string;
}

/** What the confirmations of a command cover, and what they do not. */
export interface Coverage {
  /** The lists that have confirmed. */
  readonly lists: readonly ListAt[];
  /** The lists without a plug-in that still have a drained member. */
  readonly unmanaged: readonly ListAt[];
  /** The agents that the operator has told the command not to ask. */
  readonly ignored: readonly string[];
}

/** Connections that can still carry new requests to a drained member. */
export interface OpenConnections {
  readonly count: number;
  /** The agents whose load balancers have them. */
  readonly agents: readonly string[];
}

/** The most lists that a text names; the others are counted. */
const LISTS_MAX = 4;

/** Names lists with their agents: "backend web at lb1, lb2; plug-in hosts at ns1". */
export function listsText(lists: readonly ListAt[]): string {
  const texts = [...Map.groupBy(lists, ({ name }) => name)].map((
    [name, same],
  ) => `${oneLine(name)} at ${shortList(same.map(({ agent }) => agent))}`);
  const rest = texts.length - LISTS_MAX;
  return texts.slice(0, LISTS_MAX).join("; ") +
    (rest > 0 ? `; and ${rest} more` : "");
}

/** Names the lists that may still send requests, in lines without a period. */
export function uncoveredNotes({ unmanaged, ignored }: Coverage): string[] {
  return [
    ...unmanaged.length === 0 ? [] : [
      `Not drained, because no plug-in manages it: ${listsText(unmanaged)}`,
    ],
    ...ignored.length === 0 ? [] : [`Not asked: ${shortList(ignored)}`],
  ];
}

/** Names connections: "3 open connections at lb1, lb2". */
export function connectionsText({ count, agents }: OpenConnections): string {
  return `${count} open connection${count === 1 ? "" : "s"} at ${
    shortList(agents)
  }`;
}

/** Says that these agents are down, and why that matters. */
export function absenceText(agents: readonly string[]): string {
  const names = shortList(agents);
  return agents.length === 1
    ? `the agent of ${names} is down, so its load balancer has the old list`
    : `the agents of ${names} are down, so their load balancers have the old lists`;
}

/** The warning about the members of `Balancers.unconfirmed`. */
export function unconfirmedText(names: readonly string[]): string {
  return `a load balancer at ${shortList(names)} would not learn of drains, ` +
    "because its agent is down";
}
