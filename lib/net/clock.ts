/** The two clocks of a real node. Engines use the monotonic one, and log lines the other. */

/** Longest delay of a timer, ms; with a longer one it fires immediately. */
export const TIMER_MS_MAX = 0x7fff_ffff;

/** Milliseconds since an arbitrary instant; never goes back. */
export function monotonicMs(): number {
  return performance.now();
}

/** The system time in ms since 1970, for frequent use. */
export function wallMs(): number {
  return Date.now();
}

/** A timer that fires later than this was held up by us, not by peers, ms. */
const LATE_MS = 50;

/**
 * Calls back when peers have had their time, ms. If this process did not run meanwhile, they
 * get it once more: what they have sent is still to be read.
 *
 * @returns cancels the call
 */
export function setPeerTimeout(
  limitMs: number,
  onOver: () => void,
): () => void {
  const dueMs = monotonicMs() + limitMs;
  let timer = setTimeout(() => {
    if (monotonicMs() - dueMs < LATE_MS) onOver();
    else timer = setTimeout(onOver, limitMs);
  }, limitMs);
  return () => clearTimeout(timer);
}

/** @returns whether the whole time has passed; false after an abort */
export type Pause = (ms: number, signal: AbortSignal) => Promise<boolean>;

/** A `Pause` of any length, which need not have a signal. */
export function pause(ms: number, signal?: AbortSignal): Promise<boolean> {
  if (signal?.aborted) return Promise.resolve(false);
  return new Promise((resolve) => {
    const onAbort = () => {
      clearTimeout(timer);
      resolve(false);
    };
    // Deno prints a warning if the time is negative.
    const waitMs = Math.max(0, Math.min(ms, TIMER_MS_MAX));
    const timer = setTimeout(() => {
      signal?.removeEventListener("abort", onAbort);
      resolve(ms <= TIMER_MS_MAX || pause(ms - TIMER_MS_MAX, signal));
    }, waitMs);
    signal?.addEventListener("abort", onAbort, { once: true });
  });
}

/** Waits for a promise, but no longer than `limitMs`, and leaves no timer behind. */
export async function waitAtMost(
  limitMs: number,
  promise: unknown,
): Promise<void> {
  const isOver = new AbortController();
  try {
    await Promise.race([promise, pause(limitMs, isOver.signal)]);
  } finally {
    isOver.abort();
  }
}
