/** The list of releases, the recordings of the last one, and the program of each. */

import { run } from "../tools/run.ts";
import assert from "node:assert/strict";
import { pathToFileURL } from "node:url";
import { lacks } from "../tools/programs.ts";

const FOLDER = import.meta.dirname ?? "";

export type Program = readonly [path: string, ...args: string[]];

/** The release whose interface, responses and programs are recorded, and promised. */
export const LAST_RELEASE = "cd4e7e1";

/** The commits of all releases, oldest first. The files that they store must open. */
export const RELEASES: readonly string[] = [
  "e901f2f",
  "4d971d7",
  "ea336f8",
  "276e419",
  "ade7060",
  "10dfaf4",
  "12b2982",
  "fc65753",
  "981f77a",
  "e94782d",
  "f45a4df",
  "963e507",
  "60c679b",
  "f53a4a3",
  "9984021",
  "ca671f5",
  "9eda123",
  "9770a4c",
  "1f131ee",
  LAST_RELEASE,
];

/**
 * The path of a recording of the last release.
 *
 * @param name such as `errors.json` or `programs/http.ts`
 */
export function recordedPath(name: string): string {
  return `${FOLDER}/${LAST_RELEASE}/${name}`;
}

/** Reads a recording of the last release that is in JSON. */
export function readRecorded<Content>(name: string): Content {
  return JSON.parse(Deno.readTextFileSync(recordedPath(name)));
}

/** The programs that need no agent. */
export const SELF_CONTAINED: readonly string[] = [
  "programs/embed.ts",
  "programs/engine.ts",
  "programs/sim.ts",
];

/**
 * Copies the programs of the last release into a project outside of this repository. Checks their
 * types there, and runs those that need no agent. Nothing is downloaded.
 */
export async function checkPrograms(project: string): Promise<void> {
  const programs = [...Deno.readDirSync(recordedPath("programs"))]
    .map(({ name }) => `programs/${name}`);
  Deno.mkdirSync(`${project}/programs`);
  for (const path of programs) {
    Deno.copyFileSync(recordedPath(path), `${project}/${path}`);
  }
  const deno = async (...args: readonly string[]): Promise<void> => {
    const options = { cwd: project, env: { NO_COLOR: "1" } };
    const { code, stderr } = await run([Deno.execPath(), ...args], options);
    assert.equal(code, 0, `deno ${args.join(" ")}\n${stderr}`);
  };
  await deno("check", "--cached-only", ...programs);
  for (const program of SELF_CONTAINED) {
    await deno("run", "--cached-only", "-A", program);
  }
}

/** Whether the history of the repository has a release. */
export async function hasRelease(release: string): Promise<boolean> {
  return !lacks("git") && await git("cat-file", "-e", release);
}

/** The program of a release. It runs from its source, which comes from the history. */
export class ReleasedProgram implements AsyncDisposable {
  readonly #source: string;

  private constructor(source: string) {
    this.#source = source;
  }

  static async of(release: string): Promise<ReleasedProgram> {
    const source = Deno.makeTempDirSync({ prefix: "serf_release_" });
    assert.ok(await git("worktree", "add", "--detach", source, release));
    return new ReleasedProgram(source);
  }

  /**
   * The address of one of its modules, for `import`.
   *
   * @param path such as `lib/engine.ts`
   */
  moduleUrl(path: string): string {
    return pathToFileURL(`${this.#source}/${path}`).href;
  }

  get program(): Program {
    const source = this.#source;
    return [
      Deno.execPath(),
      ...["run", "--quiet", "-A", `--config=${source}/deno.json`],
      `${source}/main.ts`,
    ];
  }

  async [Symbol.asyncDispose](): Promise<void> {
    await git("worktree", "remove", "--force", this.#source);
  }
}

async function git(...args: readonly string[]): Promise<boolean> {
  const { success } = await new Deno.Command("git", {
    args: ["-C", FOLDER, ...args],
    stdout: "null",
    stderr: "null",
  }).output();
  return success;
}
