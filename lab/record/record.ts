/**
 * Runs the parts of the record that are missing, and fills the pages.
 *
 * A folder has a file for each finished part, with all that its commands printed. So a record
 * that was stopped continues with the others, and a page can show more or less of a table
 * without a new measurement.
 */

import { dirname, join } from "node:path";
import { tableText } from "../../build/markdown.ts";
import { OtherWork } from "../bench/machine.ts";
import { renderChart } from "./chart.ts";
import { filled, textIn } from "./pages.ts";
import type { PageChart, Part } from "./parts.ts";
import { type Table, tablesOf } from "../../build/markdown.ts";

/** With more processors taken by other work, a machine is not calm. */
const OTHER_CORES_MAX = 0.1;
/** How the page calls the programs that a benchmark compares. */
const PROGRAMS: Readonly<Record<string, string>> = {
  "dist/serf": "ours",
  "serf": "HashiCorp's",
};
/** The place for what most tables of a page belong to. */
export const CIRCUMSTANCES = "circumstances";

export type Parts = Readonly<Record<string, Part>>;

/** What has been measured. */
interface Result {
  readonly commands: readonly string[];
  readonly commit: string;
  readonly day: string;
  readonly machine: string;
  /** How many processors other work took, if that may have changed the figures. */
  readonly otherCores?: number;
  readonly output: string;
}

export interface RecordOptions {
  readonly parts: Parts;
  /** For the results. */
  readonly folder: string;
  /** What is measured. */
  readonly commit: string;
  /** Where it is measured, such as `2 cores (AMD EPYC), Linux 6.1.0`. */
  readonly machine: string;
  /** Whether to run the quick commands. */
  readonly isQuick: boolean;
  /** Variables for the commands. */
  readonly env: Readonly<Record<string, string>>;
  readonly tell: (text: string) => void;
  /** Called after each part. Throws if the code is no longer that of the commit. */
  readonly check?: () => Promise<void>;
  /** Stops it. */
  readonly signal?: AbortSignal;
}

/**
 * Runs each part that has no result yet: first those that need no calm machine, as many at a
 * time as it has processors, then the others one by one.
 *
 * @returns the names of those that failed, which still have none
 * @throws {Error} what `check` throws
 */
export async function measure(options: RecordOptions): Promise<string[]> {
  const { parts, folder, tell } = options;
  Deno.mkdirSync(folder, { recursive: true });
  const missing = Object.entries(parts).filter(([name]) => {
    const isMissing = resultOf(folder, name) === undefined;
    if (!isMissing) tell(`${name}: is there`);
    return isMissing;
  });
  const failed: string[] = [];
  const stop = new AbortController();
  const signal = AbortSignal.any([stop.signal, options.signal ?? stop.signal]);
  const play = async (queue: typeof missing) => {
    try {
      for (let next; (next = queue.shift()) !== undefined;) {
        const [name, part] = next;
        const isGood = await finish(name, part, { ...options, signal });
        if (!isGood) failed.push(name);
      }
    } catch (error) {
      // Nothing may go on when this has ended.
      stop.abort();
      throw error;
    }
  };
  const others = missing.filter(([, { isTimed }]) => !isTimed);
  const { hardwareConcurrency: cores } = navigator;
  const players = Array.from({ length: cores }, () => play(others));
  await Promise.allSettled(players);
  await Promise.all(players);
  await play(missing.filter(([, { isTimed }]) => isTimed));
  return failed;
}

/** @returns whether the part has not failed */
async function finish(
  name: string,
  part: Part,
  options: RecordOptions,
): Promise<boolean> {
  const { folder, isQuick, tell, signal } = options;
  if (signal?.aborted) return true;
  const commands = isQuick ? part.quick : part.commands;
  if (commands === undefined) {
    tell(`${name}: has no quick form`);
    return true;
  }
  tell(`${name}: begins`);
  const startMs = performance.now();
  let result: Result;
  try {
    result = await resultFrom(name, { ...part, commands }, options);
    // Fails if there is nothing to show.
    placeOf(part, result);
  } catch (error) {
    if (signal?.aborted) return true;
    tell(`${name}: ${(error as Error).message}`);
    return false;
  }
  await options.check?.();
  // A file that is there is whole.
  const path = join(folder, `${name}.json`);
  Deno.writeTextFileSync(`${path}.part`, JSON.stringify(result, null, 2));
  Deno.renameSync(`${path}.part`, path);
  const minutes = (performance.now() - startMs) / 60_000;
  tell(`${name}: done in ${minutes.toFixed(1)} min`);
  return true;
}

/** What is known of a part; `undefined` if it has not been measured. */
export function resultOf(folder: string, name: string): Result | undefined {
  try {
    return JSON.parse(Deno.readTextFileSync(join(folder, `${name}.json`)));
  } catch (error) {
    if (error instanceof Deno.errors.NotFound) return undefined;
    throw error;
  }
}

