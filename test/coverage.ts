/**
 * The command `deno task coverage`; see `USAGE`. Deno's own report has a row for each of hundreds
 * of files, and omits the files that no test has loaded.
 */

import { join, relative, sep } from "node:path";
import { tableText } from "../build/markdown.ts";
import { mustRun, ROOT } from "./tools/run.ts";
import { tempFolder } from "./tools/folder.ts";

const REPORT = "coverage/lcov.info";

const LIMITS =
  `Only code that runs from its source files is counted. The executable is not.
Whole agents in virtual time run from a bundle, so they count only for the pure
directories, such as lib/swim. The shares leave out the files that were not loaded,
which include files with only types, and the scripts of the dashboard.`;

const USAGE = `Usage: deno task coverage [PATH ...] [FLAG ...]

Runs deno task test with these arguments (by default the short tier), and prints
the coverage of each folder of lib and cmd that the tests load. ${REPORT}
has each line. A failed test fails the command; low coverage does not.

${LIMITS}`;

/** One file's record in the LCOV format, by key: LF lines found, LH lines hit, and so on. */
type FileRecord = ReadonlyMap<string, string>;

/** Returns the records by the path from the root. */
function recordsOf(lcov: string): Map<string, FileRecord> {
  const records = lcov.split("end_of_record").map((text) =>
    new Map(
      text.matchAll(/^(SF|LF|LH|BRF|BRH):(.*)$/gm)
        .map(([, key = "", value = ""]) => [key, value]),
    )
  );
  return new Map(records.map((record) => [
    relative(ROOT, record.get("SF") ?? ROOT).replaceAll(sep, "/"),
    record,
  ]));
}

/** The directory below `lib`, `lib/parts` or `cmd` that contains a file. */
function folderOf(path: string): string {
  const depth = path.startsWith("lib/parts/") ? 3 : 2;
  return path.split("/").slice(0, -1).slice(0, depth).join("/");
}

/** @param files has `undefined` for a file that was not loaded */
function rowOf(
  name: string,
  files: readonly (FileRecord | undefined)[],
): string[] {
  const sum = (key: string) =>
    files.reduce((total, file) => total + Number(file?.get(key) ?? 0), 0);
  const share = (hit: string, found: string) =>
    sum(found) === 0 ? "-" : `${(100 * sum(hit) / sum(found)).toFixed(1)} %`;
  const loaded = files.filter((file) => file !== undefined);
  return [
    name,
    share("LH", "LF"),
    share("BRH", "BRF"),
    `${loaded.length} of ${files.length}`,
  ];
}

function* sourcesIn(folder: string): Generator<string> {
  for (const { name, isDirectory } of Deno.readDirSync(join(ROOT, folder))) {
    if (isDirectory) yield* sourcesIn(`${folder}/${name}`);
    else if (/(?<!\.d)\.[jt]s$/.test(name)) yield `${folder}/${name}`;
  }
}

function tableOf(lcov: string): string {
  const records = recordsOf(lcov);
  const paths = [...sourcesIn("cmd"), ...sourcesIn("lib")];
  const folders = [...Map.groupBy(paths, folderOf)]
    .filter(([, paths]) => paths.some((path) => records.has(path)))
    .sort(([a], [b]) => a.localeCompare(b));
  return tableText([
    ["folder", "lines", "branches", "files loaded"],
    ...[...folders, ["all", paths] as const].map(([name, paths]) =>
      rowOf(name, paths.map((path) => records.get(path)))
    ),
  ]);
}

async function main(args: readonly string[]): Promise<number> {
  if (args.includes("--help") || args.includes("-h")) {
    console.info(USAGE);
    return 0;
  }
  // Ctrl-C also reaches the test command. This process waits for it, and then cleans up.
  Deno.addSignalListener("SIGINT", () => {});
  using profiles = tempFolder({});
  const { code } = await new Deno.Command(Deno.execPath(), {
    args: [
      ...["run", "-A", "test/run.ts", ...args],
      ...[`--coverage=${profiles.path}`, "--coverage-raw-data-only"],
    ],
    cwd: ROOT,
  }).spawn().status;
  // No test was run, and the test command has said why.
  if ([...Deno.readDirSync(profiles.path)].length === 0) return code;
  const report = join(ROOT, REPORT);
  Deno.mkdirSync(join(report, ".."), { recursive: true });
  // Tests also run temporary scripts, whose source is gone by now.
  const sources = new URL("../", import.meta.url).href;
  mustRun([
    ...[Deno.execPath(), "coverage", "--lcov", `--output=${report}`],
    `--include=^${sources.replaceAll(/[.+*?()|[\]{}^$]/g, "\\$&")}(lib|cmd)/`,
    profiles.path,
  ]);
  console.info(`\n${tableOf(Deno.readTextFileSync(report))}\n\n${LIMITS}`);
  return code;
}

Deno.exit(await main(Deno.args));
