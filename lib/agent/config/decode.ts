/**
 * Decodes a configuration file into a layer of settings.
 *
 * A file is one JSON object. Keys are case-insensitive, types are strict, and
 * `null` counts as absent. An error message begins like HashiCorp's, with a
 * sorted list of all problems in the file. Below it, in the same order, we add
 * the line number and a hint for each:
 *
 *     2 error(s) decoding:
 *
 *     * '' has invalid keys: nodename
 *     * 'protocol' expected type 'int', got unconvertible type 'string', value: '5'
 *         line 2: did you mean "node_name" instead of "nodename"?
 *         line 3: "protocol" takes a whole number from 2 to 5
 *
 * Whether the values make sense together is checked in `config/settings.ts`.
 *
 * Source: serf `config.go` (DecodeConfig), and the messages of mapstructure
 * 1.x.
 */

import { unreachable } from "../../kit/assert.ts";
import { parseDuration } from "../../kit/duration.ts";
import {
  goValueText,
  isMap,
  type JsonDocument,
  type JsonPosition,
  type JsonRead,
  readFirstJson,
} from "../../kit/json_reader.ts";
import { compareText } from "../../kit/json_writer.ts";
import { nearest } from "../../kit/nearest.ts";
import { savedText, TextMistake } from "../../kit/saved_text.ts";
import { isKnown, settingsIn } from "./ignored.ts";
import { guardsIn } from "./lost_guards.ts";
import { settingMeantBy } from "./unknown_keys.ts";
import {
  FILE_SETTINGS,
  type FileSetting,
  isSecretOrFile,
  OUTER_KEYS,
  type SettingName,
  type SettingsLayer,
  type UnreadSettings,
} from "./table.ts";

export interface DecodedConfig {
  readonly layer: SettingsLayer;
  /**
   * One message that lists all errors in the file. It is absent if the file is
   * valid.
   */
  readonly problem?: string;
  /**
   * Whether the file could not be read completely, so that `layer` may lack
   * settings.
   */
  readonly isUnreadable: boolean;
}

const HINT_INDENT = "    ";
/**
 * The maximum number of unknown or repeated keys that are reported. An
 * unrelated file may have thousands.
 */
const KEYS_SHOWN = 40;
const OBJECT_HINT = "the file must be an object: { ... }";
const KEYRING_HINT = "this is a keyring; keep it outside of a -config-dir, " +
  'and name it in "keyring_file"';

/**
 * Decodes the contents of a file. Invalid contents are reported in the result
 * and never throw.
 *
 * @param path the path of the file, for messages
 */
export function decodeConfig(bytes: Uint8Array, path: string): DecodedConfig {
  let document: JsonDocument;
  try {
    document = readFirstJson(savedText(bytes));
  } catch (error) {
    if (!(error instanceof TextMistake)) throw error;
    return { layer: {}, problem: error.textIn(path), isUnreadable: true };
  }
  const { value } = document;
  if (value === null || isMap(value)) {
    return new Decoder(document, path).decode(value ?? new Map());
  }
  const isKeyring = Array.isArray(value) && value.length > 0 &&
    value.every((key) => typeof key === "string");
  const hint = isKeyring ? KEYRING_HINT : OBJECT_HINT;
  const problem = `'' expected a map, got '${mapstructureKind(value)}'\n` +
    HINT_INDENT + hint;
  return { layer: {}, problem, isUnreadable: true };
}

/** An error in one key, or in all unknown keys. */
interface Problem {
  /** The error in the wording of HashiCorp's agent. */
  readonly text: string;
  readonly hints: readonly string[];
}

/**
 * Decodes one file and collects its problems. A method that reads a value
 * records a problem and returns `undefined` if the value is invalid.
 */
class Decoder {
  readonly #document: JsonDocument;
  readonly #path: string;
  readonly #layer: Record<string, unknown> = {};
  readonly #lines = new Map<SettingName, number>();
  readonly #itemLines = new Map<unknown, number>();
  readonly #warnings = new Set<string>();
  readonly #unread: UnreadSettings[] = [];
  readonly #problems: Problem[] = [];
  /** Invalid durations by key. */
  readonly #badDurations = new Map<string, Problem>();
  /** The path of the key that is being decoded, as the file spells it. */
  #writtenKey = "";
  /** The hint that says what the current key takes. */
  #rule = "";

