/**
 * Decides which files a run of the test command includes, which of them share a process, and in
 * which order they begin.
 *
 * To start a process and load the program costs more than most files of the short tier, so the
 * files of one area share a process. Long jobs come first, so that none is left at the end.
 */

import { whyNotOnWindows } from "./not_on_windows.ts";
import {
  addsNetwork,
  isWithin,
  needsBrowser,
  projectPathOf,
  textOf,
  type Tier,
  tierOf,
} from "./tiers.ts";
import { keyOf, TIMES } from "./times.ts";
import { filesIn } from "./tools/files_in.ts";

/** How many files share a process. `freeAddress()` has 297 ports for all of them. */
const SHARING_MAX = 16;
/** Such as `test/serf` or `test/parts/http`. */
const AREA = /^(?:test\/parts\/[^/]+|(?:test|lab)\/[^/]+|test|lab)(?=\/)/;
/** Where examples are looked for. */
const DOCUMENTED = ["lib", "docs/reference/library.md"];

/** Which tiers a run includes. */
export type Scope = "short" | "long" | "all";

/** Files that one process runs. */
export interface Job {
  /** The file, or the area of several, such as `test/serf 2/4`. */
  readonly name: string;
  readonly tier: Tier;
  readonly files: readonly string[];
}

/** What a run includes. */
export interface Plan {
  /** In the order in which they begin. */
  readonly jobs: readonly Job[];
  /** Files whose documentation has examples. They belong to the long tier. */
  readonly examples: readonly string[];
  /** The files with tests that the scope leaves out. */
  readonly omitted: readonly string[];
  /** The files that a run of only the short tier leaves out on Windows. */
  readonly unportable: readonly string[];
}

/**
 * Finds the files at or below the given paths; without paths, all of them.
 */
export function planOf(
  paths: readonly string[],
  scope: Scope,
  os: typeof Deno.build.os = Deno.build.os,
): Plan {
  const given = paths.length === 0 ? ["test", "lab", ...DOCUMENTED] : paths;
  const isDocumented = (path: string) =>
    DOCUMENTED.some((place) => isWithin(path, place));
  const files = new Set(
    given.filter((path) => !isDocumented(path)).flatMap(testFilesIn).sort(),
  );
  const all = [...files].map((file): Job => ({
    name: file,
    tier: tierOf(file),
    files: [file],
  }));
  const isIncluded = ({ tier }: Job) =>
    scope === "all" || (tier === "short") === (scope === "short");
  const included = all.filter(isIncluded);
  const isPortable = ({ name }: Job) =>
    os !== "windows" || scope !== "short" ||
    whyNotOnWindows(name) === undefined;
  return {
    jobs: joinShortFiles(included.filter(isPortable)).sort((a, b) =>
      timeOf(b) - timeOf(a) || b.files.length - a.files.length
    ),
    examples: scope === "short"
      ? []
      : given.filter(isDocumented).flatMap(filesIn).filter(hasExample),
    omitted: all.filter((job) => !isIncluded(job)).map(({ name }) => name),
    unportable: included.filter((job) => !isPortable(job))
      .map(({ name }) => name),
  };
}

/** Divides the short files of each area evenly among as few processes as possible. */
function joinShortFiles(jobs: readonly Job[]): Job[] {
  const areaOf = ({ name, tier }: Job) =>
    tier === "short" && AREA.exec(projectPathOf(name))?.[0] || name;
  return [...Map.groupBy(jobs, areaOf)].flatMap(([area, jobs]) => {
    if (jobs.length === 1) return jobs;
    const count = Math.ceil(jobs.length / SHARING_MAX);
    return Array.from({ length: count }, (_, part): Job => ({
      name: count === 1 ? area : `${area} ${part + 1}/${count}`,
      tier: "short",
      files: jobs.filter((_, i) => i % count === part).map(({ name }) => name),
    }));
  });
}

/** Seconds; 0 for a job that is short or new. */
function timeOf({ name }: Job): number {
  return TIMES[keyOf(name)] ?? 0;
}

/** The files with tests at or below `path`, or `path` itself if it is a file. */
function testFilesIn(path: string): string[] {
  return filesIn(path).filter((file) =>
    file === path || file.endsWith("_test.ts")
  );
}

function hasExample(file: string): boolean {
  const text = textOf(file);
  // Deno refuses a file that cannot be read.
  return text === "" || /^(?: *\* )?```ts$/m.test(text);
}

/**
 * Divides jobs into groups that must not run at the same time. Chromium aborts its requests whenever
 * an address of the machine comes or goes, even requests to loopback, and a page whose scripts are
 * aborted stays empty. So the tests with a browser run last, and those that also add a network run
 * alone.
 */
export function phasesOf(jobs: readonly Job[]): Job[][] {
  const browsing = jobs.filter(({ files }) => files.some(needsBrowser));
  const alone = browsing.filter(({ files }) => files.some(addsNetwork));
  return [
    jobs.filter((job) => !browsing.includes(job)),
    ...alone.map((job) => [job]),
    browsing.filter((job) => !alone.includes(job)),
  ];
}
