/**
 * Command-line flags, read as Go's flag package reads them.
 *
 * `-name` and `--name` are the same. A value follows after `=` or as the next argument, but
 * a boolean never takes a separate value. Hand-written because Node's `parseArgs` cannot
 * stop at the first positional or accept negative numbers.
 *
 * Source: Go, package flag, `FlagSet.parseOne`; texts in `docs/internals/protocol/cli.md` 1.3.
 */

import { parseDuration, suggestDuration } from "../../lib/kit/duration.ts";
import { nearest } from "../../lib/kit/nearest.ts";
import { quoteText } from "../../lib/kit/quote.ts";
import {
  meantFlag,
  pastedMark,
  pastedQuote,
  splitFlagRemedy,
  splitFlagText,
} from "./pasted.ts";

export interface Flag<T> {
  readonly kind: "boolean" | "value" | "list";
  readonly default: T;
  /**
   * The help text, which is rewrapped for display. The first line shows how
   * the flag is written, without the dash, and the others describe it. If the
   * first line is empty or the text has only one line, the name and the default
   * value are shown.
   */
  readonly help: string;
  /** Whether each value is one `key=value` pair. */
  readonly takesPairs?: true;
  /**
   * Parses one value.
   *
   * @throws {ValueError | RangeError} for an invalid value; its message becomes
   *   part of the `FlagError`
   */
  read(text: string): T extends readonly string[] ? string : T;
}

// deno-lint-ignore no-explicit-any -- each entry has its own type of value
export type FlagTable = Readonly<Record<string, Flag<any>>>;

export type FlagValues<Table extends FlagTable> = {
  readonly [Name in keyof Table]: Table[Name] extends Flag<infer T> ? T : never;
};

export interface ParsedFlags<Table extends FlagTable> {
  readonly values: FlagValues<Table>;
  readonly positionals: readonly string[];
  /** The index in the arguments of the first positional argument. */
  readonly at: number;
  /**
   * The flags in command-line order. `-config-file` and `-config-dir` need
   * their relative order.
   */
  readonly given: readonly { readonly name: string; readonly text: string }[];
  /** The names of the flags that follow a positional argument. */
  readonly late: readonly string[];
}

/**
 * Which words after the first positional argument are flags. Words after `--` never are.
 *
 * - `none`: as in Go.
 * - `known`: words that name a flag of the table.
 * - `after-payload`: the same, except for the second positional argument.
 * - `all`: all words that begin with a dash, so an unknown flag is an error.
 */
export type LateFlags = "none" | "known" | "after-payload" | "all";

/**
 * An error in the flags. The message is empty for a request for help that only
 * the flag parser recognises, such as `-help=1`.
 */
export class FlagError extends Error {
  override name = "FlagError";

  /** @param remedy a hint on what to type, since Go's messages are terse */
  constructor(
    message: string,
    readonly remedy = "",
    options?: ErrorOptions,
  ) {
    super(message, options);
  }
}

/** An invalid value for a flag. */
export class ValueError extends SyntaxError {
  override name = "ValueError";

  /** @param takes completes the sentence "-NAME takes ..." */
  constructor(message: string, readonly takes: string, options?: ErrorOptions) {
    super(message, options);
  }
}

/** `-name` switches it on, `-name=false` off. */
export function booleanFlag(help: string, value = false): Flag<boolean> {
  return { kind: "boolean", default: value, help, read: readBoolean };
}

export function textFlag(help: string, value = ""): Flag<string> {
  return { kind: "value", default: value, help, read: (text) => text };
}

export function listFlag(help: string): Flag<readonly string[]> {
  return { kind: "list", default: [], help, read: (text) => text };
}

/** A list of `key=value`; see `parsePairs`. */
export function pairFlag(help: string): Flag<readonly string[]> {
  return { ...listFlag(help), takesPairs: true };
}

/** A 64-bit integer. Values beyond 2^53 are rounded. */
export function integerFlag(help: string, value = 0): Flag<number> {
  return { kind: "value", default: value, help, read: readInteger };
}

export function durationFlag(
  help: string,
  valueMs = 0,
  minMs = 0,
): Flag<number> {
  const read = (text: string) => readDuration(text, minMs);
  return { kind: "value", default: valueMs, help, read };
}

/** How the help shows a flag, without the dash: `rpc-addr=127.0.0.1:7373`. */
export function shownFlag(name: string, flag: Flag<unknown>): string {
  const [, shown = ""] = /^(.*)\n/.exec(flag.help) ?? [];
  if (shown !== "") return shown;
  if (flag.kind === "list" || flag.default === false) return name;
  return `${name}=${flag.default === "" ? '""' : flag.default}`;
}

