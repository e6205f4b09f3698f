/**
 * Builds the program that tests of whole programs start, once for a run of the test command.
 *
 * Where `deno compile` can download its runtime, that is `dist/serf`. Elsewhere `dist/serf` is a
 * self-extracting file, which most users do not get. Tests then run the unpacked output of the
 * compiler (`build/unpacked.ts`), and only those that need a single file get `dist/serf`.
 *
 * An existing build is used again only if it was made here from the same files, at the same
 * commit, with the same Deno. The note beside it tells.
 *
 * An executable that extracts itself would do so in the user's home. Here it
 * gets a directory that is removed after the run.
 */

import { createHash } from "node:crypto";
import { join } from "node:path";
import { commitOf } from "../../build/bundle.ts";
import { isSelfExtracting } from "../../build/self_extracting.ts";
import { filesIn } from "./files_in.ts";
import { commandIn } from "./serf.ts";

const ROOT = join(import.meta.dirname ?? "", "../..");
const EXECUTABLE = Deno.build.os === "windows" ? "dist/serf.exe" : "dist/serf";
const UNPACKED = "dist/unpacked/serf";
const NOTE = join(ROOT, "dist/serf.tested");
/** Everything that a build reads. */
const SOURCES = ["build", "cmd", "deno.json", "deno.lock", "lib", "main.ts"];

/** For the end of a run, by the kind that `serf version` names. */
const KINDS: Readonly<Record<string, string>> = {
  "compiled": "the executable of deno compile",
  "unpacked":
    "the unpacked output of deno compile on a complete Deno, started with 256 open files",
  "self-extracting": "a self-extracting file",
  "npm": "the command of the npm package",
  "source": "the source",
};

/** The program under test, ready to start. */
export class Executable implements Disposable {
  /** Where a self-extracting file is unpacked. */
  readonly #cache = Deno.makeTempDirSync({ prefix: "serf_unpacked_" });
  readonly #command: string;
  readonly #file: string;
  #kind = "";

  private constructor(command: string, file: string) {
    // Some tests start it as another user.
    Deno.chmodSync(this.#cache, 0o755);
    this.#command = command;
    this.#file = file;
  }

  /**
   * Builds the executable, unless SERF_UNDER_TEST names another command, and
   * starts it for the first time.
   *
   * @throws {Error} when it cannot be built or started
   */
  static async prepare(): Promise<Executable> {
    const given = Deno.env.get("SERF_UNDER_TEST")?.trim();
    if (!given) await build();
    const file = given || EXECUTABLE;
    const command = given ||
      (isSelfExtracting(join(ROOT, EXECUTABLE)) ? UNPACKED : EXECUTABLE);
    const executable = new Executable(command, file);
    try {
      const ask = [...commandIn(command), "version", "-format=json"];
      const said = await run(ask, executable.env);
      executable.#kind = /"executable": "(.*)"/.exec(said)?.[1] ?? "";
      return executable;
    } catch (error) {
      executable[Symbol.dispose]();
      throw error;
    }
  }

  /** The variables that tell tests to use it; see `tools/serf.ts`. */
  get env(): Readonly<Record<string, string>> {
    return {
      SERF_UNDER_TEST: this.#command,
      SERF_FILE_UNDER_TEST: this.#file,
      SERF_KIND_UNDER_TEST: this.#kind,
      SERF_CACHE_DIR: this.#cache,
    };
  }

  /** Says what was tested, in whole lines. */
  get description(): string {
    const kind = KINDS[this.#kind] ?? "of an unknown kind";
    const line = `Whole programs: ${this.#command}, ${kind}\n`;
    return this.#file === this.#command
      ? line
      : `${line}Tests that need a single file: ${this.#file}, self-extracting\n`;
  }

  [Symbol.dispose](): void {
    Deno.removeSync(this.#cache, { recursive: true });
  }
}

async function build(): Promise<void> {
  const sources = await hashOfSources();
  if (sources + hashOfBuild() === readNote()) return;
  const compile = [Deno.execPath(), "run", "--quiet", "-A", "build/main.ts"];
  // After a failed smoke test, the tests would get another kind of file and pass.
  await run([...compile, "-unpacked", "-no-trial"]);
  Deno.writeTextFileSync(NOTE, sources + hashOfBuild());
}

function readNote(): string | undefined {
  try {
    return Deno.readTextFileSync(NOTE);
  } catch {
    return undefined;
  }
}

async function hashOfSources(): Promise<string> {
  const hash = createHash("sha256");
  // The script of the unpacked program has absolute paths.
  hash.update(`${ROOT} ${Deno.version.deno} ${await commitOf(ROOT)}`);
  for (const path of SOURCES.flatMap(filesIn)) {
    const bytes = Deno.readFileSync(join(ROOT, path));
    hash.update(`\n${path} ${bytes.length}\n`).update(bytes);
  }
  return hash.digest("hex");
}

function hashOfBuild(): string {
  try {
    const hash = createHash("sha256");
    for (
      const path of [EXECUTABLE, UNPACKED, ...filesIn("dist/unpacked/program")]
    ) {
      hash.update(Deno.readFileSync(join(ROOT, path)));
    }
    return hash.digest("hex");
  } catch {
    return "";
  }
}

/**
 * @returns its output
 * @throws {Error} with the output, unless the command succeeds
 */
async function run(
  [program = "", ...args]: readonly string[],
  env: Readonly<Record<string, string>> = {},
): Promise<string> {
  const { success, stdout, stderr } = await new Deno.Command(program, {
    args,
    cwd: ROOT,
    env,
    stdin: "null",
  }).output();
  const said = new TextDecoder().decode(new Uint8Array([...stdout, ...stderr]));
  if (success) return said;
  throw new Error(`'${[program, ...args].join(" ")}' failed:\n${said.trim()}`);
}
