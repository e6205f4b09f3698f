/**
 * Reads JSON as Go does.
 *
 * Our own parser, because `JSON.parse` has neither Go's error messages, which users of Serf know,
 * nor the line and column. Objects become maps. Only the first value of a configuration file
 * counts; keyring and tags files must be a single value. Each syntax error also suggests a fix
 * (`json_remedy.ts`).
 *
 * Source: Go, package encoding/json (`scanner.go`, `Decoder.Decode`, `Unmarshal`).
 */

import { utf8Bytes } from "./bytes.ts";
import { jsonRemedy } from "./json_remedy.ts";
import { renderJson, sortedEntries } from "./json_writer.ts";
import { quoteText } from "./quote.ts";
import { TextSyntaxError } from "./text_file.ts";

/** A parsed value. If a key is repeated, the last one counts. */
export type JsonRead =
  | null
  | boolean
  | number
  | string
  | readonly JsonRead[]
  | ReadonlyMap<string, JsonRead>;

/** A position in a text. Line and column count from 1. */
export interface JsonPosition {
  readonly line: number;
  /** In characters. */
  readonly column: number;
}

/** A parsed value, with the positions of its parts and what else the parser noticed. */
export interface JsonDocument {
  readonly value: JsonRead;
  readonly positions: JsonPositions;
  /** The repeated keys for which an earlier value is lost. */
  readonly repeats: readonly JsonRepeat[];
  /** The last character of the value. */
  readonly end: JsonPosition;
  /** The text after the value, without the space around it. */
  readonly rest: string;
}

/** Keys and indexes that lead to a value: `["tags", "role"]`, `["start_join", 0]`. */
export type JsonPath = readonly (string | number)[];

export interface JsonRepeat {
  readonly key: string;
  /** The top-level key under which the repeated key appears, or the key itself. */
  readonly outer: string;
  readonly ignored: JsonPosition;
  /** The last occurrence, whose value is used. */
  readonly last: JsonPosition;
}

/** Maximum number of levels of nested objects and arrays. */
const DEPTH_MAX = 1_000;

/**
 * Reads the first value of a text.
 *
 * @throws {TextSyntaxError} with Go's wording: `EOF` if there is no value
 */
export function readFirstJson(text: string): JsonDocument {
  return new Reader(text).first();
}

/**
 * Reads a text that must be a single value.
 *
 * @throws {TextSyntaxError} with Go's wording, which differ if the value is missing or incomplete
 */
export function readJson(text: string): JsonDocument {
  return new Reader(text).whole();
}

/**
 * Reads a single value into plain objects and arrays. It needs a fraction of the time and memory of
 * `readJson`, because it notes no positions.
 *
 * @throws {TextSyntaxError} as `readJson` does
 */
export function readPlainJson(text: string): unknown {
  try {
    return JSON.parse(text);
  } catch (error) {
    new Reader(text, { keepsItems: false }).whole();
    throw error;
  }
}

/**
 * Refuses a document with a repeated key, because one of its values would be lost.
 *
 * @throws {TextSyntaxError} for the first such key
 */
export function refuseRepeats({ repeats: [repeat] }: JsonDocument): void {
  if (repeat === undefined) return;
  const { key, ignored, last } = repeat;
  throw new TextSyntaxError(
    `the key ${quoteText(key)} appears twice`,
    last.line,
    last.column,
    `it also appears on line ${ignored.line}; remove one of them`,
  );
}

/**
 * Creates the error for an invalid value, with its position.
 *
 * @param path leads to the value. If the value is missing, the error points to its parent
 */
export function jsonErrorAt(
  { positions }: JsonDocument,
  path: JsonPath,
  message: string,
  remedy: string,
): TextSyntaxError {
  const { line, column } = positions.of(path);
  return new TextSyntaxError(message, line, column, remedy);
}

/** Go's error text for a value of the wrong type. */
export function wrongTypeText(value: JsonRead, type: string): string {
  const found = Array.isArray(value) ? "array" : typeof value;
  const name = found === "boolean" ? "bool" : found;
  return `json: cannot unmarshal ${name} into Go value of type ${type}`;
}

/** Formats a value as Go's `%v` does: `[a 1 <nil>]`, `map[a:1 b:x]`. */
export function goValueText(value: JsonRead): string {
  if (value === null) return "<nil>";
  if (typeof value === "number") return goNumberText(value);
  if (typeof value !== "object") return String(value);
  if (!isMap(value)) return `[${value.map(goValueText).join(" ")}]`;
  const entries = sortedEntries(value).map(([key, item]) =>
    `${key}:${goValueText(item)}`
  );
  return `map[${entries.join(" ")}]`;
}

/** Whether a value is an object. TypeScript does not narrow `instanceof Map` here. */
export function isMap(value: JsonRead): value is ReadonlyMap<string, JsonRead> {
  return value instanceof Map;
}

