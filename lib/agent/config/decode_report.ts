/**
 * Collects and formats the errors that `decode.ts` finds in a configuration file.
 *
 * An error message begins like HashiCorp's, with a sorted list of all problems in the file. Below
 * it, in the same order, we add the line number and a hint for each:
 *
 *     2 error(s) decoding:
 *
 *     * '' has invalid keys: nodename
 *     * 'protocol' expected type 'int', got unconvertible type 'string', value: '5'
 *         line 2: did you mean "node_name" instead of "nodename"?
 *         line 3: "protocol" takes a whole number from 2 to 5
 *
 * Source: the messages of mapstructure 1.x.
 */

import {
  isMap,
  type JsonDocument,
  type JsonPosition,
} from "../../kit/json_reader.ts";
import { compareText } from "../../kit/json_writer.ts";
import { isKnown, settingsIn } from "./ignored.ts";
import { guardsIn } from "./lost_guards.ts";
import { FILE_SETTINGS, isJobList, type UnreadSettings } from "./table.ts";
import { settingMeantBy } from "./unknown_keys.ts";
import {
  decodingErrorText,
  invalidKeysText,
  problemListText,
  suggestionText,
} from "../../kit/wording.ts";

export const HINT_INDENT = "    ";
/**
 * The maximum number of unknown or repeated keys that are reported. An
 * unrelated file may have thousands.
 */
const KEYS_SHOWN = 40;

/** The order in which HashiCorp's agent checks durations. */
const DURATION_ORDER: readonly string[] = [
  "reconnect_interval",
  "reconnect_timeout",
  "tombstone_timeout",
  "retry_interval",
  "broadcast_timeout",
];

/** An error in one key, or in all unknown keys. */
interface Problem {
  /** The error in the wording of HashiCorp's agent. */
  readonly text: string;
  readonly hints: readonly string[];
}

export class DecodeReport {
  /** Each is a sentence without its period. */
  readonly warnings = new Set<string>();
  /** Settings that are present in the file but ignored. */
  readonly unread: UnreadSettings[] = [];

  readonly #document: JsonDocument;
  readonly #path: string;
  readonly #problems: Problem[] = [];
  /** Invalid durations by key. */
  readonly #badDurations = new Map<string, Problem>();
  /** The path of the key that is being decoded, as the file spells it. */
  #writtenKey = "";
  /** The hint that says which values the current key accepts. */
  #rule = "";

  constructor(document: JsonDocument, path: string) {
    this.#document = document;
    this.#path = path;
  }

  /** Sets the current key and its hint, for the messages that follow. */
  enter(writtenKey: string, rule: string): void {
    this.#writtenKey = writtenKey;
    this.#rule = rule;
  }

  // --- Text that is not read ------------------------------------------------

