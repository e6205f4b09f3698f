/**
 * Options of an entry in a configuration file, such as a plug-in or a check: a table declares
 * them, and the entry is checked against it.
 *
 *     const OPTIONS = {
 *       file: pathOption("The file to write"), // Required, since it has no default.
 *       ttl: durationOption("How long others may keep it", 5_000),
 *       reload: omittable(commandOption("Runs after a change")),
 *     };
 *     type Options = OptionsOf<typeof OPTIONS>;
 *
 * This is not built on `schema.ts`, which checks what programs send against plain JSON Schema.
 * People write these entries, so an error shows a valid example in place of a type or a pattern.
 * Ports, scripts and ranges each have two JSON types, and values are converted and get defaults.
 */

import { parseDurationOrDays } from "./duration.ts";
import type { JsonRead } from "./json_reader.ts";
import { nearest } from "./nearest.ts";

export type OptionValue =
  | string
  | number
  | boolean
  | readonly string[]
  | ReadonlyMap<string, string>;

export interface OptionSpec<V = OptionValue | undefined> {
  readonly type: OptionType;
  /** A one-line description for users. */
  readonly about: string;
  /** Without a default, the option is required, unless `isOptional` is set. */
  readonly default?: V;
  /** Whether the option may be absent without having a default. */
  readonly isOptional?: true;
}

/** For each type of option: how errors describe a valid value, and the test for one. */
const TYPES = {
  text: ["a string", isText],
  path: ['an absolute path, such as "/etc/serf/web.conf"', isAbsolutePath],
  port: ['a number from 1 to 65535, or the NAME of a tag "port.NAME"', isPort],
  command: [
    'a list of a program and its arguments, such as ["systemctl", "reload", "nginx"]',
    isCommand,
  ],
  script: [
    'a command line, or a list such as ["/usr/bin/check", "-v"]',
    (value) => isText(value) ? value.trim() !== "" : isCommand(value),
  ],
  range: ['a number such as 200, or a string such as "200-299,404"', isRange],
  list: ['a list of strings, such as ["a", "b"]', isTextList],
  texts: [
    'an object of strings, such as {"Host": "example.com"}',
    (value) => value instanceof Map && isTextList([...value.values()]),
  ],
  number: ["a number", (value) => typeof value === "number"],
  duration: ['a duration, such as "30s"', isDuration],
  boolean: ["true or false", (value) => typeof value === "boolean"],
} as const satisfies Readonly<
  Record<
    string,
    readonly [wanted: string, isRight: (value: JsonRead) => boolean]
  >
>;

type OptionType = keyof typeof TYPES;

/** Options by key, in the order in which `serf plugin show` lists them. */
export type OptionTable = Readonly<Record<string, OptionSpec>>;

export type OptionsOf<T extends OptionTable> = {
  readonly [K in keyof T]: T[K] extends OptionSpec<infer V> ? V : never;
};

/** Makes an option. Without a default, it is required. */
type MakeOption<V> = (about: string, value?: V) => OptionSpec<V>;

function optionOf<V>(type: OptionType): MakeOption<V> {
  return (about, value) =>
    value === undefined ? { type, about } : { type, about, default: value };
}

export const textOption: MakeOption<string> = optionOf("text");
/** The absolute path of a file. */
export const pathOption: MakeOption<string> = optionOf("path");
/** A port number, or the NAME of a `port.NAME` tag, as a string. */
export const portOption: MakeOption<string> = optionOf("port");
/** A program with its arguments. */
export const commandOption: MakeOption<readonly string[]> = optionOf("command");
/** A program with its arguments, or a command line for the shell. */
export const scriptOption: MakeOption<string | readonly string[]> = optionOf(
  "script",
);
/** A whole number, or ranges of them such as "200-299,404"; parsed to a string. */
export const rangeOption: MakeOption<string> = optionOf("range");
export const listOption: MakeOption<readonly string[]> = optionOf("list");
export const textMapOption: MakeOption<ReadonlyMap<string, string>> = optionOf(
  "texts",
);
export const numberOption: MakeOption<number> = optionOf("number");
/** Written as "5s"; parsed to milliseconds. */
export const durationOption: MakeOption<number> = optionOf("duration");
export const flagOption: MakeOption<boolean> = optionOf("boolean");

