/** Formats times, distances and names for the page. */

const SECOND_MS = 1_000;
const MINUTE_MS = 60 * SECOND_MS;
const HOUR_MS = 60 * MINUTE_MS;
const DAY_MS = 24 * HOUR_MS;

/**
 * A duration in its largest unit: `12 s`, `3 min`, `5 h`, `40 d`.
 *
 * @param {number} ms negative if the clocks differ; shown as 0 s
 */
export function ageText(ms) {
  if (ms < MINUTE_MS) return `${Math.max(0, Math.floor(ms / SECOND_MS))} s`;
  if (ms < HOUR_MS) return `${Math.floor(ms / MINUTE_MS)} min`;
  if (ms < 2 * DAY_MS) return `${Math.floor(ms / HOUR_MS)} h`;
  return `${Math.floor(ms / DAY_MS)} d`;
}

/**
 * A round trip time with two significant digits: `0.34 ms`, `12 ms`.
 *
 * @param {number} ms
 */
export function rttText(ms) {
  if (ms >= 10) return `${Math.round(ms)} ms`;
  return `${ms.toFixed(ms >= 1 ? 1 : 2)} ms`;
}

/**
 * The time of day, in UTC, as the agent's own sentences have it: `14:03:59`.
 *
 * @param {number} ms since 1970
 */
export function clockText(ms) {
  return new Date(ms).toISOString().slice(11, 19);
}

/**
 * The date in UTC: `2026-12-21`.
 *
 * @param {number} ms since 1970
 */
export function dayText(ms) {
  return new Date(ms).toISOString().slice(0, 10);
}

/**
 * `a`, `a and b`, `a, b and 3 more`.
 *
 * @param {readonly string[]} names at least one
 */
export function listText(names) {
  const [first = "", second, third] = names;
  if (second === undefined) return first;
  if (third === undefined) return `${first} and ${second}`;
  if (names.length === 3) return `${first}, ${second} and ${third}`;
  return `${first}, ${second} and ${names.length - 2} more`;
}

/**
 * A number with its noun: `1 member`, `2 members`.
 *
 * @param {number} count
 * @param {string} noun
 */
export function countText(count, noun) {
  return `${count} ${noun}${count === 1 ? "" : "s"}`;
}

/** The same characters as in `lib/kit/visible.ts`. */
const CONTROLS =
  // deno-lint-ignore no-control-regex -- these are what is looked for
  /[\0-\x08\v\f\x0e-\x1f\x7f-\x9f\u2028-\u202e\u2066-\u2069]|\r(?!\n)/g;

/**
 * Replaces control characters, and those that reverse text, with their codes: `\u202e`.
 *
 * @param {string} text
 */
export function visible(text) {
  return text.replace(CONTROLS, (char) => {
    const code = char.charCodeAt(0).toString(16);
    return char < "\x7f"
      ? `\\x${code.padStart(2, "0")}`
      : `\\u${code.padStart(4, "0")}`;
  });
}
