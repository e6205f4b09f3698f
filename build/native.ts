/**
 * Builds executables with `deno compile`, which downloads a runtime once for each target,
 * unless DENORT_BIN names one.
 *
 * The cache for compiled code is off: executables keep it under a predictable name in the
 * directory for temporary files, where any user of a shared machine could plant code for an
 * agent that runs as root. Without it, the start of an agent takes more CPU time than with the
 * self-extracting file.
 */

import { dirname, join } from "node:path";
import { ALL_FILES } from "./bundle.ts";
import { V8_FLAGS } from "./v8_flags.ts";
import { denoFlags } from "./permissions.ts";
import { runDeno } from "./run_deno.ts";

/** The possible targets: our names, and those of the compiler. */
export const TARGETS: Readonly<Record<string, string>> = {
  "linux-x64": "x86_64-unknown-linux-gnu",
  "linux-arm64": "aarch64-unknown-linux-gnu",
  "macos-x64": "x86_64-apple-darwin",
  "macos-arm64": "aarch64-apple-darwin",
  "windows-arm64": "aarch64-pc-windows-msvc",
  "windows-x64": "x86_64-pc-windows-msvc",
};

/** The runtime could not be downloaded. */
export class DownloadError extends Error {
  override name = "DownloadError";

  constructor(reason: string) {
    super(
      `Deno's runtime for executables cannot be downloaded here (${reason})`,
    );
  }
}

/**
 * Runs `deno compile`.
 *
 * @throws {DownloadError} if the runtime cannot be downloaded
 */
export async function compile({ program, output, target, runtime }: {
  /** The entry point of the bundle. */
  readonly program: string;
  readonly output: string;
  /** A value of `TARGETS`; for this machine unless given. */
  readonly target?: string | undefined;
  /** A file that takes the place of the runtime. */
  readonly runtime?: string;
}): Promise<void> {
  try {
    await runDeno(
      [
        ...["compile", "--no-check", "--no-code-cache"],
        ...denoFlags(),
        V8_FLAGS,
        `--include=${join(dirname(program), ALL_FILES)}`,
        ...(target === undefined ? [] : ["--target", target]),
        ...["--output", output, program],
      ],
      ".",
      runtime === undefined ? {} : { DENORT_BIN: runtime },
    );
  } catch (error) {
    const reason = downloadProblem((error as Error).message);
    throw reason === undefined ? error : new DownloadError(reason);
  }
}

/**
 * @param stderr the output of `deno compile`
 * @returns why the download failed; `undefined` when something else did
 */
export function downloadProblem(stderr: string): string | undefined {
  if (!stderr.includes("Setting up base binary")) return undefined;
  const [, url, cause] =
    /error sending request for url \((\S+)\): (.*)$/m.exec(stderr) ?? [];
  return url === undefined ? "its download failed" : `${url}: ${cause}`;
}
