/**
 * Validators for the arguments of the library's methods, such as `is.text` or
 * `is.list(is.number)`. `checked_calls.ts` applies them to the arguments of a call.
 *
 * Unknown fields of an options object are ignored, with a warning if one looks like a misspelled
 * option (`misspelled_options.ts`). A misspelling is an error only if it would drop a key, a token, or a
 * `queryResults` filter.
 */

import {
  findMisspelledOptions,
  type WarningSink,
} from "./misspelled_options.ts";

/**
 * Validates one argument. Returns what is wrong with the value, or `undefined`.
 *
 * @param name the argument's name, for the message
 * @param warn receives warnings about values that are suspicious, but allowed
 */
export type ArgumentValidator = (
  value: unknown,
  name: string,
  warn?: WarningSink,
) => string | undefined;

/**
 * Makes a validator from a predicate.
 *
 * @param what completes the message "NAME must be ..."
 */
function kind(
  what: string,
  isRight: (value: unknown) => boolean,
): ArgumentValidator {
  return (value, name) =>
    isRight(value)
      ? undefined
      : `${name} must be ${what}, not ${described(value)}`;
}

function described(value: unknown): string {
  if (typeof value === "string") return `"${value}"`;
  if (typeof value === "function") return "a function";
  if (typeof value !== "object" || value === null) return String(value);
  return Array.isArray(value)
    ? "an array"
    : `an object of class ${value.constructor?.name ?? "null"}`;
}

function typed(what: string, type: string): ArgumentValidator {
  return kind(what, (value) => typeof value === type);
}

const isBytes = (value: unknown) => value instanceof Uint8Array;

const text: ArgumentValidator = typed("a string", "string");
const flag: ArgumentValidator = typed("true or false", "boolean");
const number: ArgumentValidator = typed("a number", "number");
const bigint: ArgumentValidator = typed("a bigint", "bigint");
const callback: ArgumentValidator = typed("a function", "function");
const payload: ArgumentValidator = kind(
  "a string or a Uint8Array",
  (value) => typeof value === "string" || isBytes(value),
);
const signal: ArgumentValidator = kind(
  "an AbortSignal",
  (value) => value instanceof AbortSignal,
);
const pattern: ArgumentValidator = kind(
  "a string or a RegExp",
  (value) => typeof value === "string" || value instanceof RegExp,
);

/** Accepts every value. It is for values that are checked elsewhere. */
const anything: ArgumentValidator = (): undefined => undefined;

/** Refuses an option that belongs to another form of the call, and would be ignored here. */
const absent: ArgumentValidator = kind(
  "left out",
  (value) => value === undefined,
);

/** Accepts one of these strings. */
function word(words: readonly string[]): ArgumentValidator {
  return kind(
    `one of ${words.join(", ")}`,
    (value) => words.includes(value as string),
  );
}

function list(item: ArgumentValidator): ArgumentValidator {
  return (value, name) =>
    Array.isArray(value)
      ? first(value.map((each, i) => item(each, `${name}[${i}]`)))
      : kind("an array", () => false)(value, name);
}

/** Accepts an object or a `Map` whose values all pass the `item` validator. */
function record(item: ArgumentValidator): ArgumentValidator {
  return (value, name) => {
    const isMap = value instanceof Map;
    if (!isMap && !isObject(value)) {
      return kind("an object or a Map", () => false)(value, name);
    }
    const entries = isMap ? [...value] : Object.entries(value);
    return first(
      entries.map(([key, each]) =>
        text(key, `A name in ${name}`) ?? item(each, `${name}.${key}`)
      ),
    );
  };
}

/** The options that turn on encryption or authentication. */
const SECURITY_OPTIONS: readonly string[] = [
  "encryptKey",
  "authKey",
  "token",
  "ca",
];

/**
 * Accepts an options object, and searches its unknown fields for misspelled options.
 *
 * @param fields the optional fields
 * @param needed the required fields
 * @param filters the fields without which more members would be affected
 */
