/**
 * Decodes a configuration file into a layer of settings.
 *
 * A file is one JSON object. Keys are case-insensitive, types are strict, and
 * `null` counts as absent. `decode_report.ts` formats the errors.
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
  type JsonRead,
  readFirstJson,
} from "../../kit/json_reader.ts";
import { nearest } from "../../kit/nearest.ts";
import { decodeTextFile, TextSyntaxError } from "../../kit/text_file.ts";
import { withoutSecretsIn } from "../../kit/secret_text.ts";
import { DecodeReport, HINT_INDENT } from "./decode_report.ts";
import {
  FILE_SETTINGS,
  type FileSetting,
  isSecretOrFile,
  OUTER_KEYS,
  type SettingName,
  type SettingsLayer,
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
    document = readFirstJson(decodeTextFile(bytes));
  } catch (error) {
    if (!(error instanceof TextSyntaxError)) throw error;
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
  readonly #report: DecodeReport;

  constructor(document: JsonDocument, path: string) {
    this.#document = document;
    this.#path = path;
    this.#report = new DecodeReport(document, path);
  }

  decode(object: ReadonlyMap<string, JsonRead>): DecodedConfig {
    const isCut = this.#report.reportTrailingText();
    this.#report.reportRepeats();
    const root = this.#flatten(object);
    const unused = new Set(root.keys());
    for (const [key, setting] of FILE_SETTINGS) {
      const writtenKey = findKey(root, key);
      if (writtenKey === undefined) continue;
      unused.delete(writtenKey);
      const value = root.get(writtenKey) as JsonRead;
      if (value === null) continue;
      this.#report.enter(writtenKey, `"${key}" takes ${setting.takes}`);
      this.#lines.set(setting.name, this.#report.positionOf(writtenKey).line);
      this.#layer[setting.name] = this.#read(setting, value);
    }
    this.#report.reportUnknown(
      "",
      [...unused].filter((writtenKey) =>
        writtenKey.toLowerCase() !== IGNORED_KEY
      ),
      (name) => this.#report.hintOfUnknown(name),
    );
    const layer: Record<string, unknown> = {
      ...this.#layer,
      lines: this.#lines,
    };
    const { warnings, unread } = this.#report;
    if (this.#itemLines.size > 0) layer.itemLines = this.#itemLines;
    if (warnings.size > 0) layer.warnings = [...warnings];
    if (unread.length > 0) layer.unread = unread;
    return { layer, isUnreadable: isCut, ...this.#report.summary() };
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
      this.#report.enter(
        writtenKey,
        `"${outer}" takes an object, such as ${example}`,
      );
      const inner = this.#map(writtenKey, object.get(writtenKey) ?? new Map());
      const unknown: string[] = [];
      for (const [name, value] of inner ?? []) {
        const key = `${writtenKey}.${name}`;
        /** A key such as `http.max_streams` alongside the `http` object. */
        const twin = findKey(root, key.toLowerCase());
        if (!FILE_SETTINGS.has(key.toLowerCase())) unknown.push(name);
        else if (twin === undefined) root.set(key, value);
        else {
          const { line } = this.#document.positions.of([twin]);
          this.#report.warnings.add(
            `${this.#path}, line ${line}: "${twin}" appears twice; the one in "${writtenKey}" is ignored`,
          );
        }
      }
      const known = [...FILE_SETTINGS.keys()]
        .filter((key) => key.startsWith(`${outer}.`))
        .map((key) => key.slice(outer.length + 1));
      this.#report.reportUnknown(
        writtenKey,
        unknown,
        (name) =>
          this.#report.suggestion(
            name,
            nearest(name, known),
            `${writtenKey}.${name}`,
          ),
      );
    }
    return root;
  }

  // --- Values ---------------------------------------------------------------

  #read(setting: FileSetting, value: JsonRead): unknown {
    const { key, min } = setting;
    const readText = (name: string, item: JsonRead) => {
      const text = this.#typed<string>("string", name, item);
      if (text !== undefined && SPLIT_PATH.test(text)) {
        this.#report.warn(
          name,
          "a backslash is written twice, as in C:\\\\temp; " +
            "a single backslash followed by a letter becomes a tab or a line break",
        );
      }
      return text;
    };
    switch (setting.kind) {
      case "text": {
        const text = readText(key, value);
        if (text === "" && isSecretOrFile(setting)) {
          this.#report.warn(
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
          this.#report.warn(
            key,
            `"${key}" is ${number} and counts as ${whole}`,
          );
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
              ? this.#fields(setting, name, item)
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
    return this.#report.refuse(
      `'${name}' expected type '${type}', got unconvertible type ` +
        `'${found}', value: '${shownValue(name, value)}'`,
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
    return this.#report.refuse(
      `'${key}' is out of range, value: '${goValueText(value)}'`,
    );
  }

  /**
   * Parses a duration into milliseconds. Returns `undefined` for an invalid or
   * empty string.
   */
  #duration(key: string, text: string): number | undefined {
    try {
      return text === "" ? undefined : parseDuration(text);
    } catch (error) {
      this.#report.refuseDuration(key, (error as Error).message);
      return undefined;
    }
  }

  #list<T>(
    key: string,
    value: JsonRead,
    readItem: (name: string, item: JsonRead) => T | undefined,
  ): T[] | undefined {
    if (!Array.isArray(value)) {
      return this.#report.refuse(
        `'${key}': source data must be an array or slice, ` +
          `got ${mapstructureKind(value)}`,
      );
    }
    const path = this.#report.writtenPath;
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
    return isMap(value) ? value : this.#report.refuse(
      `'${name}' expected a map, got '${mapstructureKind(value)}'`,
    );
  }

  /** Checks the names and types of an item's fields; the part checks their values. */
  #fields(
    { fields: types = new Map(), requiredField }: FileSetting,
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
          this.#report.refuse(`'${name}.${field}' is not a whole number`, name);
        }
      }
    }
    this.#report.reportUnknown(
      name,
      unknown,
      (field) =>
        this.#report.suggestion(
          field,
          nearest(field, [...types.keys()]),
          `${name}.${field}`,
        ),
    );
    if (requiredField === undefined) return read;
    if (!fields.get(requiredField)) {
      return this.#report.refuse(`'${name}' needs a '${requiredField}'`, name);
    }
    return read[requiredField] === undefined ? undefined : read;
  }
}

/**
 * Matches a Windows path in which JSON has read a single backslash as an
 * escape, as in `C:\temp`.
 */
const SPLIT_PATH = /(^|\W)[a-z]:[\b\f\n\r\t](?=\w)/i;

/** HashiCorp's agent also accepts and ignores this key. */
const IGNORED_KEY = "msgpackusenewtimeformat";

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

/**
 * Formats a value of the wrong type for an error, without secrets. A misplaced
 * brace can move a key or a token into the value of another setting.
 */
function shownValue(name: string, value: JsonRead): string {
  const text = goValueText(withoutSecretsIn(value) as JsonRead);
  const hasSecret = [...FILE_SETTINGS].some(([key, { isSecret }]) =>
    isSecret && (key === name || text.toLowerCase().includes(`${key}:`))
  );
  return hasSecret ? "(set)" : text;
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