/**
 * Parses a command's arguments.
 *
 * @param os on Windows, a flag that PowerShell has split is an error
 * @throws {FlagError} with the line for standard error
 */
export function parseFlags<Table extends FlagTable>(
  table: Table,
  args: readonly string[],
  lateFlags: LateFlags = "none",
  os: typeof Deno.build.os = Deno.build.os,
): ParsedFlags<Table> {
  const values = new Map<string, unknown>(
    Object.entries(table).map(([name, flag]) => [name, flag.default]),
  );
  const given: { name: string; text: string }[] = [];
  const late: string[] = [];
  const others: number[] = [];
  let at = 0;
  while (at < args.length) {
    const arg = args[at] as string;
    if (others.length > 0 && lateFlags !== "all") {
      // This `--` stays among the positional arguments; see `withoutSeparator`.
      if (lateFlags === "none" || arg === "--") break;
      const isPayload = lateFlags === "after-payload" && others.length === 1;
      if (isPayload || !Object.hasOwn(table, meantFlag(arg) ?? "")) {
        others.push(at++);
        continue;
      }
    }
    if (arg.length < 2 || !arg.startsWith("-")) {
      refusePastedFlag(arg, table);
      others.push(at++);
      continue;
    }
    at++;
    if (arg === "--") break;
    const body = arg.slice(arg.startsWith("--") ? 2 : 1);
    if (body.startsWith("-") || body.startsWith("=")) {
      throw new FlagError(
        `bad flag syntax: ${arg.replace(/(\w)=.*/s, "$1")}`,
        "Write -NAME=VALUE, with one or two dashes",
      );
    }
    const equals = body.indexOf("=", 1);
    const name = equals < 0 ? body : body.slice(0, equals);
    let text = equals < 0 ? undefined : body.slice(equals + 1);
    const flag = Object.hasOwn(table, name) ? table[name] : undefined;
    if (flag === undefined) {
      if (name === "help" || name === "h") throw new FlagError("");
      refusePastedFlag(arg, table);
      throw unknownFlag(name, table);
    }
    const splitRemedy = splitFlagRemedy(arg, args[at], os);
    if (splitRemedy !== undefined && os === "windows") {
      throw new FlagError(splitFlagText(name), splitRemedy);
    }
    if (flag.kind === "boolean") text ??= "true";
    else text ??= separateValue(table, name, args[at++]);
    const value = readValue(flag, name, text, splitRemedy);
    values.set(
      name,
      flag.kind === "list" ? [...values.get(name) as string[], value] : value,
    );
    given.push({ name, text });
    if (others.length > 0) late.push(name);
  }
  return {
    values: Object.fromEntries(values) as FlagValues<Table>,
    positionals: args.filter((_, i) => i >= at || others.includes(i)),
    at: others[0] ?? at,
    given,
    late,
  };
}

/**
 * Validates the argument that follows a flag as its value. Go accepts anything
 * here, but we refuse likely accidents: `-node $UNSET -encrypt=KEY` is not
 * meant to name a member "-encrypt=KEY", and `-encrypt = KEY` is not meant to
 * set the key "=".
 *
 * @throws {FlagError} whose message omits the value, which may be a secret
 */
function separateValue(
  table: FlagTable,
  name: string,
  value: string | undefined,
): string {
  const errorText = `flag needs an argument: -${name}`;
  if (value === undefined) {
    throw new FlagError(errorText, `Write -${name}=VALUE`);
  }
  const [, next = ""] = /^--?([^=]+)/.exec(value) ?? [];
  if (Object.hasOwn(table, next)) {
    throw new FlagError(errorText, `-${next} follows it; is a variable empty?`);
  }
  if (table[name]?.kind === "value" && value.startsWith("=")) {
    throw new FlagError(errorText, `Write -${name}=VALUE without spaces`);
  }
  return value;
}

/** Refuses a known flag that is written with a typographic dash or space. */
function refusePastedFlag(arg: string, table: FlagTable): void {
  const name = meantFlag(arg);
  const mark = pastedMark(arg);
  if (!name || !mark || !Object.hasOwn(table, name)) return;
  throw new FlagError(
    `not a flag: ${mark} was found instead of "-" or a space`,
    `Type -${name} yourself; web pages and word processors change it`,
  );
}

/**
 * Builds the error for an unknown flag, with a suggestion if a known flag is
 * similar.
 */
