/**
 * Limits how many DNS questions an agent answers. A flood must not delay
 * gossip, and must not be reflected at a victim: a UDP answer goes to the
 * source address of the question, which anyone can forge.
 *
 *     within the budget of its source and the total ──▶ answer
 *     ... but the answers far exceed the questions ───▶ "ask over TCP"
 *     beyond the budgets ──▶ sometimes "ask over TCP" ──▶ otherwise dropped
 *
 * A source address cannot be forged over TCP, which has separate budgets. So a
 * client whose address is misused still gets its answers.
 *
 * Source: Response Rate Limiting of BIND ("slip").
 */

import { Budget, SourceBudgets } from "../../kit/budget.ts";

/**
 * The rate at which packets are read; the system drops the others. Discarding a
 * packet takes 0.012 ms, so a flood uses an eighth of a CPU core at most. The
 * burst is small because the runtime does nothing else while it reads waiting
 * packets.
 */
const READ_RATE = { perSecond: 10_000, burst: 50 };
/**
 * The pause when `READ_RATE` is used up. The system buffers a few hundred
 * packets meanwhile.
 */
const READ_PAUSE_MS = 5;
/**
 * The answers for one source. A busy resolver without a cache asks about a
 * thousand times a second.
 */
const SOURCE_RATE = { perSecond: 2_000, burst: 500 };
/** The answers for all sources together. An answer takes about 0.05 ms. */
const RATE = { perSecond: 4_000, burst: 1_000 };
/** The referrals to TCP, for all sources together. */
const REFERRAL_RATE = { perSecond: 100, burst: 100 };
/**
 * The bytes by which the answers to one source may exceed its questions. This
 * is enough for two thousand short answers a second, or fifty of the longest.
 */
const EXCESS_RATE = { perSecond: 65_536, burst: 65_536 };
/**
 * The milliseconds spent on answers, separately for UDP and TCP. In a cluster
 * of thousands, one answer can take a millisecond.
 */
const WORK_RATE = { perSecond: 200, burst: 50 };
/** An answer is begun only if this much of `WORK_RATE` is left. */
const WORK_LEFT_MS = 5;
/** The maximum number of sources that have their own budget. */
const SOURCES_MAX = 1_024;

/**
 * The budgets of one transport: answers for each source, answers in total, and
 * processing time.
 */
class AnswerBudget {
  readonly #sources = new SourceBudgets(SOURCE_RATE, {
    sourcesMax: SOURCES_MAX,
  });
  readonly #all = new Budget(RATE);
  readonly #work = new Budget(WORK_RATE);

  take(source: string, nowMs: number): boolean {
    return this.#sources.take(source, 1, nowMs) &&
      this.#work.has(WORK_LEFT_MS, nowMs) && this.#all.take(1, nowMs);
  }

  spend(workMs: number, nowMs: number): void {
    this.#work.take(Math.min(workMs, this.#work.available(nowMs)), nowMs);
  }
}

export class DnsBudget {
  readonly udp = new AnswerBudget();
  readonly tcp = new AnswerBudget();
  readonly #reads = new Budget(READ_RATE);
  readonly #referrals = new Budget(REFERRAL_RATE);
  readonly #excess = new SourceBudgets(EXCESS_RATE, {
    sourcesMax: SOURCES_MAX,
  });

  /**
   * Counts a packet that was read.
   *
   * @returns how long to wait before reading the next one
   */
  pauseMs(nowMs: number): number {
    return this.#reads.take(1, nowMs) ? 0 : READ_PAUSE_MS;
  }

  /**
   * Whether a question beyond the budget may get a referral to TCP instead of
   * being dropped.
   */
  takeReferral(nowMs: number): boolean {
    return this.#referrals.take(1, nowMs);
  }

  /**
   * Limits amplification.
   *
   * @param bytes how much longer a UDP answer is than its question
   * @returns whether the answer may be sent to this source
   */
  takeExcess(source: string, bytes: number, nowMs: number): boolean {
    return bytes <= 0 || this.#excess.take(source, bytes, nowMs);
  }
}
