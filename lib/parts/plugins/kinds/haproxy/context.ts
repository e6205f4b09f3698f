/**
 * Collects what HAProxy reads besides the plug-in's own file. Both our backend parser and the check
 * of a new file use this.
 *
 * | What                         | From                                                          |
 * | ---------------------------- | ------------------------------------------------------------- |
 * | variables                    | `show env` at the socket                                      |
 * | the other files, in order    | its variable `HAPROXY_CFGFILES`, or else the `haproxy` option |
 * | version and feature tests    | `haproxy -cc`                                                 |
 *
 * Source: HAProxy's management.txt, 3 (`-f`, `--`, `-cc`) and 9.3; configuration.txt, 2.3.
 */

import { fileNameOf, isAbsolute, pathIn } from "../../../../disk/paths.ts";
import { tryCommand } from "../../programs/command.ts";
import { isSameFile } from "../../../../disk/path_info.ts";
import { readTarget } from "../../files/target_file.ts";
import {
  type Facts,
  type HaproxyConfigFile,
  NO_FACTS,
  readSections,
} from "./grammar.ts";
import { queryHaproxy } from "./process.ts";

export interface ConfigContext {
  /** The files that HAProxy reads before the plug-in's file, and after it. */
  readonly before: readonly HaproxyConfigFile[];
  readonly after: readonly HaproxyConfigFile[];
  /** A message, if an earlier file is unavailable. `before` then has only the files after it. */
  readonly missingFileNote: string | undefined;
  /** HAProxy's environment and build features, for evaluating `.if` conditions. */
  readonly facts: Facts;
  readonly check: CheckInputs;
}

/** What `haproxy -c` needs to read the configuration as the running HAProxy would. */
export interface CheckInputs {
  /** The `haproxy` option without the files that it names. */
  readonly program: readonly string[];
  /** The paths of the other files. They include files that only `program` may be able to read. */
  readonly before: readonly string[];
  readonly after: readonly string[];
  /** The variables of the running HAProxy that the files mention. */
  readonly env: Readonly<Record<string, string>>;
  /** Set if HAProxy reads a file that is not among these, which may be why the check fails. */
  readonly missingFileNote?: string | undefined;
}

/** The context of a file that is read on its own, as for a preview. */
export const NO_CONFIG_CONTEXT: ConfigContext = {
  before: [],
  after: [],
  missingFileNote: undefined,
  facts: NO_FACTS,
  check: { program: ["haproxy"], before: [], after: [], env: {} },
};

interface Options {
  readonly file: string;
  readonly socket: string;
  readonly haproxy: readonly string[];
}

/** The maximum number of predicates evaluated per configuration. The rest count as unknown. */
const PREDICATES_MAX = 64;

export class ConfigContextReader {
  readonly #options: Options;
  /** The last response to `show env`. It is kept while HAProxy is down. */
  #envText = "";
  /** Everything that `#last` was computed from. */
  #inputs: readonly (string | undefined)[] = [];
  #last = NO_CONFIG_CONTEXT;

  constructor(options: Options) {
    this.#options = options;
  }