function unknownFlag(name: string, table: FlagTable): FlagError {
  // Show only the name, since the remainder may be a secret: `-encrypt:KEY`.
  const shown = /^[\w.-]*/.exec(name)?.[0] || name;
  const errorText = `flag provided but not defined: -${shown}`;
  if (name === `${shown}\r`) {
    return new FlagError(
      errorText,
      "It ends with a carriage return, as in a script saved with CRLF",
    );
  }
  if (shown !== name && Object.hasOwn(table, shown)) {
    return new FlagError(errorText, `Write -${shown}=VALUE`);
  }
  if (shown === "json" && Object.hasOwn(table, "format")) {
    const flags = Object.hasOwn(table, "log-json")
      ? "-log-json, or -format=json with -check"
      : "-format=json";
    return new FlagError(errorText, `Did you mean ${flags}?`);
  }
  const names = Object.keys(table);
  const meant = nearest(shown, names);
  const longer = names.filter((each) =>
    each.startsWith(`${shown}-`) || shown.startsWith(`${each}-`)
  );
  const known = (meant === undefined ? longer : [meant])
    .map((each) => `-${each}`).join(" or ");
  return new FlagError(errorText, known && `Did you mean ${known}?`);
}

/** @param remedy follows the usual advice for an invalid value */
function readValue(
  flag: Flag<unknown>,
  name: string,
  text: string,
  remedy?: string,
): unknown {
  const quote = pastedQuote(text);
  if (quote !== undefined) {
    throw new FlagError(
      `invalid value for flag -${name}: it begins with ${quote}`,
      "That is a typographic quote; type ' or \" yourself",
    );
  }
  try {
    return flag.read(text);
  } catch (error) {
    const reason = (error as Error).message;
    const quoted = quoteText(text);
    const usual = error instanceof ValueError &&
      `-${name} takes ${error.takes}`;
    throw new FlagError(
      flag.kind === "boolean"
        ? `invalid boolean value ${quoted} for -${name}: ${reason}`
        : `invalid value ${quoted} for flag -${name}: ${reason}`,
      [usual, remedy].filter(Boolean).join(". "),
      { cause: error },
    );
  }
}

const PARSE_ERROR = "parse error";
const RANGE_ERROR = "value out of range";
const WHOLE_NUMBER = "a whole number, such as 3";

function readBoolean(text: string): boolean {
  if (["1", "t", "T", "TRUE", "true", "True"].includes(text)) return true;
  if (["0", "f", "F", "FALSE", "false", "False"].includes(text)) return false;
  throw new ValueError(PARSE_ERROR, "true or false");
}

/**
 * Go's integer literals: decimal, `0x`, `0o`, `0b`, or a leading 0 for octal. `_` may
 * appear between digits and, except in decimal, after the prefix.
 */
const INTEGER =
  /^[+-]?(0[xX](_?[0-9a-fA-F])+|0[oO](_?[0-7])+|0[bB](_?[01])+|0(_?[0-7])*|[1-9](_?[0-9])*)$/;

function readInteger(text: string): number {
  if (!INTEGER.test(text)) throw new ValueError(PARSE_ERROR, WHOLE_NUMBER);
  const isNegative = text.startsWith("-");
  let digits = text.replace(/^[+-]/, "").replaceAll("_", "");
  if (/^0[0-7]/.test(digits)) digits = `0o${digits.slice(1)}`;
  const magnitude = BigInt(digits);
  const limit = isNegative ? 2n ** 63n : 2n ** 63n - 1n;
  if (magnitude > limit) throw new ValueError(RANGE_ERROR, WHOLE_NUMBER);
  return Number(isNegative ? -magnitude : magnitude);
}

function readDuration(text: string, minMs: number): number {
  let ms: number;
  try {
    ms = parseDuration(text);
  } catch (cause) {
    throw new ValueError(PARSE_ERROR, durationForm(text), { cause });
  }
  if (ms >= minMs) return ms;
  throw new ValueError(RANGE_ERROR, durationForm(text.slice(1)));
}

/**
 * Describes the syntax of a duration, with examples derived from the invalid
 * `text`.
 */
export function durationForm(text: string): string {
  const examples = /^\d{1,9}$/.test(text)
    ? `${text}s, ${text}m or ${text}h`
    : suggestDuration(text) ?? "30s";
  return `a time with its unit, such as ${examples}`;
}

/**
 * Splits each `key=value` at its first `=`. If a key is repeated, the last
 * value wins. Source: `docs/internals/protocol/cli.md` 1.6.
 *
 * @throws {FlagError} `Invalid tag: 'TEXT'` when there is no `=` or no key
 */
export function parsePairs(
  texts: readonly string[],
  errorText?: string,
): Map<string, string> {
  const pairs = new Map<string, string>();
  for (const text of texts) {
    const equals = text.indexOf("=");
    if (equals <= 0) {
      throw errorText === undefined
        ? new FlagError(`Invalid tag: '${text}'`, "Write KEY=VALUE.")
        : new FlagError(`${errorText} '${text}'`);
    }
    pairs.set(text.slice(0, equals), text.slice(equals + 1));
  }
  return pairs;
}
