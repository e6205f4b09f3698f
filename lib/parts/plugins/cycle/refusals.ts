/**
 * Remembers the contents that were rolled back, and when `retry_rule.ts` lets them be tried again.
 *
 * They are stored in a side file (`side_files.ts`), so that a start of the agent is no attempt. The waits
 * begin anew at each start, whatever the clock says. If the file cannot be written, they are kept
 * only in memory.
 *
 *     {"refusals": [[KEY, REASON, ATTEMPTS, FORCED], ...]}
 *
 * A stored entry may have only the first two or three fields.
 */

import { monotonicMs } from "../../../system/clock.ts";
import { seededRandom } from "../../../system/entropy.ts";
import {
  afterAttempt,
  afterRollback,
  type Attempts,
  type ContentKind,
  type Failure,
  FAILURES,
  type Fallback,
  FALLBACKS,
  keepsNewFile,
  retryWaitMs,
} from "./retry_rule.ts";
import {
  findSideFile,
  type Places,
  sidePaths,
  writeSideFile,
} from "../files/side_files.ts";
import { readTarget } from "../files/target_file.ts";

/** How many refusals are remembered. The oldest is dropped. */
const REFUSALS_MAX = 8;
/** A refusal without `ATTEMPTS` was stored as final, and an upgrade must not restart a service. It waits for the operator. */
const USED_UP: Attempts = {
  count: Infinity,
  failure: "refused",
  fallback: "works",
};

/**
 * What has become of the attempt that `serf reload` may force. Scripts reload as a routine, so they
 * get only one attempt that disturbs a working service.
 */
const FORCED = [
  "unused",
  /** It has failed, but the program has not worked with the old file since. */
  "failed",
  "used",
] as const;
type Forced = typeof FORCED[number];

export interface Refusal {
  readonly key: string;
  readonly reason: string;
  /** When the next attempt is due on the monotonic clock, ms, or `Infinity`. */
  readonly dueMs: number;
  /** Whether `serf reload` may force an attempt before that. */
  readonly isForcible: boolean;
}

interface Entry {
  readonly reason: string;
  readonly attempts: Attempts;
  forced: Forced;
  /** When the wait began on the monotonic clock, ms. */
  readonly sinceMs: number;
  /** From 1 to 2. It stretches the wait, so that members do not restart their services together. */
  readonly jitter: number;
}

/** Identifies a content among the refusals. */
export interface ContentId {
  readonly key: string;
  readonly kind: ContentKind;
}

/** No method rejects. */
export class Refusals {
  readonly #places: Places;
  readonly #random = seededRandom();
  /** By key, the oldest first. */
  readonly #entries = new Map<string, Entry>();
  /** The content of the file, or "" if there is none. */
  #stored = "";

  constructor(places: Places) {
    this.#places = places;
  }

  /** Reads those of an earlier run of the agent. A damaged file only costs another attempt. */
  async load(): Promise<void> {
    const path = await findSideFile(this.#places, "refused");
    if (path === undefined) return;
    try {
      this.#stored = await readTarget(path) ?? "";
      const { refusals } = JSON.parse(this.#stored);
      for (const [key, reason, attempts, forced] of refusals) {
        this.#set(key, {
          reason: `${reason}`,
          attempts: isAttempts(attempts) ? attempts : USED_UP,
          forced: FORCED.includes(forced) ? forced : "unused",
        });
      }
    } catch {
      await Deno.remove(path).catch(() => {});
    }
  }

  get isEmpty(): boolean {
    return this.#entries.size === 0;
  }

  /** The refusal of this content, unless its next attempt is due. */
  waiting({ key, kind }: ContentId): Refusal | undefined {
    const entry = this.#entries.get(key);
    if (entry === undefined || keepsNewFile(entry.attempts)) return undefined;
    const { reason, attempts, forced, sinceMs, jitter } = entry;
    const dueMs = sinceMs + retryWaitMs(kind, attempts) * jitter;
    if (monotonicMs() >= dueMs) return undefined;
    return { key, reason, dueMs, isForcible: forced !== "used" };
  }

  /** Whether this content belongs in the file although its reload has failed. */
  staysInPlace({ key }: ContentId): boolean {
    const entry = this.#entries.get(key);
    return entry !== undefined && keepsNewFile(entry.attempts);
  }

  /** Notes a failed attempt. One that was not due was forced, and costs no automatic retry. */
  async noteAttempt(
    id: ContentId,
    failure: Failure,
    reason: string,
  ): Promise<void> {
    const { attempts: earlier, forced } = this.#entries.get(id.key) ?? {};
    const isForced = this.waiting(id) !== undefined;
    // The refusal of a list is never final, so it gets the automatic retries.
    const isFirst = earlier === undefined || keepsNewFile(earlier) ||
      earlier === USED_UP && id.kind === "list";
    const attempts = isFirst
      ? afterAttempt(undefined, failure)
      : isForced
      ? earlier
      : afterAttempt(earlier, failure);
    this.#set(id.key, {
      reason,
      attempts,
      forced: forced === "used" ? forced : isForced ? "failed" : "unused",
    });
    await this.#save();
  }

  /**
   * Notes the result of a reload of the old file.
   *
   * @param works whether the program works again, also if that is without any file
   */
  async noteRollback(fallback: Fallback, works: boolean): Promise<void> {
    for (const [key, entry] of [...this.#entries]) {
      if (works && entry.forced === "failed") entry.forced = "used";
      const attempts = afterRollback(entry.attempts, fallback);
      if (attempts !== entry.attempts) this.#set(key, { ...entry, attempts });
    }
    await this.#save();
  }

  async clear(): Promise<void> {
    this.#entries.clear();
    await this.#store("");
  }

  #set(key: string, entry: Omit<Entry, "sinceMs" | "jitter">): void {
    const jitter = 1 + this.#random.fraction();
    this.#entries.delete(key);
    this.#entries.set(key, { ...entry, sinceMs: monotonicMs(), jitter });
    for (const old of [...this.#entries.keys()].slice(0, -REFUSALS_MAX)) {
      this.#entries.delete(old);
    }
  }

  async #save(): Promise<void> {
    // The next agent finds a file that stays in place by its backup.
    const refusals = [...this.#entries]
      .filter(([, { attempts }]) => !keepsNewFile(attempts))
      .map(([key, each]) => [key, each.reason, each.attempts, each.forced]);
    await this.#store(
      refusals.length === 0 ? "" : JSON.stringify({ refusals }),
    );
  }

  async #store(text: string): Promise<void> {
    if (text === this.#stored) return;
    this.#stored = text;
    const [path, beside] = await sidePaths(this.#places, "refused");
    const change = text === "" ? Deno.remove(path) : writeSideFile(path, text);
    await change.catch(() => {});
    // One that could not be moved is out of date now.
    if (beside !== undefined) await Deno.remove(beside).catch(() => {});
  }
}

/** `USED_UP` fails this test too, because JSON stores its count as `null`. */
function isAttempts(value: unknown): value is Attempts {
  const { count, failure, fallback } = Object(value);
  return Number.isInteger(count) && count > 0 && FAILURES.includes(failure) &&
    FALLBACKS.includes(fallback);
}
