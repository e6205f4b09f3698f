/**
 * Reads HAProxy's configuration language: words, quotes, variables, conditions and sections. It
 * knows no other keyword; `haproxy/config.ts` says what the sections mean for a backend.
 *
 *     files ──▶ lines ──▶ words ──▶ statements that no `.if` skips ──▶ sections
 *
 * Variables and conditions depend on the running HAProxy. If a line depends on something that the
 * caller does not know, the line is kept as it is written, and gets a `doubt`. The parser never
 * throws, because `haproxy -c` reports errors better.
 *
 * Source: HAProxy's configuration.txt, 2.1 to 2.4.
 */

import { type BuildPredicateTest, truthOf, type Value } from "./condition.ts";

/** Inputs that only the running HAProxy and its binary can provide. */
export interface Facts {
  /** The environment of the process; `undefined` if it is unknown. */
  readonly env: ReadonlyMap<string, string> | undefined;
  readonly testBuildPredicate: BuildPredicateTest;
}

export interface HaproxyConfigFile {
  readonly path: string;
  readonly lines: readonly string[];
}

export interface Statement {
  readonly path: string;
  /** The index of its line in the file. */
  readonly index: number;
  readonly words: readonly string[];
  /** The conditional blocks around it, from the outermost to the innermost. */
  readonly conditionals: readonly Conditional[];
  /** Why HAProxy may skip it or read other words: `haproxy.cfg:7 has a variable ...`. */
  readonly doubt: string | undefined;
}

export interface Section {
  readonly heading: Statement;
  readonly body: Statement[];
  /** The index of the first line after it. */
  endIndex: number;
}

/** Everything from an `.if` to its `.endif`. */
export interface Conditional {
  /** The index of the line `.endif`. */
  endIndex: number;
  /** Whether HAProxy certainly skips the current branch. */
  isSkipping: boolean;
  /** Whether the condition of a branch so far was certainly true. */
  isDecided: boolean;
  /** Why it is unknown whether HAProxy takes the current branch. */
  doubt: string | undefined;
}

/** The keywords that begin a section, up to HAProxy 3.6-dev2. */
const SECTIONS = new Set([
  "global",
  "defaults",
  "frontend",
  "backend",
  "listen",
  "peers",
  "resolvers",
  "mailers",
  "userlist",
  "program",
  "http-errors",
  "ring",
  "log-forward",
  "log-profile",
  "cache",
  "fcgi-app",
  "crt-store",
  "traces",
  "acme",
  "healthcheck",
  "loggers",
  "http-hardening",
  "namespace_list",
]);

/** The default if HAProxy has not been queried. */
export const NO_FACTS: Facts = {
  env: undefined,
  testBuildPredicate: () => undefined,
};

/** Reads the sections of files, which must be in HAProxy's order. */
export function readSections(
  files: readonly HaproxyConfigFile[],
  facts: Facts = NO_FACTS,
): Section[] {
  const variables = new Variables(files, facts.env);
  return files.flatMap((file) => sectionsIn(file, variables, facts));
}

function sectionsIn(
  { path, lines }: HaproxyConfigFile,
  variables: Variables,
  { testBuildPredicate }: Facts,
): Section[] {
  const sections: Section[] = [];
  let conditionals: readonly Conditional[] = [];
  for (const [index, line] of lines.entries()) {
    if (line === "") continue;
    const place = `${path}:${index + 1}`;
    const section = sections.at(-1);
    const [kind = "", name = kind] = section?.heading.words ?? [];
    const valueOf = (variable: string): Value => {
      if (variable === ".FILE") return path;
      if (variable === ".LINE") return `${index + 1}`;
      return variable === ".SECTION" ? name : variables.valueOf(variable);
    };
    const { words, unknown } = readLine(line, valueOf);
    const [keyword, ...rest] = words;
    if (keyword === undefined) continue;
    const enterBranch = (block: Conditional | undefined) => {
      if (block === undefined) return;
      let truth: boolean | undefined = !block.isDecided;
      if (truth && keyword !== ".else") {
        truth = unknown === undefined
          ? truthOf(rest.join(" "), { valueOf, testBuildPredicate })
          : undefined;
      }
      block.isSkipping = truth === false;
      block.isDecided ||= truth === true;
      if (truth === undefined) {
        block.doubt ??= `${place} has a condition whose result is unknown`;
      }
    };
    const isSkipped = conditionals.some(({ isSkipping }) => isSkipping);
    const innermost = conditionals.at(-1);
    if (keyword === ".if") {
      const block: Conditional = {
        endIndex: lines.length,
        isSkipping: false,
        // Within a skipped branch, no condition is evaluated.
        isDecided: isSkipped,
        doubt: undefined,
      };
      conditionals = [...conditionals, block];
      enterBranch(block);
    } else if (keyword === ".elif" || keyword === ".else") {
      enterBranch(innermost);
    } else if (keyword === ".endif") {
      if (innermost !== undefined) innermost.endIndex = index;
      conditionals = conditionals.slice(0, -1);
    } else if (!isSkipped) {
      const doubt = conditionals.find((each) => each.doubt)?.doubt ??
        (unknown && `${place} has ${unknown}, whose value is unknown`);
      const statement = { path, index, words, conditionals, doubt };
      if (SECTIONS.has(keyword)) {
        if (section !== undefined) section.endIndex = index;
        sections.push({ heading: statement, body: [], endIndex: lines.length });
      } else {
        section?.body.push(statement);
        if (kind === "global") variables.follow(statement);
      }
    }
  }
  return sections;
}