  /**
   * Reports text after the end of the JSON object.
   *
   * @returns whether that text makes the file invalid, regardless of other
   *   files
   */
  reportTrailingText(): boolean {
    const { rest, end } = this.#document;
    if (rest === "") return false;
    const written = settingsIn(rest);
    const names = [...written.keys()].map((key) => `"${key}"`).join(", ");
    // The hint points to the closing brace of the top-level settings object.
    const remedy = remedyForTrailing(rest);
    const text = `${names} after the end of the settings would be ignored`;
    const hint =
      `line ${end.line}: they end with the } in column ${end.column}; ${remedy}`;
    if (
      [...written].some(([key, value]) =>
        isKeyOfJobList(key) && value.startsWith("[")
      )
    ) {
      this.#addProblem(text, hint);
      return true;
    }
    this.unread.push({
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
  reportRepeats(): void {
    // `outer` is the top-level key that contains the duplicate, or the duplicate key itself.
    const repeats = this.#document.repeats.filter(({ outer }) =>
      isKnown(outer)
    );
    for (const [i, { outer, key, ignored, last }] of repeats.entries()) {
      const text = `"${key}" appears twice`;
      const first = `the first one, in line ${ignored.line}`;
      const hint =
        `line ${last.line}: ${first}, would be ignored; put both into one, or remove one`;
      // Guards are settings that are dangerous to ignore, such as encryption keys and tokens.
      const guards = key === outer ? guardsIn(new Map([[key, "set"]])) : [];
      if (key === outer && isKeyOfJobList(key)) this.#addProblem(text, hint);
      else if (i < KEYS_SHOWN || guards.length > 0) {
        this.unread.push({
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
    return decodingErrorText(
      this.#path,
      problemListText("1", `* ${text}\n${HINT_INDENT}${hint}`),
    );
  }

  // --- Problems -------------------------------------------------------------

  #addProblem(text: string, ...hints: readonly string[]): void {
    this.#problems.push({ text, hints });
  }

  /**
   * Records an error, with a hint on which values the current key accepts.
   *
   * @param name the path of the invalid value, such as `tags[role]`
   */
  refuse(text: string, name = this.#writtenKey): undefined {
    this.#addProblem(text, this.#hint(this.#rule, name));
  }

  /** Records an invalid duration, which `summary` treats differently from other errors. */
  refuseDuration(key: string, text: string): void {
    this.#badDurations.set(key, { text, hints: [this.#hint()] });
  }

  warn(name: string, text: string): void {
    this.warnings.add(`${this.#path}, ${this.#hint(text, name)}`);
  }

  /** Prefixes a hint with the line number of the value `name`. */
  #hint(text = this.#rule, name = this.#writtenKey): string {
    return `line ${this.positionOf(name).line}: ${text}`;
  }

  /**
   * Returns the position in the file of a value within the current key, such as
   * `tags[role]` or `x[0].script`.
   */
  positionOf(name: string): JsonPosition {
    const inner = name.slice(this.#writtenKey.length)
      .matchAll(/\[(\d+)\]|\[(.*)\]|\.(\w+)/g)
      .map(([, index, key, field]) =>
        index === undefined ? key ?? field ?? "" : Number(index)
      );
    return this.#document.positions.of([...this.writtenPath, ...inner]);
  }

  /**
   * The path of the current key. A flattened key `OUTER.INNER` has two
   * elements.
   */
  get writtenPath(): readonly string[] {
    const { value } = this.#document;
    const isOuter = isMap(value) && value.has(this.#writtenKey);
    return isOuter ? [this.#writtenKey] : this.#writtenKey.split(".");
  }

  /**
   * Records one error for all unknown keys of an object.
   *
   * @param name the path of the object; empty for the top level
   */
  reportUnknown(
    name: string,
    keys: string[],
    hintsOf: (key: string) => string[],
  ): void {
    if (keys.length === 0) return;
    const shown = keys.sort().slice(0, KEYS_SHOWN);
    const more = keys.length - shown.length;
    const text = invalidKeysText(name, shown.join(", ")) +
      (more > 0 ? ` and ${more} more` : "");
    this.#addProblem(text, ...shown.flatMap(hintsOf));
  }

  hintOfUnknown(name: string): string[] {
    this.#writtenKey = name;
    const { flag, key: known } = settingMeantBy(name);
    if (flag !== undefined) {
      return [this.#hint(`"${name}" is only a flag: -${flag}`)];
    }
    return known === undefined
      ? [this.#hint(`there is no setting "${name}"`)]
      : this.suggestion(name, known);
  }

  /** Suggests the key that was probably meant, if there is one. */
  suggestion(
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
          : suggestionText(meant, name),
        where,
      ),
    ];
  }

  /**
   * Combines all problems into one message. As in HashiCorp's agent, an invalid
   * duration is the headline only if there is no other error.
   */
  summary(): { problem?: string } {
    const order = new Set([...DURATION_ORDER, ...this.#badDurations.keys()]);
    const badDurations = [...order].flatMap((key) =>
      this.#badDurations.get(key) ?? []
    );
    const count = this.#problems.length;
    const problems = this.#problems.sort((a, b) => compareText(a.text, b.text));
    const lines = problems.map(({ text }) => `* ${text}`);
    const text = count > 0
      ? problemListText(`${count}`, lines.join("\n"))
      : badDurations[0]?.text;
    if (text === undefined) return {};
    const hints = [...problems, ...badDurations].flatMap(({ hints }) => hints)
      .map((hint) => `\n${HINT_INDENT}${hint}`);
    return { problem: text + [...new Set(hints)].join("") };
  }
}

/** Says what to do about text after the end of the JSON object. */
function remedyForTrailing(rest: string): string {
  // A brace before the first key means that a second object follows.
  if (/^[^"]*\{/.test(rest)) {
    return "put the two objects into one, or into two files";
  }
  if (/^[,"}]/.test(rest)) return "remove this extra brace";
  return "write all settings before it, in JSON";
}

/**
 * Whether the key lists handlers, plug-ins or checks. Such lists are appended,
 * so another file cannot make up for entries that are ignored.
 */
function isKeyOfJobList(writtenKey: string): boolean {
  return isJobList(FILE_SETTINGS.get(writtenKey.toLowerCase()));
}
