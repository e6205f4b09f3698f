/**
 * The rules by which a file spreads: which member to ask for it, and how often to send it.
 *
 *     first     the origin copies the file to 2 members, and then sends the event
 *     event     all other members ask for it: a few ask the holders, the others ask any member
 *     later     members that have the file serve it; members that were refused ask another member
 *
 * A member sends one file only about log2(N) times in ten seconds. So no member carries the whole
 * load, and the number of holders roughly doubles in each round. A member serves only complete
 * files with a verified digest, so corruption does not spread.
 *
 * There is no index of which member has which file. Asking costs one small message each way, and
 * the chance of asking a holder grows with their number. In a staged push only a wave wants the file,
 * and few members have it, so its members ask the known holders more often.
 */

import { Budget } from "../../kit/budget.ts";
import { putNewest } from "../../kit/bounded_map.ts";
import type { Random } from "../../kit/random.ts";
import { SENDS_MAX } from "./limits.ts";

/** The number of other members that get a copy before the origin sends the event. */
export const FIRST_REPLICAS = 2;
/** On average, this many members send their first request to each known holder. */
const REQUESTERS_PER_HOLDER = 4;
/** The period in which a member sends one file about log2(N) times, s. */
const COPIES_PERIOD_S = 10;
/**
 * The maximum number of files that have a budget. Beyond this, the least recently requested is
 * forgotten.
 */
const COUNTED_MAX = 256;
/** The backoff between two requests, ms. It grows by a quarter with each request. */
const BACKOFF_MIN_MS = 50;
const BACKOFF_MAX_MS = 2_000;
const BACKOFF_GROWTH = 1.25;

/** A member abandons a download after receiving no data for this long, ms. */
export const SEARCH_MS_MAX = 600_000;

/** The shorter limit for an invited search, ms. The inviting member uses the same idle timeout. */
export const INVITED_MS_MAX = 30_000;

export interface Search {
  /** Names of the members that had the file when it was announced. */
  readonly holders: readonly string[];
  /** Names of all other live members that have a file port. */
  readonly members: readonly string[];
  /** Members that have sent wrong data. They are asked only if there are no others. */
  readonly avoided: ReadonlySet<string>;
  /** How many requests this search has made. */
  readonly asked: number;
  /** Whether a holder has invited us. We then ask only holders, if any is alive. */
  readonly isInvited?: boolean;
  /** How many members want the file now, if not all do. */
  readonly requesters?: number | undefined;
}

/** Chooses the member to ask next. Returns `undefined` if there is no other member. */
export function chooseHolder(
  { holders, members, avoided, asked, isInvited = false, requesters }: Search,
  random: Random,
): string | undefined {
  const good = members.filter((name) => !avoided.has(name));
  const candidates = good.length > 0 ? good : members;
  const known = candidates.filter((name) => holders.includes(name));
  const share = REQUESTERS_PER_HOLDER * known.length /
    (requesters ?? candidates.length);
  const mayAskHolder = requesters === undefined ? asked === 0 : asked % 2 === 0;
  const isForHolder = isInvited ||
    (mayAskHolder && random.chance(Math.min(1, share)));
  const from = isForHolder && known.length > 0 ? known : candidates;
  return from[random.below(from.length)];
}

/**
 * Returns the wait before the next request, with jitter, ms.
 *
 * @param asked how many requests were made, at least 1
 */
export function backoffMs(asked: number, random: Random): number {
  const longest = Math.min(
    BACKOFF_MAX_MS,
    BACKOFF_MIN_MS * BACKOFF_GROWTH ** asked,
  );
  return longest * (0.5 + random.fraction() / 2);
}

/** How many times a member may send one file in ten seconds: ceil(log2(members + 1)). */
export function copiesMax(members: number): number {
  return Math.ceil(Math.log2(members + 1));
}

/** Limits how many files a member sends at a time, and how often it sends each file. */
export class SendLimiter {
  /** The budget of each file by digest, the least recently requested first. */
  readonly #budgets = new Map<string, Budget>();
  #sending = 0;

  get sending(): number {
    return this.#sending;
  }

  /**
   * Asks for permission to send a file now. If it returns true, call `end` after the transfer.
   *
   * @param members the size of the cluster, including this member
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