  /**
   * Returns the same object for as long as nothing changes. Never rejects.
   *
   * @param own the content of the plug-in's file
   */
  async read(own: string): Promise<ConfigContext> {
    const { file, socket } = this.#options;
    this.#envText = await queryHaproxy(socket, ["show env"])
      .catch(() => this.#envText);
    const env = envIn(this.#envText);
    const paths = await otherPaths(this.#options, env);
    let missingFileNote = paths.isFirst ? undefined : paths.missingFileNote;
    /** Files that were deleted since HAProxy's start, or exist only in its container. */
    const missing = new Set<string>();
    const readOther = async (path: string) => {
      const text = await readTarget(path, { isOwn: false });
      if (text !== undefined) return { path, text };
      missing.add(path);
      throw new Error(`${path} does not exist`);
    };
    let before: { path: string; text: string }[] = [];
    for (const path of paths.before) {
      try {
        before.push(await readOther(path));
      } catch (error) {
        missingFileNote = (error as Error).message;
        before = [];
      }
    }
    const after: typeof before = [];
    for (const path of paths.after) {
      after.push(await readOther(path).catch(() => ({ path, text: "" })));
    }
    const { program, paths: given } = splitCommand(this.#options.haproxy);
    const isChecked = (path: string) =>
      !missing.has(path) || given.includes(path);
    const check: CheckInputs = {
      program,
      before: paths.before.filter(isChecked),
      after: paths.after.filter(isChecked),
      missingFileNote: paths.missingFileNote,
      env: mentionedVariables(env, [
        own,
        ...[...before, ...after].map(({ text }) => text),
      ]),
    };
    // Only the `.if` and `.elif` lines of the plug-in's own file are part of the cache key, so a
    // change of servers does not rerun `haproxy -cc`.
    const inputs = [
      this.#envText,
      missingFileNote,
      JSON.stringify(check),
      own.match(/^\s*\.(el)?if\b.*/gm)?.join(),
      ...[...before, ...after].flatMap(({ path, text }) => [path, text]),
    ];
    const isSame = inputs.length === this.#inputs.length &&
      inputs.every((each, i) => each === this.#inputs[i]);
    if (isSame) return this.#last;
    const files = [...before, { path: file, text: own }, ...after]
      .map(({ path, text }) => ({ path, lines: text.split("\n") }));
    const facts = await this.#factsFor(files, env);
    this.#inputs = inputs;
    return this.#last = {
      before: files.slice(0, before.length),
      after: files.slice(before.length + 1),
      missingFileNote,
      facts,
      check,
    };
  }

  /** Asks the program for each predicate that the files need. */
  async #factsFor(
    files: readonly HaproxyConfigFile[],
    env: Facts["env"],
  ): Promise<Facts> {
    const answers = new Map<string, boolean | undefined>();
    // The parser enters branches of unknown conditions, so one pass finds all predicates.
    const needed = new Set<string>();
    readSections(files, {
      env,
      testBuildPredicate: (each) => void needed.add(each),
    });
    for (const predicate of needed.values().take(PREDICATES_MAX)) {
      const command = [...this.#options.haproxy, "-cc", predicate];
      const end = await tryCommand(command).catch(() => undefined);
      // A wrapper that fails also exits with 1, but it says why.
      if (end?.code === 0 || end?.code === 1 && end.output === "") {
        answers.set(predicate, end.code === 0);
      }
    }
    return { env, testBuildPredicate: (predicate) => answers.get(predicate) };
  }
}

/** Parses the response to `show env`; `undefined` if it is something else, such as a refusal. */
function envIn(answer: string): Facts["env"] {
  const pairs = [...answer.matchAll(/^(\w+)=(.*)$/gm)];
  if (pairs.length === 0) return undefined;
  return new Map(pairs.map(([, name = "", value = ""]) => [name, value]));
}

/**
 * Selects the variables that the files use. The others describe the running process, and would
 * mislead a new one: with `HAPROXY_MWORKER_WAIT_ONLY`, it would not read its files at all.
 */
function mentionedVariables(
  env: Facts["env"],
  texts: readonly string[],
): Record<string, string> {
  const names = new Set(
    texts.flatMap((text) =>
      text.match(/(?<=\$\{?|defined\(["']?)[A-Za-z_]\w*/g) ?? []
    ),
  );
  return Object.fromEntries([...env ?? []].filter(([name]) => names.has(name)));
}

/** Finds the files that HAProxy reads before and after the plug-in's file. */
async function otherPaths(
  { file, haproxy }: Options,
  env: Facts["env"],
): Promise<{
  before: string[];
  after: string[];
  /** Set if there are other files, but their paths are unknown. */
  missingFileNote?: string;
  /** Whether all of these unknown files come after the plug-in's file. */
  isFirst?: boolean;
}> {
  const running = env?.get("HAPROXY_CFGFILES")?.split(";") ?? [];
  // The paths of the process are useless if they are relative, or if it runs in a container.
  const usable = running.every((path) => isAbsolute(path)) ? running : [];
  const given = await filesAt(splitCommand(haproxy).paths);
  for (const paths of [await filesAt(usable), given]) {
    for (const [i, path] of paths.entries()) {
      if (!await isSameFile(path, file)) continue;
      return { before: paths.slice(0, i), after: paths.slice(i + 1) };
    }
  }
  if (given.length > 0 || running.length <= 1) {
    return { before: given, after: [] };
  }
  const isFirst = fileNameOf(running[0] ?? "") === fileNameOf(file);
  const other = running[isFirst ? 1 : 0];
  // The command in the `haproxy` option has no `-f` argument for this file.
  const missingFileNote =
    `HAProxy also reads ${other}, which the option "haproxy" lacks`;
  return { before: [], after: [], missingFileNote, isFirst };
}

/** Takes the files and directories after each `-f`, and after `--`, out of the `haproxy` option. */
function splitCommand(
  command: readonly string[],
): { program: string[]; paths: string[] } {
  // A wrapper such as `sudo` may have options of the same names.
  const at = command.findIndex((word) => /^haproxy/.test(fileNameOf(word)));
  const isWrapped = at > 0 && command[at - 1] !== "-f";
  const program = command.slice(0, isWrapped ? at + 1 : 1);
  const paths: string[] = [];
  const args = command.slice(program.length).values();
  for (const word of args) {
    if (word === "--") paths.push(...args);
    else if (word === "-f") paths.push(args.next().value ?? "");
    else program.push(word);
  }
  return { program, paths };
}

/** Replaces each directory by the files that HAProxy reads in it. */
async function filesAt(paths: readonly string[]): Promise<string[]> {
  const files: string[] = [];
  for (const path of paths) {
    try {
      const entries = await Array.fromAsync(Deno.readDir(path));
      const names = entries.filter(({ isDirectory }) => !isDirectory)
        .map(({ name }) => name).filter((name) => /^[^.].*\.cfg$/.test(name));
      files.push(...names.sort().map((name) => pathIn(path, name)));
    } catch {
      // Not a directory, or unreadable. If it is unreadable, the later read reports the error.
      files.push(path);
    }
  }
  return files;
}
