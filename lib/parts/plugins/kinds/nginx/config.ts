/**
 * Reads nginx's configuration language, from the output of `nginx -T`.
 *
 *     # configuration file /etc/nginx/nginx.conf:      files ──▶ directives ──▶ includes resolved
 *     pid "/run/nginx.pid";
 *     http { include sites/*; }
 *
 *     # configuration file /etc/nginx/sites/web:
 *     upstream web { include serf.servers; }
 *
 * nginx has accepted these files, so a file that we cannot read uses the syntax of a module that we
 * do not know. The parser then keeps what it has parsed so far, and reports the position. Variables
 * and `if` belong to requests, and do not change which directives there are.
 *
 * Source: nginx.org/en/docs, "Core functionality" (include, pid) and "Command-line parameters";
 * `ngx_conf_read_token` for quotes and escapes; lua-nginx-module for `*_by_lua_block`.
 */

import { isAbsolute } from "../../../../disk/paths.ts";
import { MaskSet } from "./masks.ts";

export interface Directive {
  /** The name and the arguments, without quotes and escapes. */
  readonly words: readonly string[];
  /** The directives between its braces; empty if it ends with a semicolon. */
  readonly block: readonly Directive[];
  /** The index in its file's text after its semicolon or its opening brace. */
  readonly end: number;
}

export interface NginxConfigFile {
  readonly path: string;
  readonly text: string;
  /** `NginxConfig` leaves them out if none is a block, `include`, `pid` or `server`. */
  readonly directives: readonly Directive[];
  /** Where parsing failed, as `PATH:LINE`; absent if the whole file was parsed. */
  readonly unclearAt: string | undefined;
}

/** A directive with the file that has it. */
export interface Placed extends Directive {
  readonly file: NginxConfigFile;
}

const FILE_HEADING = /^# configuration file (.+):\r?\n/m;

export class NginxConfig {
  /** Each file once; the first is the main file. */
  readonly files: readonly NginxConfigFile[];
  /** The directory of the main file with its slash, to which includes are relative. */
  readonly #directory: string;
  /** The files that each `include` names, by its absolute path or mask. */
  readonly #included = new Map<string, NginxConfigFile[]>();

  /** @param dump the output of `nginx -T`. Messages before the first file are ignored */
  constructor(dump: string) {
    const [, ...parts] = dump.split(FILE_HEADING);
    this.#directory = (parts[0] ?? "").replace(/[^/\\]*$/, "");
    const files: NginxConfigFile[] = [];
    const paths = new Set<string>();
    const includes = new MaskSet();
    /** Whether a file before the last one was not understood. */
    let hasUnclear = false;
    for (let i = 0; i < parts.length; i += 2) {
      const [path = "", text = ""] = parts.slice(i, i + 2);
      // People paste the output of `nginx -T` into their files, with its headings. A real heading
      // names a new file that an `include` asks for, unless we have missed that `include`.
      const isNew = !paths.has(path);
      const isAsked = isNew && includes.matching(path).length > 0;
      const last = isAsked ? undefined : files.at(-1);
      let file = last && readIfNeeded(last.path, `${last.text}#\n${text}`);
      const mayHaveMissed = isNew &&
        (hasUnclear || last?.unclearAt && file?.unclearAt);
      if (file === undefined || mayHaveMissed) {
        hasUnclear ||= files.at(-1)?.unclearAt !== undefined;
        file = readIfNeeded(path, text);
      } else files.pop();
      files.push(file);
      paths.add(file.path);
      for (const { words: [name, given = ""] } of allIn(file.directives)) {
        if (name === "include") includes.add(this.#absolute(given));
      }
    }
    this.files = files;
    for (const file of files) {
      for (const mask of includes.matching(file.path)) {
        this.#included.getOrInsert(mask, []).push(file);
      }
    }
  }

  /** The directives of the main context. */
  get main(): Placed[] {
    const [file] = this.files;
    return file === undefined ? [] : this.#resolve(file.directives, file, []);
  }

  /** The directives in a block, with those of included files in the place of each `include`. */
  within({ block, file }: Placed): Placed[] {
    return this.#resolve(block, file, []);
  }

  /** The name and the directives of each upstream of `http` and `stream`. */
  upstreams(): { readonly name: string; readonly body: Placed[] }[] {
    return this.main.flatMap((context) => this.within(context))
      .filter(({ words: [name] }) => name === "upstream")
      .map((each) => ({ name: each.words[1] ?? "", body: this.within(each) }));
  }

  /** @param including the files that are being resolved, which must not include themselves */
  #resolve(
    directives: readonly Directive[],
    file: NginxConfigFile,
    including: readonly NginxConfigFile[],
  ): Placed[] {
    return directives.flatMap((directive) => {
      const [name, given = ""] = directive.words;
      if (name !== "include") return [{ ...directive, file }];
      return (this.#included.get(this.#absolute(given)) ?? [])
        .filter((each) => !including.includes(each))
        .flatMap((each) =>
          this.#resolve(each.directives, each, [...including, each])
        );
    });
  }

  #absolute(given: string): string {
    return isAbsolute(given) ? given : this.#directory + given;
  }
}

