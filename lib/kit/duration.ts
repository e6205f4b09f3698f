/**
 * Parses and formats durations such as `300ms`, `1.5h` and `2h45m`.
 *
 * Serf's flags and configuration files use the notation of Go's time package; the
 * rules and error messages come from there (ParseDuration, Duration.String).
 * Values are milliseconds and may have a fraction, down to a nanosecond.
 */

const UNITS_MS: ReadonlyMap<string, number> = new Map([
  ["ns", 1e-6],
  ["us", 1e-3],
  ["\u00b5s", 1e-3],
  ["\u03bcs", 1e-3],
  ["ms", 1],
  ["s", 1_000],
  ["m", 60_000],
  ["h", 3_600_000],
]);

/** Go stores a duration as 64 bits of nanoseconds: about 292 years. */
const DURATION_MS_MAX = 2 ** 63 / 1e6;
const NS_PER_MS = 1e6;
const DAY_MS = 86_400_000;
const DURATION_NS_MAX = 2n ** 63n - 1n;

/**
 * Converts milliseconds to the nanoseconds that the wire carries, signed 64 bits.
 *
 * @param ms a finite number; clamped to the range of the result
 */
export function nanosecondsOf(ms: number): bigint {
  const ns = BigInt(Math.round(ms * NS_PER_MS));
  if (ns > DURATION_NS_MAX) return DURATION_NS_MAX;
  return ns < -DURATION_NS_MAX ? -DURATION_NS_MAX : ns;
}

/** Converts nanoseconds from the wire to milliseconds; exact up to about 104 days. */
export function millisecondsOf(ns: bigint): number {
  return Number(ns) / NS_PER_MS;
}

/**
 * Parses a duration to milliseconds: an optional sign, then one or more decimal numbers,
 * each with a unit. `0` needs no unit.
 *
 * @throws {SyntaxError} with Go's wording, such as `time: missing unit in duration "5"`
 */
export function parseDuration(text: string): number {
  const refused = (why: string) =>
    new SyntaxError(`time: ${why} duration ${quoteAscii(text)}`);
  const isNegative = text.startsWith("-");
  let rest = isNegative || text.startsWith("+") ? text.slice(1) : text;
  if (rest === "0") return 0;
  if (rest === "") throw refused("invalid");
  let totalMs = 0;
  while (rest !== "") {
    const number = /^\d*\.?\d*/.exec(rest)?.[0] ?? "";
    if (number === "" || number === ".") throw refused("invalid");
    rest = rest.slice(number.length);
    const unit = /^[^.\d]*/.exec(rest)?.[0] ?? "";
    if (unit === "") throw refused("missing unit in");
    const unitMs = UNITS_MS.get(unit);
    if (unitMs === undefined) {
      throw refused(`unknown unit ${quoteAscii(unit)} in`);
    }
    rest = rest.slice(unit.length);
    totalMs += Number(number) * unitMs;
  }
  if (!(totalMs < DURATION_MS_MAX)) throw refused("invalid");
  return isNegative ? -totalMs : totalMs;
}

/** Like `parseDuration`, but also takes whole days, such as `30d`, which HashiCorp's Serf does not. */
export function parseDurationOrDays(text: string): number {
  const [, days] = /^(\d{1,6})d$/.exec(text) ?? [];
  return days === undefined ? parseDuration(text) : Number(days) * DAY_MS;
}

/** How people write units, and Go's form of each. Go has no days. */
const UNIT_WORDS: readonly (readonly [form: RegExp, unit: string])[] = [
  [/^m(illi)?s(ec(ond)?s?)?$/i, "ms"],
  [/^s(ec(ond)?s?)?$/i, "s"],
  [/^m(in(ute)?s?)?$/i, "m"],
  [/^h((ou)?rs?)?$/i, "h"],
  [/^d(ays?)?$/i, "d"],
];

/**
 * Suggests Go's notation for a misspelled duration: `5s` for `5 s`, `5S` or `5 sec`, `48h` for
 * `2d`.
 */
export function suggestDuration(text: string): string | undefined {
  const form = /^\s*(\d{1,9})\s*([a-z]+)\.?\s*$/i;
  const [, digits = "", word = ""] = form.exec(text) ?? [];
  const [, unit] = UNIT_WORDS.find(([unitForm]) => unitForm.test(word)) ?? [];
  if (unit === undefined) return undefined;
  return unit === "d" ? `${Number(digits) * 24}h` : `${digits}${unit}`;
}

/** Formats milliseconds as Go does: `1s`, `1m30s`, `500ms`. */
export function formatDuration(ms: number): string {
  const sign = ms < 0 ? "-" : "";
  let ns = BigInt(Math.round(Math.abs(ms) * NS_PER_MS));
  if (ns === 0n) return "0s";
  if (ns < 1_000n) return `${sign}${ns}ns`;
  if (ns < 1_000_000n) return `${sign}${fraction(ns, 3)}\u00b5s`;
  if (ns < 1_000_000_000n) return `${sign}${fraction(ns, 6)}ms`;
  const hours = ns / 3_600_000_000_000n;
  ns %= 3_600_000_000_000n;
  const minutes = ns / 60_000_000_000n;
  ns %= 60_000_000_000n;
  const head = hours > 0n
    ? `${hours}h${minutes}m`
    : minutes > 0n
    ? `${minutes}m`
    : "";
  return `${sign}${head}${fraction(ns, 9)}s`;
}

/** `value / 10^digits` in decimal, without trailing zeros. */
function fraction(value: bigint, digits: number): string {
  const text = value.toString().padStart(digits + 1, "0");
  const whole = text.slice(0, -digits);
  const tail = text.slice(-digits).replace(/0+$/, "");
  return tail === "" ? whole : `${whole}.${tail}`;
}

/** Quotes as Go's time package does, with everything outside ASCII as `\xNN`. */
function quoteAscii(text: string): string {
  let quoted = "";
  for (const byte of new TextEncoder().encode(text)) {
    const char = String.fromCharCode(byte);
    if (char === '"' || char === "\\") quoted += `\\${char}`;
    else if (byte < 0x20 || byte >= 0x80) {
      quoted += `\\x${byte.toString(16).padStart(2, "0")}`;
    } else quoted += char;
  }
  return `"${quoted}"`;
}