/** `5`, `1.5`, `1e+06`: with an exponent from a million up, and below 0.0001. */
function goNumberText(value: number): string {
  const [mantissa, exponentText] = value.toExponential().split("e");
  const exponent = Number(exponentText);
  if (exponent >= -4 && exponent < 6) return String(value);
  const digits = String(Math.abs(exponent)).padStart(2, "0");
  return `${mantissa}e${exponent < 0 ? "-" : "+"}${digits}`;
}

/** The positions of the keys and items of a document. */
export class JsonPositions {
  readonly #text: string;
  /** Indexes in the text, by object or array. */
  readonly #starts = new Map<JsonRead, Starts>();
  #root: JsonRead = null;
  #lineStarts: number[] | undefined;

  constructor(text: string) {
    this.#text = text;
  }

  /** Called by the reader for each object and array, the outermost last. */
  note(value: JsonRead, starts: Starts): void {
    this.#starts.set(value, starts);
    this.#root = value;
  }

  /**
   * The position of a value or, if it is missing, of the innermost value on its path that exists.
   */
  of(path: JsonPath): JsonPosition {
    let value: JsonRead | undefined = this.#root;
    let start = 0;
    for (const key of path) {
      const next: number | undefined = this.#starts.get(value)?.get(key);
      if (next === undefined) break;
      start = next;
      value = isMap(value)
        ? value.get(key as string) as JsonRead
        : (value as readonly JsonRead[])[key as number] as JsonRead;
    }
    return this.at(start);
  }

  /** Converts an index in the text to a line and a column. */
  at(index: number): JsonPosition {
    const starts = this.#lineStarts ??= lineStartsOf(this.#text);
    let line = 0;
    for (let step = 2 ** 20; step >= 1; step /= 2) {
      if ((starts[line + step] ?? Infinity) <= index) line += step;
    }
    return { line: line + 1, column: index - (starts[line] as number) + 1 };
  }
}

/** Where the items of an object or array begin in the text, by key or index. */
type Starts = ReadonlyMap<string | number, number>;

function lineStartsOf(text: string): number[] {
  const starts = [0];
  for (let at = text.indexOf("\n"); at >= 0; at = text.indexOf("\n", at + 1)) {
    starts.push(at + 1);
  }
  return starts;
}

/** Characters that may follow a backslash, besides `u`. */
const SHORT_ESCAPES = 'bfnrt\\/"';
const LITERALS: ReadonlyMap<string, readonly [string, JsonRead]> = new Map([
  ["t", ["true", true]],
  ["f", ["false", false]],
  ["n", ["null", null]],
]);

class Reader {
  readonly #text: string;
  readonly #keepsItems: boolean;
  readonly #positions: JsonPositions;
  readonly #repeats: JsonRepeat[] = [];
  /** The indexes of the brackets and the quotation mark that are still open. */
  readonly #opened: number[] = [];
  #lastText = "";
  #outer = "";
  #at = 0;
  #endText = "unexpected EOF";

  /** @param options.keepsItems without it, the reader only checks the syntax */
  constructor(text: string, { keepsItems = true } = {}) {
    this.#text = text;
    this.#keepsItems = keepsItems;
    this.#positions = new JsonPositions(text);
  }

  first(): JsonDocument {
    this.#skipSpace();
    if (this.#char === "") this.#throwError("EOF", this.#remedy(""));
    return this.#document();
  }

  whole(): JsonDocument {
    this.#endText = "unexpected end of JSON input";
    const document = this.#document();
    this.#skipSpace();
    if (this.#char !== "") this.#fail("after top-level value");
    return document;
  }

  #document(): JsonDocument {
    const value = this.#value();
    return {
      value,
      positions: this.#positions,
      repeats: this.#repeats,
      end: this.#positions.at(this.#at - 1),
      rest: this.#text.slice(this.#at).trim(),
    };
  }

  #value(): JsonRead {
    this.#skipSpace();
    const char = this.#char;
    if (char === "{") return this.#object();
    if (char === "[") return this.#array();
    if (char === '"') return this.#string();
    if (char === "-" || isDigit(char)) return this.#number();
    return this.#literal();
  }

  /** Reads all items between two brackets, the first of which is next. */
  #nested(close: string, context: string, readItem: () => void): void {
    this.#opened.push(this.#at);
    if (this.#opened.length > DEPTH_MAX) {
      this.#throwError("exceeded max depth", "too many brackets are open");
    }
    this.#at++;
    this.#skipSpace();
    for (let isFirst = true; !this.#take(close); isFirst = false) {
      if (!isFirst) {
        if (!this.#take(",")) this.#fail(context);
        this.#skipSpace();
      }
      readItem();
      this.#skipSpace();
    }
    this.#opened.pop();
  }