  constructor(document: JsonDocument, path: string) {
    this.#document = document;
    this.#path = path;
  }

  decode(object: ReadonlyMap<string, JsonRead>): DecodedConfig {
    const isCut = this.#reportTrailingText();
    this.#reportRepeats();
    const root = this.#flatten(object);
    const unused = new Set(root.keys());
    for (const [key, setting] of FILE_SETTINGS) {
      const writtenKey = findKey(root, key);
      if (writtenKey === undefined) continue;
      unused.delete(writtenKey);
      const value = root.get(writtenKey) as JsonRead;
      if (value === null) continue;
      this.#enter(writtenKey, `"${key}" takes ${setting.takes}`);
      this.#lines.set(setting.name, this.#positionOf(writtenKey).line);
      this.#layer[setting.name] = this.#read(setting, value);
    }
    this.#reportUnknown(
      "",
      [...unused].filter((writtenKey) =>
        writtenKey.toLowerCase() !== IGNORED_KEY
      ),
      (name) => this.#hintOfUnknown(name),
    );
    const layer = {
      ...this.#layer,
      lines: this.#lines,
      ...(this.#itemLines.size > 0 && { itemLines: this.#itemLines }),
      ...(this.#warnings.size > 0 && { warnings: [...this.#warnings] }),
      ...(this.#unread.length > 0 && { unread: this.#unread }),
    };
    return { layer, isUnreadable: isCut, ...this.#summary() };
  }

  /**
   * Reports text after the end of the JSON object.
   *
   * @returns whether that text makes the file invalid, regardless of other
   *   files
   */
  #reportTrailingText(): boolean {
    const { rest, end } = this.#document;
    if (rest === "") return false;
    const written = settingsIn(rest);
    const names = [...written.keys()].map((key) => `"${key}"`).join(", ");
    // A brace before the first key means that a second object follows.
    const remedy = /^[^"]*\{/.test(rest)
      ? "put the two objects into one, or into two files"
      : /^[,"}]/.test(rest)
      ? "it is one too many"
      : "write all settings before it, in JSON";
    const text = `${names} after the end of the settings would be ignored`;
    const hint =
      `line ${end.line}: they end with the } in column ${end.column}; ${remedy}`;
    if (
      [...written].some(([key, value]) =>
        isJobList(key) && value.startsWith("[")
      )
    ) {
      this.#addProblem(text, hint);
      return true;
    }
    this.#unread.push({
      guards: guardsIn(written),
      refusal: this.#refusalOf(text, hint),
      warning:
        `${this.#path}, line ${end.line}: the settings end in column ${end.column}, ` +
        `and the text after them is ignored${names && `: ${names}`}`,
    });
    return false;
  }

  /**
   * Reports duplicate keys. A duplicate list of handlers, plug-ins or checks is
   * always an error.
   */
  #reportRepeats(): void {
    const repeats = this.#document.repeats.filter(({ outer }) =>
      isKnown(outer)
    );
    for (const [i, { outer, key, ignored, last }] of repeats.entries()) {
      const text = `"${key}" stands twice`;
      const first = `the first one, in line ${ignored.line}`;
      const hint =
        `line ${last.line}: ${first}, would be ignored; put both into one, or remove one`;
      const guards = key === outer ? guardsIn(new Map([[key, "set"]])) : [];
      if (key === outer && isJobList(key)) this.#addProblem(text, hint);
      else if (i < KEYS_SHOWN || guards.length > 0) {
        this.#unread.push({
          guards,
          refusal: this.#refusalOf(text, hint),
          warning:
            `${this.#path}, line ${last.line}: ${text}; ${first}, is ignored`,
        });
      }
    }
  }

  /**
   * Builds the complete error message for a file that has only this problem.
   */
  #refusalOf(text: string, hint: string): string {
    return `Error decoding '${this.#path}': 1 error(s) decoding:\n\n` +
      `* ${text}\n${HINT_INDENT}${hint}`;
  }

  /** Moves the keys of nested objects to the top level, as `OUTER.INNER`. */
  #flatten(
    object: ReadonlyMap<string, JsonRead>,
  ): ReadonlyMap<string, JsonRead> {
    const root = new Map(object);
    for (const [outer, example] of Object.entries(OUTER_KEYS)) {
      const writtenKey = findKey(object, outer);
      if (writtenKey === undefined) continue;
      root.delete(writtenKey);
      this.#enter(writtenKey, `"${outer}" takes an object, such as ${example}`);
      const inner = this.#map(writtenKey, object.get(writtenKey) ?? new Map());
      const unknown: string[] = [];
      for (const [name, value] of inner ?? []) {
        const key = `${writtenKey}.${name}`;
        /** A key such as `http.max_streams` beside the object `http`. */
        const twin = findKey(root, key.toLowerCase());
        if (!FILE_SETTINGS.has(key.toLowerCase())) unknown.push(name);
        else if (twin === undefined) root.set(key, value);
        else {
          const { line } = this.#document.positions.of([twin]);
          this.#warnings.add(
            `${this.#path}, line ${line}: "${twin}" stands twice; the one in "${writtenKey}" is ignored`,
          );
        }
      }
      const known = [...FILE_SETTINGS.keys()]
        .filter((key) => key.startsWith(`${outer}.`))
        .map((key) => key.slice(outer.length + 1));
      this.#reportUnknown(
        writtenKey,
        unknown,
        (name) =>
          this.#suggestion(name, nearest(name, known), `${writtenKey}.${name}`),
      );
    }
    return root;
  }

  /** Sets the current key and its hint, for the messages that follow. */
  #enter(writtenKey: string, rule: string): void {
    this.#writtenKey = writtenKey;
    this.#rule = rule;
  }

  // --- Values ---------------------------------------------------------------

  #read(setting: FileSetting, value: JsonRead): unknown {
    const { key, min } = setting;
    const readText = (name: string, item: JsonRead) => {
      const text = this.#typed<string>("string", name, item);
      if (text !== undefined && SPLIT_PATH.test(text)) {
        this.#warn(
          name,
          "a backslash is written twice, as in C:\\\\temp; " +
            "after one alone, a letter becomes a tab or a line break",
        );
      }
      return text;
    };
    switch (setting.kind) {
      case "text": {
        const text = readText(key, value);
        if (text === "" && isSecretOrFile(setting)) {
          this.#warn(
            key,
            `"${key}" is empty and does nothing, perhaps a variable that is not set`,
          );
        }
        return text;
      }
      case "boolean":
        return this.#typed<boolean>("bool", key, value);
      case "integer": {
        const number = this.#typed<number>("int", key, value);
        if (number === undefined) return undefined;
        const whole = Math.trunc(number);
        if (whole !== number) {
          this.#warn(key, `"${key}" is ${number} and counts as ${whole}`);
        }
        return this.#ranged(key, whole, value, min);
      }
      case "duration": {
        const ms = this.#duration(key, readText(key, value) ?? "");
        if (ms === undefined) return undefined;
        return this.#ranged(key, ms, value, min);
      }
      case "map": {
        const texts = [...this.#map(key, value) ?? []].flatMap(
          ([name, item]) => {
            const text = readText(`${key}[${name}]`, item ?? "");
            return text === undefined ? [] : [[name, text] as const];
          },
        );
        return new Map(texts);
      }
      case "list":
        return this.#list(key, value, readText);
      case "handlers":
        return this.#list(
          key,
          value,
          (name, item) =>
            isMap(item)
              ? this.#handler(setting, name, item)
              : readText(name, item),
        );
      case "objects":
        return this.#list(key, value, (name, item) => this.#map(name, item));
      default:
        return unreachable(setting);
    }
  }

  #typed<Value extends string | number | boolean>(
    type: "string" | "bool" | "int",
    name: string,
    value: JsonRead,
  ): Value | undefined {
    const found = goTypeName(value);
    if (found === (type === "int" ? "float64" : type)) return value as Value;
    const isSecret = FILE_SETTINGS.get(name)?.isSecret;
    const shown = isSecret ? "(set)" : goValueText(value);
    return this.#refuse(
      `'${name}' expected type '${type}', got unconvertible type ` +
        `'${found}', value: '${shown}'`,
      name,
    );
  }

  /**
   * Returns `number` if it is in range.
   *
   * @param value the value as written in the file, for the message
   */
  #ranged(
    key: string,
    number: number,
    value: JsonRead,
    min = -Infinity,
  ): number | undefined {
    // Integers beyond 2^53 are not exact.
    if (Math.abs(number) <= Number.MAX_SAFE_INTEGER && number >= min) {
      return number;
    }
    return this.#refuse(
      `'${key}' is out of range, value: '${goValueText(value)}'`,
    );
  }

  /**
   * Parses a duration into milliseconds. Returns `undefined` for an invalid or
   * empty text.
   */
  #duration(key: string, text: string): number | undefined {
    try {
      return text === "" ? undefined : parseDuration(text);
    } catch (error) {
      const { message } = error as Error;
      this.#badDurations.set(key, { text: message, hints: [this.#hint()] });
      return undefined;
    }
  }

  #list<T>(
    key: string,
    value: JsonRead,
    readItem: (name: string, item: JsonRead) => T | undefined,
  ): T[] | undefined {
    if (!Array.isArray(value)) {
      return this.#refuse(
        `'${key}': source data must be an array or slice, ` +
          `got ${mapstructureKind(value)}`,
      );
    }
    const path = this.#writtenPath;
    const { positions } = this.#document;
    return value.flatMap((item, i) => {
      const read = item === null ? undefined : readItem(`${key}[${i}]`, item);
      if (read === undefined) return [];
      this.#itemLines.set(read, positions.of([...path, i]).line);
      return [read];
    });
  }

  #map(
    name: string,
    value: JsonRead,
  ): ReadonlyMap<string, JsonRead> | undefined {
    return isMap(value) ? value : this.#refuse(
      `'${name}' expected a map, got '${mapstructureKind(value)}'`,
    );
  }

  /** Checks names and types of fields; the part checks their values. */
  #handler(
    { fields: types = new Map() }: FileSetting,
    name: string,
    fields: ReadonlyMap<string, JsonRead>,
  ): object | undefined {
    const read: Record<string, unknown> = {};
    const unknown: string[] = [];
    for (const [field, value] of fields) {
      const type = types.get(field);
      if (type === undefined) unknown.push(field);
      else if (value !== null) {
        const typed = this.#typed(type, `${name}.${field}`, value);
        if (typed === undefined) continue;
        read[field] = typed;
        if (typeof typed === "number" && !Number.isInteger(typed)) {
          this.#refuse(`'${name}.${field}' is no whole number`, name);
        }
      }
    }
    this.#reportUnknown(
      name,
      unknown,
      (field) =>
        this.#suggestion(
          field,
          nearest(field, [...types.keys()]),
          `${name}.${field}`,
        ),
    );
    if (!fields.get("script")) {
      return this.#refuse(`'${name}' needs a 'script'`, name);
    }
    return read.script === undefined ? undefined : read;
  }

  // --- Problems -------------------------------------------------------------

  #addProblem(text: string, ...hints: readonly string[]): void {
    this.#problems.push({ text, hints });
  }

  /**
   * Records an error, with a hint on what the current key takes.
   *
   * @param name the path of the invalid value, such as `tags[role]`
   */
  #refuse(text: string, name = this.#writtenKey): undefined {
    this.#addProblem(text, this.#hint(this.#rule, name));
  }

  #warn(name: string, text: string): void {
    this.#warnings.add(`${this.#path}, ${this.#hint(text, name)}`);
  }

  /** Prefixes a hint with the line number of the value `name`. */
  #hint(text = this.#rule, name = this.#writtenKey): string {
    return `line ${this.#positionOf(name).line}: ${text}`;
  }

  /**
   * Returns the position in the file of a value within the current key, such as
   * `tags[role]` or `x[0].script`.
   */
  #positionOf(name: string): JsonPosition {
    const inner = name.slice(this.#writtenKey.length)
      .matchAll(/\[(\d+)\]|\[(.*)\]|\.(\w+)/g)
      .map(([, index, key, field]) =>
        index === undefined ? key ?? field ?? "" : Number(index)
      );
    return this.#document.positions.of([...this.#writtenPath, ...inner]);
  }

  /**
   * The path of the current key. A flattened key `OUTER.INNER` has two
   * elements.
   */
  get #writtenPath(): readonly string[] {
    const { value } = this.#document;
    const isOuter = isMap(value) && value.has(this.#writtenKey);
    return isOuter ? [this.#writtenKey] : this.#writtenKey.split(".");
  }

  /**
   * Records one error for all unknown keys of an object.
   *
   * @param name the path of the object; empty for the top level
   */
  #reportUnknown(
    name: string,
    keys: string[],
    hintsOf: (key: string) => string[],
  ): void {
    if (keys.length === 0) return;
    const shown = keys.sort().slice(0, KEYS_SHOWN);
    const more = keys.length - shown.length;
    const text = `'${name}' has invalid keys: ${shown.join(", ")}` +
      (more > 0 ? ` and ${more} more` : "");
    this.#addProblem(text, ...shown.flatMap(hintsOf));
  }

  #hintOfUnknown(name: string): string[] {
    this.#writtenKey = name;
    const { flag, key: known } = settingMeantBy(name);
    if (flag !== undefined) {
      return [this.#hint(`"${name}" is only a flag: -${flag}`)];
    }
    return known === undefined
      ? [this.#hint(`there is no setting "${name}"`)]
      : this.#suggestion(name, known);
  }

  /** Suggests the key that was probably meant, if there is one. */
  #suggestion(
    name: string,
    meant: string | undefined,
    where = this.#writtenKey,
  ): string[] {
    if (meant === undefined) return [];
    return [
      this.#hint(
        // The keys of a handler are case-sensitive, so there a different case
        // is a misspelling.
        meant === name.toLowerCase() && where === this.#writtenKey
          ? `"${name}" and "${meant}" are the same key`
          : `did you mean "${meant}" instead of "${name}"?`,
        where,
      ),
    ];
  }

  /**
   * Combines all problems into one message. As in HashiCorp's agent, an invalid
   * duration is the headline only if there is no other error.
   */
  #summary(): { problem?: string } {
    const order = new Set([...DURATION_ORDER, ...this.#badDurations.keys()]);
    const badDurations = [...order].flatMap((key) =>
      this.#badDurations.get(key) ?? []
    );
    const count = this.#problems.length;
    const problems = this.#problems.sort((a, b) => compareText(a.text, b.text));
    const lines = problems.map(({ text }) => `* ${text}`);
    const text = count > 0
      ? `${count} error(s) decoding:\n\n${lines.join("\n")}`
      : badDurations[0]?.text;
    if (text === undefined) return {};
    const hints = [...problems, ...badDurations].flatMap(({ hints }) => hints)
      .map((hint) => `\n${HINT_INDENT}${hint}`);
    return { problem: text + [...new Set(hints)].join("") };
  }
}

