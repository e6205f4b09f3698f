/**
 * Installs the programs that the long tier needs.
 *
 * Only root installs Debian's packages, through `install_packages.sh`, which starts no
 * service. Other users get the command to copy; this file never runs sudo. Programs that
 * Debian lacks come from conda-forge into the user's cache, if micromamba exists. Tests
 * that need a program that is still missing are skipped, which fails a run in CI (`skips.ts`).
 */

import { existsSync } from "node:fs";
import {
  CONDA_FOLDER,
  debianOf,
  describe,
  has,
  howToInstall,
  INSTALLER,
  isDebian,
  packagesOf,
  type ProgramName,
} from "./tools/programs.ts";

const ROOT = new URL("..", import.meta.url);

/** Installs the missing programs as far as it may, and lists the rest. */
export async function installMissing(
  missing: readonly ProgramName[],
): Promise<void> {
  if (missing.length === 0) return;
  await installFromDebian(packagesOf(missing));
  await installFromConda(
    missing.filter((name) => debianOf(name) === undefined),
  );
  const left = missing.filter((name) => !has(name));
  if (left.length > 0) say("These programs are not installed:", left);
}

async function installFromDebian(packages: readonly string[]): Promise<void> {
  if (packages.length === 0 || !isDebian() || Deno.uid() !== 0) return;
  console.log(`Installing ${packages.join(" ")}`);
  await succeeds(["sh", INSTALLER, ...packages]);
}

async function installFromConda(names: readonly string[]): Promise<void> {
  if (names.length === 0 || !await hasMicromamba()) return;
  console.log(`Installing ${names.join(" ")} into ${CONDA_FOLDER}`);
  // `create` would remove the programs that are already there.
  const verb = existsSync(`${CONDA_FOLDER}/conda-meta`) ? "install" : "create";
  await succeeds([
    ...["micromamba", verb, "--quiet", "--yes", `--prefix=${CONDA_FOLDER}`],
    ...["--override-channels", "--channel=conda-forge", ...names],
  ]);
}

export function hasMicromamba(): Promise<boolean> {
  return succeeds(["micromamba", "--version"], "null");
}

function say(title: string, programs: readonly ProgramName[]): void {
  console.log([title, ...programs.map(describe)].join("\n  "));
  for (const line of howToInstall(programs)) console.log(line);
}

async function succeeds(
  [program = "", ...args]: readonly string[],
  output: "null" | "inherit" = "inherit",
): Promise<boolean> {
  try {
    const { success } = await new Deno.Command(program, {
      args,
      cwd: ROOT,
      stdin: "null",
      stdout: output,
      stderr: output,
    }).spawn().status;
    return success;
  } catch (error) {
    if (!(error instanceof Deno.errors.NotFound)) throw error;
    return false;
  }
}
