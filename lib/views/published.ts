/**
 * The types that the readers of a view see.
 *
 * A view is the list of members that match a selection, stabilised for readers
 * that act on it, such as proxies, name servers and dashboards.
 */

import type { Selection } from "../kit/selection.ts";
import type { ViewMember } from "./member.ts";
import type { Obstacle } from "./traffic.ts";

/** Why a view does not follow the members at present. */
export interface Held {
  /**
   * - `shrink`: the view keeps members that have failed or are critical.
   * - `alone`: this agent hears no other member, and does not believe failures.
   * - `cold`: the agent has not met the cluster since it started. `members` is
   *   empty and means nothing, so readers should keep the list that they have.
   */
  readonly by: "shrink" | "alone" | "cold";
  /** When the hold began, on the wall clock. */
  readonly sinceMs: number;
  /**
   * When it times out, on the wall clock; `undefined` if only a recovery or a
   * release ends it.
   */
  readonly untilMs: number | undefined;
  /** Which members are kept, why and until when, for people. */
  readonly text: string;
}

/** The immutable state of a view at one moment. */
export interface Published {
  /**
   * "EPOCH-N". N starts at 1 and counts the visible changes of this selection.
   * EPOCH differs after each restart of the agent, so an index never repeats.
   */
  readonly index: string;
  /** The stabilised list for programs to act on, sorted by name. */
  readonly members: readonly ViewMember[];
  /**
   * The members as this agent knows them now, for people. This is the same
   * array as `members` unless the list is held or keeps flapping members out.
   */
  readonly current: readonly ViewMember[];
  /**
   * The members that get traffic without being healthy, if the whole view is one
   * list of servers. They are here even if a selection by status leaves them
   * out of `members`.
   */
  readonly kept: readonly ViewMember[];
  /**
   * Which servers the view or its roles keep, why and until when; empty if all
   * that get traffic are healthy.
   */
  readonly keptText: string;
  /**
   * Members that the node no longer knows and that are not in `members`. A
   * reader that makes several lists from one view adds them, because one of
   * those lists may need them as its last servers.
   */
  readonly forgotten: readonly ViewMember[];
  readonly held: Held | undefined;
}

/** The members for a reader that makes one list of servers from its view, sorted by name. */
export function withKept(
  { members, kept }: Published,
): readonly ViewMember[] {
  if (kept.length === 0) return members;
  const names = new Set(members.map(({ name }) => name));
  const missing = kept.filter(({ name }) => !names.has(name));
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

/** A member that has changed is in both arrays, with its old and its new state. */
export interface Difference {
  readonly removed: readonly ViewMember[];
  readonly added: readonly ViewMember[];
}

/**
 * Compares two lists that are sorted by name. An unchanged member is the same object in
 * both, so this takes next to no time for it.
 */
export function differenceOf(
  before: readonly ViewMember[],
  after: readonly ViewMember[],
): Difference {
  const removed: ViewMember[] = [];
  const added: ViewMember[] = [];
  let i = 0;
  let j = 0;
  while (i < before.length || j < after.length) {
    const old = before[i];
    const next = after[j];
    if (old === next) {
      i++;
      j++;
    } else if (old && (next === undefined || old.name <= next.name)) {
      removed.push(old);
      i++;
    } else {
      added.push(next as ViewMember);
      j++;
    }
  }
  return { removed, added };
}

/** A reader that makes one list of servers from its view. */
export interface ListReader {
  /**
   * The reader's option `port` (see `offerAt`); `undefined` if it passes on
   * only addresses.
   */
  readonly port: string | undefined;
}

/**
 * Whether the readers of a list give a member traffic, and why; `traffic.ts`
 * decides it.
 */
export interface TrafficStatus {
  readonly getsTraffic: boolean;
  /** The reason against giving it traffic; absent if there is none. */
  readonly obstacle?: Obstacle | "standby";
  /**
   * Set if its check was already failing when this agent first saw it. Agents
   * that saw it working may still keep it.
   */
  readonly isUnseen?: true;
  /** Why and until when it gets traffic in spite of the obstacle: `because ..., until ...`. */
  readonly kept?: string;
  /** Set if its agent is lost, but the last dial of its service port found it answering. */
  readonly portAnswers?: true;
  /** The live member that has the address of this lost one. */
  readonly addressOwner?: string;
  /**
   * Why it stays out after it has recovered, such as `failed 3 times within 10
   * min`.
   */
  readonly flapping?: string;
  /** When a flapping member returns if it stays healthy, on the wall clock. */
  readonly returnsMs?: number;
}

export interface LiveView {
  readonly published: Published;
  /**
   * Calls the listener after each change.
   *
   * @returns a function that ends the subscription
   */
  subscribe(listener: (published: Published) => void): () => void;
  /**
   * Whether a member gets traffic; `undefined` if it is not in the selection.
   *
   * @param reader if absent, each role counts as a separate list
   */
  trafficStatusOf(name: string, reader?: ListReader): TrafficStatus | undefined;
  /**
   * Gives up the selected members that are not healthy, and lets flapping
   * members in, in all views of the agent. A cold view opens.
   */
  release(): void;
  close(): void;
}

export interface OpenOptions {
  /**
   * Whether a status that no member can have gives an empty list instead of an
   * error.
   */
  readonly takesAnyStatus?: boolean;
  /**
   * The ports that are dialed for this reader, each as for `offerAt`, or
   * `NAMED_PORTS`. The default is the tag `port`, which `held` and `gets_work`
   * are about. A reader that makes no list of servers passes none.
   */
  readonly ports?: readonly string[];
}

/** In `OpenOptions.ports`, stands for every tag `port.NAME`. */
export const NAMED_PORTS = "*";

/** Where readers get their views. The agent has it as `agent.views`. */
export interface ViewSource {
  /**
   * Opens a view. Equal selections share one view.
   *
   * @throws {SyntaxError} if an expression is malformed or too large
   */
  open(selection: Selection, options?: OpenOptions): Promise<LiveView>;
}
