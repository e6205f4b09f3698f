/**
 * A self-extracting executable for tests, and ways to start it.
 *
 * Each test file has one in an empty directory that all users can read and only we can
 * write. It is a copy of the program under test, or built if that is none.
 */

import { join } from "node:path";
import { type Outcome, ROOT, run } from "../tools/run.ts";
import { SERF_FILE } from "../tools/serf.ts";
import { unpacksItself } from "../tools/single_file.ts";

/** Nobody in particular, as everywhere on Linux. */
export const NOBODY = 65_534;
/** Directories where a system keeps its programs, and none of ours. */
const SYSTEM_PATH = "/usr/bin:/bin";

export interface StartOptions {
  /** All variables; PATH has what the system brings unless given. */
  readonly env?: Readonly<Record<string, string>>;
  readonly cwd?: string;
  /** Starts it as `NOBODY`; wants to be root. */
  readonly asNobody?: boolean;
  /** Command line to put before it, such as `unshare -m`. */
  readonly before?: readonly string[];
  readonly stdin?: "null" | "piped";
}

/** Why a test that wants another user, or a file system of its own, cannot be done. */
export const NEEDS_ROOT = Deno.build.os === "linux" && Deno.uid() === 0
  ? undefined
  : "wants root on Linux";

/** The built executable and a place for what its starts leave behind. */
export class Workshop implements Disposable {
  readonly executable: string;
  readonly #folder: string;
  #count = 0;
  #unpacked: Promise<unknown> | undefined;

  private constructor(folder: string) {
    this.#folder = folder;
    this.executable = join(folder, "bin/serf");
  }

  static async open(): Promise<Workshop> {
    const folder = Deno.makeTempDirSync({ prefix: "serf_build_test_" });
    Deno.chmodSync(folder, 0o755);
    const shop = new Workshop(folder);
    if (unpacksItself()) {
      Deno.mkdirSync(join(folder, "bin"));
      Deno.copyFileSync(SERF_FILE[0], shop.executable);
      return shop;
    }
    const { code, stderr } = await run([
      ...[Deno.execPath(), "run", "--quiet", "-A", join(ROOT, "build/main.ts")],
      ...["--self-extracting", "--no-trial", `--output=${shop.executable}`],
    ]);
    if (code !== 0) throw new Error(stderr);
    return shop;
  }

  /** A path where nothing is yet, with a blank in it. */
  place(): string {
    return join(this.#folder, `place ${++this.#count}`);
  }

  /** A new directory of that mode. */
  folder(mode = 0o755): string {
    const path = this.place();
    Deno.mkdirSync(path);
    Deno.chmodSync(path, mode);
    return path;
  }

  /**
   * Makes a place as a first start leaves it, by a copy, which takes a tenth of the time.
   *
   * @returns the unpacked directory in it
   */
  async unpackInto(cache: string): Promise<string> {
    const model = join(this.#folder, "unpacked");
    this.#unpacked ??= this.run(["version"], {
      env: { SERF_CACHE_DIR: model },
    });
    await this.#unpacked;
    Deno.mkdirSync(cache, { recursive: true });
    await run(["cp", "-a", `${model}/.`, cache]);
    return unpackedIn(cache);
  }

  /** Removes all these places; a start leaves more than 100 MB. */
  tidy(): void {
    for (const name of namesIn(this.#folder)) {
      if (["bin", "unpacked"].includes(name)) continue;
      Deno.removeSync(join(this.#folder, name), { recursive: true });
    }
  }

  start(
    args: readonly string[],
    options: StartOptions = {},
    executable = this.executable,
  ): Deno.ChildProcess {
    const { env, cwd = "/", asNobody, before = [], stdin = "null" } = options;
    const asUser = [`--reuid=${NOBODY}`, `--regid=${NOBODY}`, "--clear-groups"];
    const line = [
      ...before,
      ...(asNobody ? ["setpriv", ...asUser] : []),
      executable,
      ...args,
    ];
    return new Deno.Command(line[0] as string, {
      args: line.slice(1),
      clearEnv: true,
      env: { PATH: SYSTEM_PATH, ...env },
      cwd,
      stdin,
      stdout: "piped",
      stderr: "piped",
    }).spawn();
  }

  async run(
    args: readonly string[],
    options: StartOptions = {},
    executable = this.executable,
  ): Promise<Outcome> {
    const child = this.start(args, options, executable);
    if (options.stdin === "piped") await child.stdin.close();
    const { code, stdout, stderr } = await child.output();
    const text = (bytes: Uint8Array) => new TextDecoder().decode(bytes);
    return { code, stdout: text(stdout), stderr: text(stderr) };
  }

  [Symbol.dispose](): void {
    Deno.removeSync(this.#folder, { recursive: true });
  }
}

/** Names in a directory, in order. */
export function namesIn(path: string): string[] {
  return [...Deno.readDirSync(path)].map(({ name }) => name).sort();
}

/** The one directory that was unpacked below a cache directory. */
export function unpackedIn(cache: string): string {
  const names = namesIn(cache);
  if (names.length !== 1) throw new Error(`Not one directory: ${names}`);
  return join(cache, names[0] as string);
}