/**
 * Matches a Windows path in which JSON has read a single backslash as an
 * escape, as in `C:\temp`.
 */
const SPLIT_PATH = /(^|\W)[a-z]:[\b\f\n\r\t](?=\w)/i;

/** HashiCorp's agent also accepts and ignores this key. */
const IGNORED_KEY = "msgpackusenewtimeformat";

/** The order in which HashiCorp's agent checks durations. */
const DURATION_ORDER: readonly string[] = [
  "reconnect_interval",
  "reconnect_timeout",
  "tombstone_timeout",
  "retry_interval",
  "broadcast_timeout",
];

/**
 * Whether the key lists handlers, plug-ins or checks. Such lists are appended,
 * so another file cannot make up for entries that are ignored.
 */
function isJobList(writtenKey: string): boolean {
  const kind = FILE_SETTINGS.get(writtenKey.toLowerCase())?.kind;
  return kind === "handlers" || kind === "objects";
}

/**
 * Finds a key as the file spells it. An exact match wins over a match in
 * another case.
 */
function findKey(
  root: ReadonlyMap<string, JsonRead>,
  key: string,
): string | undefined {
  if (root.has(key)) return key;
  for (const writtenKey of root.keys()) {
    if (writtenKey.toLowerCase() === key) return writtenKey;
  }
  return undefined;
}

/** The kind of a value in Go's reflection. */
function mapstructureKind(value: JsonRead): string {
  return goTypeName(value, "slice", "map");
}

function goTypeName(
  value: JsonRead,
  list = "[]interface {}",
  map = "map[string]interface {}",
): string {
  if (typeof value === "string") return "string";
  if (typeof value === "number") return "float64";
  if (typeof value === "boolean") return "bool";
  return Array.isArray(value) ? list : map;
}
