/**
 * A view: the members that match a selection, stabilised for readers that act
 * on the list, such as proxies, name servers and dashboards. These are the types
 * that readers see.
 */

import type { Selection } from "../kit/selection.ts";
import type { ViewMember } from "./member.ts";
import type { Obstacle } from "./traffic.ts";

export interface Held {
  /**
   * `shrink`: too many members of this view failed together. `alone`: this agent
   * lost most members of the cluster. `cold`: it has not met the cluster since it
   * started; `members` is empty and means nothing, so keep the list that you have.
   */
  readonly by: "shrink" | "alone" | "cold";
  /** Wall clock. */
  readonly sinceMs: number;
  /** Wall clock; undefined: until the members recover or the view is released. */
  readonly untilMs: number | undefined;
  /** For people, as it is now: "6 of 9 members failed within 30 s". */
  readonly text: string;
}

export interface Published {
  /**
   * "EPOCH-N". N starts at 1 and counts the changes of this selection only.
   * EPOCH differs after each restart of the agent, so an index never repeats.
   */
  readonly index: string;
  /** For programs that act on the list. Sorted by name. */
  readonly members: readonly ViewMember[];
  /**
   * For people: the members as this agent knows them now, whatever is held back. The same
   * array as `members` unless the list is held, or keeps members out that flap.
   */
  readonly current: readonly ViewMember[];
  /**
   * The members that the floor keeps (`traffic.ts`) if the whole view is one list of servers,
   * also those that a selection of live members leaves out of `members`.
   */
  readonly lastServers: readonly ViewMember[];
  /**
   * Members that the node no longer knows, and that are not in `members`. Readers that make
   * several lists from one view add them, because the floor of such a list may need them.
   */
  readonly forgotten: readonly ViewMember[];
  readonly held: Held | undefined;
}

/** The members for a reader that makes one list of servers from its view, sorted by name. */
export function withLastServers(
  { members, lastServers }: Published,
): readonly ViewMember[] {
  if (lastServers.length === 0) return members;
  const names = new Set(members.map(({ name }) => name));
  const missing = lastServers.filter(({ name }) => !names.has(name));
  return [...members, ...missing].sort(byName);
}

const merged = new WeakMap<Published, readonly ViewMember[]>();

/** The members for a reader that makes several lists from its view, sorted by name. */
export function withForgotten(published: Published): readonly ViewMember[] {
  const { members, forgotten } = published;
  if (forgotten.length === 0) return members;
  const all = merged.get(published) ?? [...members, ...forgotten].sort(byName);
  merged.set(published, all);
  return all;
}

export function byName(a: ViewMember, b: ViewMember): number {
  return a.name < b.name ? -1 : 1;
}

/** A reader that makes one list of servers from its view. */
export interface ListReader {
  /** Its option `port`, see `offerAt`; `undefined` if it passes on only addresses. */
  readonly port: string | undefined;
}

/** Whether those who follow a list give a member work; `traffic.ts` decides it. */
export interface TrafficStatus {
  readonly getsTraffic: boolean;
  /** What speaks against it; absent if nothing does. */
  readonly obstacle?: Obstacle | "flapping" | "standby";
  /** Whether this agent has never seen it work, so that others may still hold their lists. */
  readonly isUnseen?: true;
  /** Why it gets traffic in spite of that. */
  readonly held?: Held;
  /** Whether it gets traffic only because the list would have no server otherwise. */
  readonly isLastServer?: true;
  /** Why it stays out for longer than its trouble lasts, such as `failed 3 times within 10 min`. */
  readonly flapping?: string;
  /** Wall clock: when it comes back if it stays well. */
  readonly returnsMs?: number;
}

export interface LiveView {
  readonly published: Published;
  /**
   * Calls the listener after each change.
   *
   * @returns ends the subscription
   */
  subscribe(listener: (published: Published) => void): () => void;
  /**
   * Whether a member gets traffic; `undefined` if it is not selected.
   *
   * @param reader without one, each role counts as a list of its own
   */
  trafficStatusOf(name: string, reader?: ListReader): TrafficStatus | undefined;
  /**
   * Publishes all members as they are: ends a hold, lets members in that flap, and gives up the
   * members that the floor keeps. The last of these applies to all views of the agent.
   */
  release(): void;
  close(): void;
}

export interface OpenOptions {
  /** Whether a status that no member can have gives an empty list, instead of an error. */
  readonly takesAnyStatus?: boolean;
}

/** Where readers get their views. The agent has it as `agent.views`. */
export interface ViewSource {
  /**
   * Equal selections share one view.
   *
   * @throws {SyntaxError} when an expression is malformed or too large
   */
  open(selection: Selection, options?: OpenOptions): Promise<LiveView>;
}
