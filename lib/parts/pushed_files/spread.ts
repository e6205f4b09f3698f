/**
 * How a file spreads: whom a member asks for it, and how often a member sends it.
 *
 *     round 1   origin ──▶ 2 members, before the event is sent
 *     event     all others ask: a few of them the holders, the others any member
 *     later     who has got it sends it on; who was refused asks another member
 *
 * A member sends one file only about log2(N) times in ten seconds. So nobody carries the
 * load of all, and after each round about twice as many members have the file. Only
 * whole files with the right digest are passed on, so a flipped bit never spreads.
 *
 * Nobody keeps a list of who has what: to ask a member costs one small packet each way,
 * and with the number of holders grows the chance to find one.
 */

import { Budget } from "../../kit/budget.ts";
import { putNewest } from "../../kit/newest.ts";
import type { Random } from "../../kit/random.ts";
import { SENDS_MAX } from "./limits.ts";

/** Copies that the origin makes before it sends the event. */
export const FIRST_REPLICAS = 2;
/** How many members ask each known holder first, on average. */
const ASKERS_PER_HOLDER = 4;
/** Time in which a member sends one file about log2(N) times, s. */
const COPIES_PERIOD_S = 10;
/** Files whose copies are counted; the one sent longest ago is forgotten first. */
const COUNTED_MAX = 256;
/** Pause before the second question, ms; it grows by a quarter each time. */
const BACKOFF_MIN_MS = 50;
const BACKOFF_MAX_MS = 2_000;
const BACKOFF_GROWTH = 1.25;

/** Time after which a member gives up a file that it finds nowhere, ms. */
export const SEARCH_MS_MAX = 600_000;

/** The same for a file that its holder wants us to have; it waits no longer, ms. */
export const INVITED_MS_MAX = 30_000;

export interface Search {
  /** Names of members that had the file at first. */
  readonly holders: readonly string[];
  /** Names of all live members that pass files on, without ourselves. */
  readonly members: readonly string[];
  /** Members that sent something wrong; asked only if there are no others. */
  readonly avoided: ReadonlySet<string>;
  readonly asked: number;
  /** Whether the holders wait for us to ask them. */
  readonly isInvited?: boolean;
}

/** Whom to ask next; `undefined` if there is no member to ask. */
export function chooseHolder(
  { holders, members, avoided, asked, isInvited = false }: Search,
  random: Random,
): string | undefined {
  const good = members.filter((name) => !avoided.has(name));
  const candidates = good.length > 0 ? good : members;
  const known = candidates.filter((name) => holders.includes(name));
  const share = ASKERS_PER_HOLDER * known.length / candidates.length;
  const isForHolder = isInvited ||
    (asked === 0 && random.chance(Math.min(1, share)));
  const from = isForHolder && known.length > 0 ? known : candidates;
  return from[random.below(from.length)];
}

/** Pause before the next question, ms. @param asked how many were asked, at least 1 */
export function backoffMs(asked: number, random: Random): number {
  const longest = Math.min(
    BACKOFF_MAX_MS,
    BACKOFF_MIN_MS * BACKOFF_GROWTH ** asked,
  );
  return longest * (0.5 + random.fraction() / 2);
}

/** How often a member sends one file in ten seconds: ceil(log2(members + 1)). */
export function copiesMax(members: number): number {
  return Math.ceil(Math.log2(members + 1));
}

/** Decides which requests for files a member fulfils. */
export class SendLimiter {
  /** Least recently sent first. */
  readonly #budgets = new Map<string, Budget>();
  #sending = 0;

  get sending(): number {
    return this.#sending;
  }

  /**
   * Whether to send a file now. If so, call `end` afterwards.
   *
   * @param members size of the cluster, ourselves included
   */
  begin(sha256: string, members: number, nowMs: number): boolean {
    if (this.#sending >= SENDS_MAX) return false;
    const copies = copiesMax(members);
    const budget = this.#budgets.get(sha256) ??
      new Budget({ perSecond: copies / COPIES_PERIOD_S, burst: copies });
    putNewest(this.#budgets, sha256, budget, COUNTED_MAX);
    if (!budget.take(1, nowMs)) return false;
    this.#sending++;
    return true;
  }

  end(): void {
    this.#sending--;
  }
}