// --- Variables ----------------------------------------------------------------

/**
 * The variables at the current line. The running HAProxy shows only the variables that it has after
 * the last line, so a variable that the files remove has an unknown value above that place.
 */
class Variables {
  readonly #final: ReadonlyMap<string, string> | undefined;
  /** The values that the lines so far have set or removed. */
  readonly #changed = new Map<string, Value>();
  /** The lines `unsetenv` and `resetenv` that are still to come. */
  #removals: (readonly string[])[];

  constructor(
    files: readonly HaproxyConfigFile[],
    final: ReadonlyMap<string, string> | undefined,
  ) {
    this.#final = final;
    this.#removals = files.flatMap(({ lines }) => lines)
      .filter((line) => /^\s*(un|re)setenv\b/.test(line))
      .map((line) => wordsOf(line));
  }

  valueOf(name: string): Value {
    const changed = this.#changed.get(name);
    if (changed !== undefined) return changed;
    const isRemoved = this.#removals.some((words) => removes(words, name));
    if (this.#final === undefined || isRemoved) return undefined;
    return this.#final.get(name) ?? null;
  }

  /** Applies a statement of the `global` section. */
  follow({ words, doubt }: Statement): void {
    const [keyword, name = "", value] = words;
    const isPreset = keyword === "presetenv" && this.valueOf(name) === null;
    if (keyword === "setenv" || isPreset) {
      this.#changed.set(name, doubt === undefined ? value : undefined);
    } else if (keyword === "unsetenv" || keyword === "resetenv") {
      const at = this.#removals.findIndex((each) => `${each}` === `${words}`);
      this.#removals = this.#removals.slice(at + 1);
      for (const each of this.#changed.keys()) {
        if (removes(words, each)) this.#changed.delete(each);
      }
    }
  }
}

/** `unsetenv` lists the variables that it removes, and `resetenv` the variables that it keeps. */
function removes(
  [keyword, ...names]: readonly string[],
  name: string,
): boolean {
  return names.includes(name) === (keyword === "unsetenv");
}

// --- Words --------------------------------------------------------------------

/** Splits a line into words. Variables stay as they are written. */
export function wordsOf(line: string): string[] {
  return readLine(line, () => undefined).words;
}

const ESCAPE = /\\(?:x[\da-fA-F]{2}|[ \t\\#'"nrt])/y;
const CONTROLS: Readonly<Record<string, string>> = {
  n: "\n",
  r: "\r",
  t: "\t",
};
/** Matches `$NAME`, `${NAME}`, `${NAME-default}` and `${NAME[*]}`. */
const VARIABLE =
  /\$(?:(\.?[A-Za-z_]\w*)|\{(\.?[A-Za-z_]\w*)(\[\*\])?(?:-([^}]*))?\})/y;

/** @returns the words, and the first variable whose value is unknown, as it is written */
function readLine(
  line: string,
  valueOf: (name: string) => Value,
): { words: string[]; unknown: string | undefined } {
  // Files can have tens of thousands of lines, and most have only plain words.
  if (!/["'\\#]/.test(line)) {
    return { words: line.match(/\S+/g) ?? [], unknown: undefined };
  }
  const words: string[] = [];
  let unknown: string | undefined;
  let word: string | undefined;
  let quote = "";
  let at = 0;
  const append = (text: string) => word = (word ?? "") + text;
  const endWord = () => {
    if (word !== undefined) words.push(word);
    word = undefined;
  };
  const matchHere = (pattern: RegExp) => {
    pattern.lastIndex = at;
    return pattern.exec(line);
  };
  while (at < line.length) {
    const char = line.charAt(at);
    const escape = char === "\\" && quote !== "'" && matchHere(ESCAPE)?.[0];
    const variable = char === "$" && quote === '"' && matchHere(VARIABLE);
    let length = 1;
    if (escape) {
      append(unescaped(escape));
      length = escape.length;
    } else if (quote === '"' && line.startsWith("\\$", at)) {
      append("$");
      length = 2;
    } else if (variable) {
      const [written, bare, braced = "", isList, fallback = ""] = variable;
      const value = valueOf(bare ?? braced);
      if (value === undefined) unknown ??= written;
      const text = value === undefined ? written : value ?? fallback;
      for (const [i, part] of (isList ? text.split(/\s+/) : [text]).entries()) {
        if (i > 0) endWord();
        append(part);
      }
      length = written.length;
    } else if (char === quote) {
      quote = "";
    } else if (quote !== "") {
      append(char);
    } else if (char === '"' || char === "'") {
      quote = char;
      append("");
    } else if (char === "#") {
      break;
    } else if (/\s/.test(char)) {
      endWord();
    } else {
      append(char);
    }
    at += length;
  }
  endWord();
  return { words, unknown };
}

function unescaped(escape: string): string {
  const code = escape.slice(1);
  return code.length > 1
    ? String.fromCharCode(parseInt(code.slice(1), 16))
    : CONTROLS[code] ?? code;
}
