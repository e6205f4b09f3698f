/**
 * The types that the subscribers of a view see.
 *
 * A view is the list of members that match a selection, stabilised for subscribers
 * that act on it, such as proxies, name servers and dashboards.
 */

import type { Selection } from "../selection/selection.ts";
import type { ViewMember } from "./member.ts";
import type { Obstacle } from "./traffic.ts";

/** Why a view is held, which means that it does not reflect the current member states. */
export interface Held {
  /**
   * - `shrink`: the view retains members that have failed or are critical.
   * - `alone`: this agent is isolated from all other members, and ignores failures.
   * - `cold`: the agent has not joined the cluster since it started. `members` is empty and means
   *   nothing, so subscribers should keep the list that they have.
   */
  readonly by: "shrink" | "alone" | "cold";
  /** When the hold began, on the wall clock. */
  readonly sinceMs: number;
  /**
   * When it times out, on the wall clock; `undefined` if only a recovery or a
   * release ends it.
   */
  readonly untilMs: number | undefined;
  /** A human-readable explanation of which members are retained, why, and until when. */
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
   * The members in their actual current state, for display. This is the same array as `members`
   * unless the list is held or excludes flapping members.
   */
  readonly current: readonly ViewMember[];
  /**
   * The retained members, which get traffic although unhealthy, if the whole view is one server
   * list. They are here even if a selection by status leaves them out of `members`.
   */
  readonly retained: readonly ViewMember[];
  /**
   * Which servers the view or its roles retain, why, and until when; empty if none are retained.
   */
  readonly retainedText: string;
  /**
   * Members that are neither in the node's member table nor in `members`. A subscriber that builds
   * several lists from one view adds them, because one of those lists may need them as its
   * last-known-good servers.
   */
  readonly forgotten: readonly ViewMember[];
  readonly held: Held | undefined;
}

/** The members for a subscriber that builds one server list from its view, sorted by name. */
export function withRetained(
  { members, retained }: Published,
): readonly ViewMember[] {
  if (retained.length === 0) return members;
  const names = new Set(members.map(({ name }) => name));
  const missing = retained.filter(({ name }) => !names.has(name));
  return [...members, ...missing].sort(byName);
}

const merged = new WeakMap<Published, readonly ViewMember[]>();

/** The members for a subscriber that builds several lists from its view, sorted by name. */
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
export interface MemberListDiff {
  readonly removed: readonly ViewMember[];
  readonly added: readonly ViewMember[];
}

/**
 * Compares two lists that are sorted by name. An unchanged member is the same object in both, so it
 * costs only an identity comparison.
 */
export function differenceOf(
  before: readonly ViewMember[],
  after: readonly ViewMember[],
): MemberListDiff {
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

/** A subscriber that builds one server list from its view. */
export interface ListSubscriber {
  /**
   * The subscriber's `port` option (see `servicePortAt`); `undefined` if it passes on
   * only addresses.
   */
  readonly port: string | undefined;
}

/**
 * Whether the subscribers of a list give a member traffic, and why; `traffic.ts`
 * decides it.
 */
export interface TrafficStatus {
  readonly getsTraffic: boolean;
  /** The reason against giving it traffic; absent if there is none. */
  readonly obstacle?: Obstacle | "standby";
  /** Why and until when it gets traffic in spite of the obstacle: `because ..., until ...`. */
  readonly retained?: string;
  /** Set if its agent is down, but the last probe of its service port succeeded. */
  readonly portAnswers?: true;
  /** The live member that has taken over this member's address, if this member's agent is down. */
  readonly addressOwner?: string;
  /** Why it stays excluded after it has recovered, such as `failed 3 times within 10 min`. */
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
   * @param subscriber if absent, each role counts as a separate list
   */
  trafficStatusOf(
    name: string,
    subscriber?: ListSubscriber,
  ): TrafficStatus | undefined;
  /**
   * Evicts the selected members that are unhealthy, and readmits flapping members, in all views of
   * the agent. A cold view starts publishing.
   */
  release(): void;
  close(): void;
}

export interface OpenViewOptions {
  /**
   * Whether a status that no member can have gives an empty list instead of an
   * error.
   */
  readonly takesAnyStatus?: boolean;
  /**
   * The ports that are probed for this subscriber, each as for `servicePortAt`, or `NAMED_PORTS`. The
   * default is the `port` tag, which `held` and `gets_work` refer to. A subscriber that builds no
   * server list passes none.
   */
  readonly ports?: readonly string[];
  /** Set by `serf why` and the like. They route no traffic, so the log does not warn for them. */
  readonly isDiagnosis?: boolean;
}

/** In `OpenViewOptions.ports`, stands for every `port.NAME` tag. */
export const NAMED_PORTS = "*";

/** Where subscribers get their views. The agent has it as `agent.views`. */
export interface ViewSource {
  /**
   * Opens a view. Equal selections share one view.
   *
   * @throws {SyntaxError} if an expression is malformed or too large
   */
  open(selection: Selection, options?: OpenViewOptions): Promise<LiveView>;
}
