/** The directories of releases, and their programs. */

import { run } from "../tools/run.ts";
import assert from "node:assert/strict";
import { existsSync } from "node:fs";
import { pathToFileURL } from "node:url";
import { lacks } from "../tools/programs.ts";

const FOLDER = import.meta.dirname ?? "";

export type Program = readonly [path: string, ...args: string[]];

/** The commit of the release before this one; `undefined` for the first. */
export function releaseBefore(release: string): string | undefined {
  const path = `${FOLDER}/${release}/surface.json`;
  return JSON.parse(Deno.readTextFileSync(path)).after;
}

/**
 * The path of a release's file or directory. A release without it uses that of the nearest earlier
 * release. If no release has it, the path does not exist.
 *
 * @param name such as `errors.json`, `stored` or `programs/http.ts`
 */
export function recordedPath(release: string, name: string): string {
  const path = `${FOLDER}/${release}/${name}`;
  const before = existsSync(path) ? undefined : releaseBefore(release);
  return before === undefined ? path : recordedPath(before, name);
}

/** A file of each release, by its commit. */
export function readReleases<Content>(
  file: string,
): readonly (readonly [release: string, Content])[] {
  return [...Deno.readDirSync(FOLDER)].filter(({ isDirectory }) => isDirectory)
    .map(({ name }) => name).sort()
    .map((name) => [
      name,
      JSON.parse(Deno.readTextFileSync(recordedPath(name, file))),
    ]);
}

/** The programs that need no agent. */
export const SELF_CONTAINED: RegExp = /\/(embed|engine)\.ts$/;

/**
 * Copies the programs of some releases into a project outside of this repository. Checks their
 * types there, and runs those that need no agent. Nothing is downloaded.
 */
export async function checkPrograms(
  project: string,
  releases: readonly string[],
): Promise<void> {
  const programs = releases.flatMap((release) => {
    const source = recordedPath(release, "programs");
    Deno.mkdirSync(`${project}/${release}`);
    return [...Deno.readDirSync(source)].map(({ name }) => {
      Deno.copyFileSync(`${source}/${name}`, `${project}/${release}/${name}`);
      return `${release}/${name}`;
    });
  });
  const deno = async (...args: readonly string[]): Promise<void> => {
    const options = { cwd: project, env: { NO_COLOR: "1" } };
    const { code, stderr } = await run([Deno.execPath(), ...args], options);
    assert.equal(code, 0, `deno ${args.join(" ")}\n${stderr}`);
  };
  await deno("check", "--cached-only", ...programs);
  for (const program of programs.filter((path) => SELF_CONTAINED.test(path))) {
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