  #object(): ReadonlyMap<string, JsonRead> {
    const entries = new Map<string, JsonRead>();
    const starts = new Map<string, number>();
    this.#nested("}", "after object key:value pair", () => {
      const start = this.#at;
      if (this.#char !== '"') {
        this.#fail("looking for beginning of object key string");
      }
      const key = this.#string();
      this.#skipSpace();
      if (!this.#take(":")) this.#fail("after object key");
      if (this.#opened.length === 1) this.#outer = key;
      const value = this.#value();
      if (!this.#keepsItems) return;
      const ignored = starts.get(key);
      if (ignored !== undefined && isLost(entries.get(key), value)) {
        this.#repeats.push({
          key,
          outer: this.#outer,
          ignored: this.#positions.at(ignored),
          last: this.#positions.at(start),
        });
      }
      starts.set(key, start);
      entries.set(key, value);
    });
    if (this.#keepsItems) this.#positions.note(entries, starts);
    return entries;
  }

  #array(): JsonRead[] {
    const items: JsonRead[] = [];
    const starts = new Map<number, number>();
    this.#nested("]", "after array element", () => {
      const start = this.#at;
      const item = this.#value();
      if (!this.#keepsItems) return;
      starts.set(items.length, start);
      items.push(item);
    });
    if (this.#keepsItems) this.#positions.note(items, starts);
    return items;
  }

  #string(): string {
    const start = this.#at++;
    this.#opened.push(start);
    while (!this.#take('"')) {
      if (this.#take("\\")) this.#escape();
      else if (this.#char < " ") this.#fail("in string literal");
      else this.#at++;
    }
    this.#opened.pop();
    const raw = this.#text.slice(start, this.#at);
    this.#lastText = raw;
    return (JSON.parse(raw) as string).toWellFormed();
  }

  #escape(): void {
    if (this.#take("u")) {
      for (let digit = 0; digit < 4; digit++) {
        if (!/[0-9a-fA-F]/.test(this.#char)) {
          this.#fail("in \\u hexadecimal character escape");
        }
        this.#at++;
      }
    } else if (this.#char !== "" && SHORT_ESCAPES.includes(this.#char)) {
      this.#at++;
    } else {
      this.#fail("in string escape code");
    }
  }

  #number(): number {
    const start = this.#at;
    this.#take("-");
    if (!this.#take("0")) this.#digits("in numeric literal");
    if (this.#take(".")) {
      this.#digits("after decimal point in numeric literal");
    }
    if (this.#take("e") || this.#take("E")) {
      if (!this.#take("+")) this.#take("-");
      this.#digits("in exponent of numeric literal");
    }
    const raw = this.#text.slice(start, this.#at);
    const value = Number(raw);
    if (!Number.isFinite(value)) {
      this.#throwError(
        `json: cannot unmarshal number ${raw} into Go value of type float64`,
        "the number is too large",
      );
    }
    return value;
  }

  #digits(context: string): void {
    if (!isDigit(this.#char)) this.#fail(context);
    while (isDigit(this.#char)) this.#at++;
  }

  #literal(): JsonRead {
    const found = LITERALS.get(this.#char);
    if (found === undefined) {
      return this.#fail("looking for beginning of value");
    }
    const [word, value] = found;
    this.#at++;
    for (const char of word.slice(1)) {
      if (!this.#take(char)) {
        this.#fail(`in literal ${word} (expecting '${char}')`);
      }
    }
    return value;
  }

  /** The next character; empty at the end. */
  get #char(): string {
    return this.#text.charAt(this.#at);
  }

  #take(char: string): boolean {
    if (this.#char !== char) return false;
    this.#at++;
    return true;
  }

  #skipSpace(): void {
    while (this.#char !== "" && " \t\r\n".includes(this.#char)) this.#at++;
  }

  #fail(context: string): never {
    if (this.#char === "") this.#throwError(this.#endText, this.#remedy(""));
    this.#throwError(
      `invalid character ${quoteByte(this.#char)} ${context}`,
      this.#remedy(context),
    );
  }

  #remedy(context: string): string {
    return jsonRemedy({
      text: this.#text,
      at: this.#at,
      context,
      opened: this.#opened,
      lastText: this.#lastText,
    });
  }

  #throwError(message: string, remedy: string): never {
    const { line, column } = this.#positions.at(this.#at);
    throw new TextSyntaxError(message, line, column, remedy);
  }
}

/**
 * Whether a repeated key loses information: its first value is neither empty nor equal to the last.
 */
function isLost(first: JsonRead = null, last: JsonRead): boolean {
  const text = renderJson(first);
  return !NOTHING.includes(text) && text !== renderJson(last);
}

const NOTHING: readonly string[] = ["null", '""', "[]", "{}"];

function isDigit(char: string): boolean {
  return char >= "0" && char <= "9";
}

/** Go reads bytes, so it quotes only the first byte of a character outside ASCII. */
function quoteByte(char: string): string {
  if (char === "'") return "'\\''";
  if (char === '"') return `'"'`;
  const byte = utf8Bytes(char)[0] as number;
  return `'${quoteText(String.fromCharCode(byte)).slice(1, -1)}'`;
}