/** Such as: Commit `c137856`, 2 cores (AMD EPYC), Linux 6.18.44, 2026-12-21. */
function circumstancesOf(
  { commit, machine, day, otherCores }: Result,
): string {
  const others = otherCores === undefined
    ? ""
    : `, **beside other work**, which took ${otherCores.toFixed(1)} cores`;
  return `Commit \`${commit}\`, ${machine}, ${day}${others}.`;
}

/**
 * Fills the places of a page for which there are results, and draws the pictures beside it.
 *
 * The page says once what its tables belong to, which changes when all of them are there. A
 * table says it only if it belongs to something else.
 */
export async function fill(
  page: string,
  { parts, folder }: Pick<RecordOptions, "parts" | "folder">,
): Promise<void> {
  const old = Deno.readTextFileSync(page);
  const files = [page];
  const results = Object.keys(parts).map((name) => resultOf(folder, name));
  const calm = results.find((result) => result?.otherCores === undefined);
  const common = calm !== undefined && !results.includes(undefined)
    ? circumstancesOf(calm)
    : textIn(old, CIRCUMSTANCES);
  const text = filled(old, (name) => {
    if (name === CIRCUMSTANCES) return common;
    const part = parts[name];
    const result = resultOf(folder, name);
    if (part === undefined || result === undefined) return undefined;
    const { text, picture } = placeOf(part, result, common);
    if (picture !== undefined) {
      const path = join(dirname(page), picture.path);
      Deno.writeTextFileSync(path, renderChart(picture));
      files.push(path);
    }
    return text;
  });
  Deno.writeTextFileSync(page, text);
  await run(["deno", "fmt", "--quiet", ...files]);
}

/** Runs the commands of a part. */
async function resultFrom(
  name: string,
  part: Part,
  options: RecordOptions,
): Promise<Result> {
  const { folder, commit, machine } = options;
  const { commands } = part;
  const others = new OtherWork();
  const outputs: string[] = [];
  for (const command of commands) {
    const words = command.split(" ");
    if (part.journal !== undefined) {
      words.push(part.journal, join(folder, `${name}.jsonl`));
    }
    outputs.push(await run(words, options));
  }
  const { cores } = others;
  return {
    ...{ commands, commit, machine, output: outputs.join("\n") },
    day: new Date().toISOString().slice(0, 10),
    ...part.isTimed && cores > OTHER_CORES_MAX && { otherCores: cores },
  };
}

/**
 * The text for the place of a part, and the picture in it.
 *
 * @param common what the page says about all its tables
 * @throws {Error} when there is no table with figures
 */
function placeOf(
  { read = tablesOf, show = (tables) => tables, chart }: Part,
  result: Result,
  common = "",
): { readonly text: string; readonly picture: PageChart | undefined } {
  const { commands, commit, machine, otherCores, output } = result;
  const found = read(output);
  const tables = show(found);
  if (!tables.some((table) => table.length > 1)) {
    throw new Error(`'${commands.join(" ")}' printed no table with figures`);
  }
  const picture = chart?.(found);
  // The formatter may have broken the sentence in the page into lines.
  const isCommon = otherCores === undefined &&
    common.replaceAll("\n", " ").includes(`\`${commit}\`, ${machine},`);
  const text = [
    commands.map((command) => `\`${command}\``).join("\\\n"),
    ...isCommon ? [] : [circumstancesOf(result)],
    ...picture === undefined ? [] : [`![${picture.title}](${picture.path})`],
    ...tables.map(pageTable),
  ].join("\n\n");
  return { text, picture };
}

function pageTable([header = [], ...rows]: Table): string {
  const titles = header.map((title) =>
    title.replace(
      /(?<=^|, )(?:dist\/)?serf(?=$|, )/,
      (name) => PROGRAMS[name] as string,
    )
  );
  return tableText([titles, ...rows]);
}

/**
 * @returns the standard output
 * @throws {Error} unless the command succeeds, and is not stopped
 */
async function run(
  [program = "", ...args]: readonly string[],
  { env = {}, signal }: Partial<RecordOptions> = {},
): Promise<string> {
  const { code, stdout } = await new Deno.Command(
    program === "deno" ? Deno.execPath() : program,
    {
      ...{ args, env, stdin: "null", stdout: "piped", stderr: "inherit" },
      ...(signal && { signal }),
    },
  ).output();
  // A command that was told to stop may print what it has, and end well.
  signal?.throwIfAborted();
  const text = new TextDecoder().decode(stdout);
  if (code === 0) return text;
  throw new Error(
    `'${[program, ...args].join(" ")}' ended with ${code}:\n${text}`,
  );
}