/** Allows an option without a default to be absent. Its value is then `undefined`. */
export function omittable<V>(spec: OptionSpec<V>): OptionSpec<V | undefined> {
  return { ...spec, isOptional: true };
}

export interface ReadingOptions {
  /** The name of the entry that has the options, for error messages. */
  readonly owner: string;
  /** Keys that are valid although they are not in the table. */
  readonly otherKeys?: readonly string[];
  /** Whether required options may be absent. */
  readonly isPartial?: boolean;
}

/**
 * Validates the options of an entry, and adds the defaults.
 *
 * @throws {SyntaxError} if an option is unknown, missing or of the wrong type
 */
export function readOptions(
  table: OptionTable,
  given: ReadonlyMap<string, JsonRead>,
  { owner, otherKeys = [], isPartial = false }: ReadingOptions,
): Readonly<Record<string, OptionValue>> {
  const keys = [...Object.keys(table), ...otherKeys];
  for (const key of given.keys()) {
    if (keys.includes(key)) continue;
    const closest = nearest(key, keys);
    throw new SyntaxError(
      `${owner} has no option "${key}"` +
        (closest === undefined ? "" : `; did you mean "${closest}"?`),
    );
  }
  const options: Record<string, OptionValue> = {};
  for (const [key, spec] of Object.entries(table)) {
    const value = given.get(key) ?? null;
    if (value !== null) options[key] = readOption(key, spec, value);
    else if (spec.default !== undefined) options[key] = spec.default;
    else if (!spec.isOptional && !isPartial) {
      throw new SyntaxError(`"${key}" is missing: ${spec.about}`);
    }
  }
  return options;
}

/** Returns warnings for values that are valid, but probably not what their author meant. */
export function optionWarnings(
  table: OptionTable,
  options: Readonly<Record<string, OptionValue | undefined>>,
): string[] {
  return Object.entries(table).flatMap(([key, { type }]) => {
    const value = options[key];
    if (type !== "port" || /^[\w.-]*$/.test(`${value ?? ""}`)) return [];
    return `"${key}" is not a number from 1 to 65535, so it names the tag ` +
      JSON.stringify(`port.${value}`);
  });
}

/** @throws {SyntaxError} if the value is of the wrong type */
function readOption(
  key: string,
  { type }: OptionSpec,
  value: JsonRead,
): OptionValue {
  const [wanted, isValid] = TYPES[type];
  if (!isValid(value)) throw new SyntaxError(`"${key}" must be ${wanted}`);
  if (type === "duration") return parseDurationOrDays(value as string);
  // These may be written as numbers.
  if (type === "port" || type === "range") return `${value}`;
  return value as OptionValue;
}

function isText(value: JsonRead): value is string {
  return typeof value === "string";
}

function isAbsolutePath(value: JsonRead): boolean {
  return isText(value) && /^(\/|[A-Za-z]:[\\/]|\\\\\w)/.test(value);
}

function isDuration(value: JsonRead): boolean {
  try {
    return isText(value) && parseDurationOrDays(value) >= 0;
  } catch {
    return false;
  }
}

/** Whether the value is a port number or a non-numeric string. */
function isPort(value: JsonRead): boolean {
  if (isText(value) && !/^\d+$/.test(value)) return true;
  const port = isText(value) ? Number(value) : value;
  return typeof port === "number" && Number.isInteger(port) && port >= 1 &&
    port <= 65_535;
}

const RANGES = /^\d{1,9}(-\d{1,9})?(,\d{1,9}(-\d{1,9})?)*$/;

function isRange(value: JsonRead): boolean {
  return RANGES.test(`${value}`);
}

/** The parts of a `range`, with both ends. */
export function rangesIn(text: string): [from: number, to: number][] {
  return text.split(",").map((part) => {
    const [from, to = from] = part.split("-").map(Number);
    return [from as number, to as number];
  });
}

/**
 * Whether a number is within one of the ranges.
 *
 * @param text the value of a `range`
 */
export function isInRange(number: number, text: string): boolean {
  return rangesIn(text).some(([from, to]) => number >= from && number <= to);
}

function isCommand(value: JsonRead): value is readonly string[] {
  return isTextList(value) && value.length > 0;
}

function isTextList(value: JsonRead): value is readonly string[] {
  return Array.isArray(value) && value.every(isText);
}
