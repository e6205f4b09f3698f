/**
 * Finds out whether a server of another backend still sends requests to a drained member. The
 * configuration cannot tell: many such lines exist only for health checks, or as backups.
 *
 *     first question ──▶ unknown ──2 s──▶ idle ──the counter has risen since the start──▶ busy
 *
 * There is no result within the 2 s, because a reload that removes the line may be in progress.
 *
 * Commands do not say who they are, so they share a measurement. It ends with the drain, soon after
 * it has found requests, or when the questions stop. The next question starts another one.
 */

/** How long a counter must stand still, ms. Other commands get the result "busy" equally long. */
const WATCH_MS = 2_000;
/** How long a measurement is kept without a question, ms. It exceeds the time between two polls. */
const KEPT_MS = 10_000;

export interface RequestWatch {
  readonly is: "unknown" | "idle" | "busy";
  /** The server's counter of requests, or of connections in `mode tcp`, at `sinceMs`. */
  readonly total: number;
  readonly sinceMs: number;
  readonly expiresMs: number;
}

/** Takes in a reading of the counter. A lower value means that HAProxy was reloaded. */
export function watchAfter(
  last: RequestWatch | undefined,
  total: number,
  nowMs: number,
): RequestWatch {
  const expiresMs = nowMs + KEPT_MS;
  if (last === undefined || nowMs > last.expiresMs || total < last.total) {
    return { is: "unknown", total, sinceMs: nowMs, expiresMs };
  }
  if (last.is === "busy") return last;
  if (nowMs - last.sinceMs < WATCH_MS) return { ...last, expiresMs };
  return total > last.total
    ? { ...last, is: "busy", expiresMs: nowMs + WATCH_MS }
    : { ...last, is: "idle", expiresMs };
}
