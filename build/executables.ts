/**
 * Builds executables. The product is the file of `deno compile` (`native.ts`), which needs a
 * download of Deno's small runtime. A self-extracting file (`self_extracting.ts`) carries the same
 * bundle and flags with a complete Deno: the running one, or for other systems one from npm.
 *
 * An executable for this system replaces the previous build only after it passes the quick smoke
 * test (`quick_smoke.ts`).
 */

import { rmSync } from "node:fs";
import { basename, dirname, join, resolve } from "node:path";
import { bundle, commitOf } from "./bundle.ts";
import { denoFor, MissingDenoError } from "./download_deno.ts";
import { compile, DownloadError, TARGETS } from "./native.ts";
import { buildSelfExtracting } from "./self_extracting.ts";
import { smokeTest, SmokeTestError } from "./quick_smoke.ts";
import { buildUnpacked } from "./unpacked.ts";

const ROOT = join(import.meta.dirname ?? "", "..");
/** The key of `TARGETS` for this machine. */
export const HOST_TARGET = [
  Deno.build.os === "darwin" ? "macos" : Deno.build.os,
  Deno.build.arch === "aarch64" ? "arm64" : "x64",
].join("-");

/** Where `buildAll` puts the executable for a target: `dist/serf-windows-x64.exe`. */
export function pathFor(target: string, prefix: string): string {
  return `${prefix}-${target}${isForWindows(target) ? ".exe" : ""}`;
}

/**
 * Returns the path of a self-extracting file. Windows recognises scripts by
 * their suffix.
 */
export function selfExtractingPath(path: string): string {
  return path.replace(/\.exe$/, ".cmd");
}

function isForWindows(target: string): boolean {
  return target.startsWith("windows");
}

/** `any` is a compiled file where that can be built and works, and elsewhere a self-extracting one. */
export type WantedKind = "compiled" | "self-extracting" | "any";

export class Builder implements Disposable {
  /** Links are resolved, because `deno compile` would embed them. macOS has one in this path. */
  readonly #scratch = Deno.realPathSync(
    Deno.makeTempDirSync({ prefix: "serf_build_" }),
  );
  readonly #say: (line: string) => void;
  readonly #skipsSmokeTest: boolean;
  #bundled: Promise<string> | undefined;

  /** @param say gets the name and size of each file, and the reason for a fallback */
  constructor(
    say: (line: string) => void = console.info,
    { skipsSmokeTest = false }: { readonly skipsSmokeTest?: boolean } = {},
  ) {
    this.#skipsSmokeTest = skipsSmokeTest;
    this.#say = say;
  }

  /**
   * Builds one executable.
   *
   * @param output its path; for a self-extracting file for Windows, the suffix
   *   becomes `.cmd`
   * @param target a key of `TARGETS`
   * @throws {DownloadError} if a compiled file is wanted and its runtime cannot
   *   be downloaded
   * @throws {MissingDenoError} if npm cannot install Deno for another system
   * @throws {SmokeTestError} if the last kind of file that may be built does not work
   */
  async build(
    output: string,
    kind: WantedKind,
    target = HOST_TARGET,
  ): Promise<void> {
    if (kind === "self-extracting") {
      return await this.#buildSelfExtracting(output, target);
    }
    const program = await this.#bundle();
    const compilerTarget = target === HOST_TARGET ? undefined : TARGETS[target];
    try {
      await this.#replace(
        output,
        target,
        (path) => compile({ program, output: path, target: compilerTarget }),
      );
    } catch (error) {
      if (kind === "compiled") throw error;
      if (error instanceof DownloadError) {
        this.#say(`${error.message}; building a self-extracting file instead`);
      } else if (error instanceof SmokeTestError) {
        this.#say(`The file of deno compile does not work: ${error.message}`);
        this.#say("Building a self-extracting file instead");
      } else throw error;
      await this.#buildSelfExtracting(output, target);
    }
  }

  /**
   * Builds the executables of several targets, and returns the reason for each
   * target that failed.
   */
  async buildAll(
    prefix: string,
    kind: WantedKind,
    targets: readonly string[] = Object.keys(TARGETS),
  ): Promise<Map<string, string>> {
    const reasons = new Map<string, string>();
    for (const target of targets) {
      try {
        await this.build(pathFor(target, prefix), kind, target);
      } catch (error) {
        if (error instanceof SmokeTestError) {
          this.#say(`The file for ${target} does not work: ${error.message}`);
          reasons.set(target, "its file does not work");
        } else if (
          error instanceof MissingDenoError || error instanceof DownloadError
        ) reasons.set(target, error.message);
        else throw error;
      }
    }
    return reasons;
  }

  /**
   * See `unpacked.ts`.
   *
   * @param folder is recreated
   * @returns the path of the command
   */
  async buildUnpacked(folder: string): Promise<string> {
    rmSync(folder, { recursive: true, force: true });
    return await buildUnpacked(await this.#bundle(), folder);
  }

  async #buildSelfExtracting(output: string, target: string): Promise<void> {
    const program = await this.#bundle();
    const runtime = target === HOST_TARGET
      ? Deno.readFileSync(Deno.execPath())
      : await denoFor(target);
    await this.#replace(
      selfExtractingPath(output),
      target,
      (path) => buildSelfExtracting({ program, output: path, target, runtime }),
    );
  }

  #bundle(): Promise<string> {
    return this.#bundled ??= commitOf(ROOT)
      .then((commit) => bundle({ into: this.#scratch, commit }));
  }

  /**
   * Lets `make` write a temporary file, tries it, and renames it to `output`. The old
   * file may be running, so it cannot be overwritten in place.
   */
  async #replace(
    output: string,
    target: string,
    make: (path: string) => Promise<void>,
  ): Promise<void> {
    const folder = Deno.makeTempDirSync({ dir: dirname(output) });
    let verdict: string | undefined;
    try {
      const path = join(folder, basename(output));
      await make(path);
      if (target === HOST_TARGET && !this.#skipsSmokeTest) {
        verdict = await smokeTest(resolve(path));
      }
      Deno.renameSync(path, output);
    } finally {
      Deno.removeSync(folder, { recursive: true });
    }
    const megabytes = (Deno.statSync(output).size / 1e6).toFixed(1);
    this.#say(`${output}: ${megabytes} MB`);
    if (verdict !== undefined) this.#say(verdict);
  }

  [Symbol.dispose](): void {
    Deno.removeSync(this.#scratch, { recursive: true });
  }
}