function options(
  fields: Readonly<Record<string, ArgumentValidator>>,
  needed: Readonly<Record<string, ArgumentValidator>> = {},
  filters: readonly string[] = [],
): ArgumentValidator {
  const kinds = { ...needed, ...fields };
  const names = Object.keys(kinds).filter((key) => kinds[key] !== absent);
  const known = openOptions(fields, needed);
  return (value, name, warn) => {
    const problem = known(value, name, warn);
    if (problem !== undefined || !isObject(value)) return problem;
    for (const { field, meant } of findMisspelledOptions(value, names)) {
      const advice = `${name}.${field} is unknown. Did you mean "${meant}"?`;
      const given = value[field];
      // A field such as `tokens: 5` cannot have been meant as the token.
      const losesGuard = SECURITY_OPTIONS.includes(meant) && given !== "" &&
        kinds[meant]?.(given, name) === undefined;
      // `here` and `there` are words of their own, not a mistyped `where`.
      const losesFilter = filters.includes(meant) &&
        field[0]?.toLowerCase() === meant[0];
      if (losesGuard || losesFilter) return advice;
      warn?.(advice);
    }
    return undefined;
  };
}

/** Like `options`, but ignores unknown fields without a warning. */
function openOptions(
  fields: Readonly<Record<string, ArgumentValidator>>,
  needed: Readonly<Record<string, ArgumentValidator>> = {},
): ArgumentValidator {
  return (value, name, warn) =>
    isObject(value)
      ? first([
        ...Object.entries(needed).map(([key, field]) =>
          field(value[key], `${name}.${key}`, warn)
        ),
        ...Object.entries(fields).map(([key, field]) =>
          optional(field)(value[key], `${name}.${key}`, warn)
        ),
      ])
      : kind("an object", () => false)(value, name);
}

function optional(inner: ArgumentValidator): ArgumentValidator {
  return (value, name, warn) =>
    value === undefined ? undefined : inner(value, name, warn);
}

/** An object with options, which may be left out as a whole. */
function maybe(
  fields: Readonly<Record<string, ArgumentValidator>>,
): ArgumentValidator {
  return optional(options(fields));
}

/** Accepts a value that passes any of these validators. Otherwise it reports the last error. */
function either(...kinds: readonly ArgumentValidator[]): ArgumentValidator {
  return (value, name, warn) => {
    const problems = kinds.map((each) => each(value, name, warn));
    return problems.includes(undefined) ? undefined : problems.at(-1);
  };
}

function first(problems: readonly (string | undefined)[]): string | undefined {
  return problems.find((problem) => problem !== undefined);
}

function isObject(value: unknown): value is Readonly<Record<string, unknown>> {
  return typeof value === "object" && value !== null && !Array.isArray(value) &&
    !(value instanceof Map) && !isBytes(value);
}

/**
 * All validators. They are exported as one object, because `kit/schema.ts` has the same short
 * names.
 */
export const is = {
  text,
  flag,
  number,
  bigint,
  callback,
  payload,
  signal,
  pattern,
  anything,
  absent,
  word,
  list,
  record,
  options,
  openOptions,
  optional,
  maybe,
  either,
} as const;

/** The options of a query, which a node and a client have in common. */
export const QUERY_OPTIONS = {
  payload,
  nodes: list(text),
  where: record(text),
  tags: record(text),
  acks: flag,
  relayFactor: number,
  timeoutMs: number,
  signal,
};

/** The options of `queryResults`. They lack `acks`, because members always ack such a query. */
export function resultsOptions(
  more: Readonly<Record<string, ArgumentValidator>> = {},
): ArgumentValidator {
  const fields = { ...QUERY_OPTIONS, acks: absent, onAway: callback, ...more };
  return optional(options(fields, {}, ["where", "nodes", "tags"]));
}

const KEY = { key: text };

/** The parameters of the methods that a node and a client have in common. */
export const COMMON_CALLS = {
  queryResults: {
    name: text,
    options: resultsOptions({ onProgress: callback }),
  },
  installKey: KEY,
  useKey: KEY,
  removeKey: KEY,
  changeTags: { changes: options({ set: record(text), delete: list(text) }) },
  userEvent: {
    name: text,
    payload: optional(payload),
    options: maybe({ coalesce: flag }),
  },
};