/** Matches a brace, or one of these words where a directive can begin. */
const NEEDED = /(?:^|;)[ \t]*["']?(?:include|pid|server)\b|[{}]/m;

/** Lists for `deny`, `geo` and `map` can have megabytes, and reading them would hold up the agent. */
function readIfNeeded(path: string, text: string): NginxConfigFile {
  return NEEDED.test(text)
    ? readFile(path, text)
    : { path, text, directives: [], unclearAt: undefined };
}

function* allIn(directives: readonly Directive[]): Generator<Directive> {
  for (const directive of directives) {
    yield directive;
    yield* allIn(directive.block);
  }
}

// --- One file -----------------------------------------------------------------

/**
 * Matches the next token. A `#`, a quote and `}` are special only at the beginning of a word, and
 * the `{` of `${name}` opens no block.
 */
const TOKEN =
  /[ \t\r\n]+|#[^\n]*|([;{}])|"((?:[^"\\]|\\.)*)"|'((?:[^'\\]|\\.)*)'|(?!["'])((?:\$\{|\\.|[^ \t\r\n;{\\])+)/sy;
/** Matches the next comment, string or character of Lua. */
const LUA_TOKEN =
  /(?:--)?\[(=*)\[.*?\]\1\]|--[^\n]*|"(?:[^"\\\n]|\\.)*"|'(?:[^'\\\n]|\\.)*'|./sy;
const CONTROLS: Readonly<Record<string, string>> = {
  n: "\n",
  r: "\r",
  t: "\t",
};

/** Parses a file, or the directives after `nginx -g`. Includes are not resolved. */
export function readFile(path: string, text: string): NginxConfigFile {
  const directives: Directive[] = [];
  const open: Directive[][] = [directives];
  let words: string[] = [];
  let at = 0;
  while (at < text.length) {
    TOKEN.lastIndex = at;
    const [token, mark, double, single, bare] = TOKEN.exec(text) ?? [];
    if (token === undefined) break;
    if (mark === "}" && (words.length > 0 || open.length === 1)) break;
    at += token.length;
    const word = double ?? single ?? bare;
    if (word !== undefined) {
      words.push(word.replace(/\\(["'\\nrt])/g, (_, c) => CONTROLS[c] ?? c));
    } else if (mark === "}") {
      open.pop();
    } else if (mark !== undefined) {
      const block: Directive[] = [];
      open.at(-1)?.push({ words, block, end: at });
      const isLua = words[0]?.endsWith("_by_lua_block");
      if (mark === "{" && isLua) at = endOfLua(text, at);
      else if (mark === "{") open.push(block);
      words = [];
    }
  }
  const isWhole = at === text.length && open.length === 1 && words.length === 0;
  const unclearAt = isWhole
    ? undefined
    : `${path}:${text.slice(0, at + 1).trimEnd().split("\n").length}`;
  return { path, text, directives, unclearAt };
}

/** The index after the brace that closes a block of Lua; beyond the text if there is none. */
function endOfLua(text: string, start: number): number {
  LUA_TOKEN.lastIndex = start;
  for (let depth = 1; depth > 0;) {
    const [token] = LUA_TOKEN.exec(text) ?? [];
    if (token === undefined) return text.length + 1;
    if (token === "{") depth++;
    if (token === "}") depth--;
  }
  return LUA_TOKEN.lastIndex;
}
