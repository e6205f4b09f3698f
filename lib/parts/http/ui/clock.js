/**
 * The agent's clock. The times in its answers are compared with it, because the browser's clock may
 * be wrong. The page reads it from the `Date` header of each response.
 */

/** How far the agent's clock is ahead of the browser's, ms. */
let offsetMs = 0;

/**
 * Corrects the offset by as little as a response proves. Its header has only whole seconds, and was
 * written at any time since the request.
 *
 * @param {Response} response
 * @param {number} askedMs when the request began, on the browser's clock
 */
export function adjustClock({ headers }, askedMs) {
  const dateMs = Date.parse(headers.get("date") ?? "");
  if (Number.isNaN(dateMs)) return;
  offsetMs = Math.max(offsetMs, dateMs - Date.now());
  offsetMs = Math.min(offsetMs, dateMs + 1_000 - askedMs);
}

/** @param {number} ms a time on the browser's clock; by default now */
export function agentMs(ms = Date.now()) {
  return ms + offsetMs;
}
