/**
 * Collects what is needed besides the plug-in's own file to read it as HAProxy does.
 *
 * | What                         | From                                                          |
 * | ---------------------------- | ------------------------------------------------------------- |
 * | variables                    | `show env` at the socket                                      |
 * | the other files, in order    | its variable `HAPROXY_CFGFILES`, or else the option `haproxy` |
 * | predicates about the program | `haproxy -cc`                                                 |
 *
 * Source: HAProxy's management.txt, 3 (`-f`, `--`, `-cc`) and 9.3; configuration.txt, 2.3.
 */

import { fileNameOf, isAbsolute, pathIn } from "../../../net/disk/paths.ts";
import { tryCommand } from "../command.ts";
import { isSameFile } from "../../../net/disk/path_info.ts";
import { readTarget } from "../target_file.ts";
import {
  type ConfigFile,
  type Facts,
  NO_FACTS,
  readSections,
} from "./haproxy_grammar.ts";
import { askHaproxy } from "./haproxy_process.ts";

export interface Surroundings {
  /** The files that HAProxy reads before the plug-in's file, and after it. */
  readonly before: readonly ConfigFile[];
  readonly after: readonly ConfigFile[];
  /** Set if a file before is missing. `before` then has only the files that follow it. */
  readonly gap: string | undefined;
  readonly facts: Facts;
}

/** The surroundings of a file that is read alone, as for a preview. */
export const NO_SURROUNDINGS: Surroundings = {
  before: [],
  after: [],
  gap: undefined,
  facts: NO_FACTS,
};

interface Options {
  readonly file: string;
  readonly socket: string;
  readonly haproxy: readonly string[];
}

/** The most predicates that one configuration makes us ask for. Further ones are unknown. */
const PREDICATES_MAX = 64;

export class SurroundingsReader {
  readonly #options: Options;
  /** The last answer to `show env`. It is kept while HAProxy is down. */
  #envText = "";
  /** Everything that `#last` was computed from. */
  #inputs: readonly (string | undefined)[] = [];
  #last = NO_SURROUNDINGS;

  constructor(options: Options) {
    this.#options = options;
  }

  /**
   * Returns the same object for as long as nothing changes. Never rejects.
   *
   * @param own the content of the plug-in's file
   */
  async read(own: string): Promise<Surroundings> {
    const { file, socket } = this.#options;
    this.#envText = await askHaproxy(socket, ["show env"])
      .catch(() => this.#envText);
    const env = envIn(this.#envText);
    const paths = await otherPaths(this.#options, env);
    let { gap } = paths;
    let before: { path: string; text: string }[] = [];
    for (const path of paths.before) {
      try {
        const text = await readTarget(path);
        if (text === undefined) throw new Error(`${path} does not exist`);
        before.push({ path, text });
      } catch (error) {
        gap = (error as Error).message;
        before = [];
      }
    }
    const after: typeof before = [];
    for (const path of paths.after) {
      after.push({ path, text: await readTarget(path).catch(() => "") ?? "" });
    }
    // Of the own file only the conditions count, so a change of the servers runs no program.
    const inputs = [
      this.#envText,
      gap,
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
      gap,
      facts,
    };
  }

  /** Asks the program for each predicate that the files need. */
  async #factsFor(
    files: readonly ConfigFile[],
    env: Facts["env"],
  ): Promise<Facts> {
    const answers = new Map<string, boolean | undefined>();
    // The reader enters branches of unknown conditions, so one pass meets all predicates.
    const needed = new Set<string>();
    readSections(files, { env, askBuild: (each) => void needed.add(each) });
    for (const predicate of needed.values().take(PREDICATES_MAX)) {
      const command = [...this.#options.haproxy, "-cc", predicate];
      const end = await tryCommand(command).catch(() => undefined);
      // A wrapper that fails also exits with 1, but it says why.
      if (end?.code === 0 || end?.code === 1 && end.output === "") {
        answers.set(predicate, end.code === 0);
      }
    }
    return { env, askBuild: (predicate) => answers.get(predicate) };
  }
}

/** Parses the answer to `show env`; `undefined` if it is something else, such as a refusal. */
function envIn(answer: string): Facts["env"] {
  const pairs = [...answer.matchAll(/^(\w+)=(.*)$/gm)];
  if (pairs.length === 0) return undefined;
  return new Map(pairs.map(([, name = "", value = ""]) => [name, value]));
}

/** Finds the files that HAProxy reads before and after the plug-in's file. */
async function otherPaths(
  { file, haproxy }: Options,
  env: Facts["env"],
): Promise<{ before: string[]; after: string[]; gap?: string }> {
  const running = env?.get("HAPROXY_CFGFILES")?.split(";") ?? [];
  // The paths of the process are useless if they are relative, or if it runs in a container.
  const usable = running.every((path) => isAbsolute(path)) ? running : [];
  const given = await filesAt(pathsInCommand(haproxy));
  for (const paths of [await filesAt(usable), given]) {
    for (const [i, path] of paths.entries()) {
      if (!await isSameFile(path, file)) continue;
      return { before: paths.slice(0, i), after: paths.slice(i + 1) };
    }
  }
  const [first = file] = running;
  const isFirst = running.length === 1 ||
    fileNameOf(first) === fileNameOf(file);
  if (given.length > 0 || isFirst) return { before: given, after: [] };
  const gap = `HAProxy also reads ${first}, which the option "haproxy" lacks`;
  return { before: [], after: [], gap };
}

/** The files and folders after each `-f`, and after `--`. */
function pathsInCommand(command: readonly string[]): string[] {
  // A wrapper such as `sudo` may have options of the same names.
  const program = command.findIndex((word) =>
    /^haproxy/.test(fileNameOf(word))
  );
  const isWrapped = program > 0 && command[program - 1] !== "-f";
  const args = command.slice(isWrapped ? program + 1 : 1);
  const rest = args.includes("--") ? args.indexOf("--") : args.length;
  return args.filter((_, i) => i > rest || args[i - 1] === "-f");
}

/** Replaces each folder by the files that HAProxy reads in it. */
async function filesAt(paths: readonly string[]): Promise<string[]> {
  const files: string[] = [];
  for (const path of paths) {
    try {
      const entries = await Array.fromAsync(Deno.readDir(path));
      const names = entries.filter(({ isDirectory }) => !isDirectory)
        .map(({ name }) => name).filter((name) => /^[^.].*\.cfg$/.test(name));
      files.push(...names.sort().map((name) => pathIn(path, name)));
    } catch {
      // It is a file, or reading it will give the reason.
      files.push(path);
    }
  }
  return files;
}
