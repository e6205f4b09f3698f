/**
 * Installs the programs that tests need, before a full run.
 *
 * It uses apt-get if that exists and we are root or have sudo without a
 * password. Programs that Debian lacks come from conda-forge into the user's
 * cache, if micromamba exists. Otherwise, or if it fails, the tests that need a missing program
 * are skipped.
 */

import {
  CONDA_FOLDER,
  debianOf,
  describe,
  missingPrograms,
  packagesOf,
  type ProgramName,
} from "./programs.ts";

/** A machine without a network is not to be waited for long. */
const APT_GET = [
  "apt-get",
  "-q",
  ...["-o", "Acquire::Retries=1", "-o", "Acquire::http::Timeout=30"],
  ...["-o", "DPkg::Lock::Timeout=120"],
];

/**
 * Installs the missing programs, as far as possible, and says so.
 *
 * @param isWanted with false it only says what is missing
 */
export async function installMissing(isWanted: boolean): Promise<void> {
  const missing = missingPrograms();
  if (missing.length === 0) return;
  say("Some tests need programs that are not here:", missing);
  if (!isWanted) {
    console.log("They are not installed, because of --no-install.");
    return;
  }
  await installFromDebian(packagesOf(missing));
  await installFromConda(
    missing.filter((name) => debianOf(name) === undefined),
  );
  const left = missingPrograms();
  if (left.length > 0) say("These could not be installed:", left);
}

async function installFromDebian(packages: readonly string[]): Promise<void> {
  if (packages.length === 0) return;
  const asRoot = await wayToRoot();
  if (asRoot === undefined) {
    console.log("Debian's packages take apt-get, and root or sudo.");
    return;
  }
  console.log(`Installing ${packages.join(" ")}`);
  const isUpdated = await succeeds([...asRoot, ...APT_GET, "update"]);
  const install = (names: readonly string[]) =>
    succeeds([
      ...asRoot,
      ...["env", "DEBIAN_FRONTEND=noninteractive"],
      ...[...APT_GET, "install", "-y", "--no-install-recommends", ...names],
    ]);
  // One that this system does not have must not keep out the others.
  if (!await install(packages) && isUpdated) {
    for (const name of packages) await install([name]);
  }
}

async function installFromConda(names: readonly string[]): Promise<void> {
  if (names.length === 0) return;
  if (!await succeeds(["micromamba", "--version"], "null")) return;
  console.log(`Installing ${names.join(" ")} into ${CONDA_FOLDER}`);
  await succeeds([
    ...["micromamba", "create", "--quiet", "--yes", `--prefix=${CONDA_FOLDER}`],
    ...["--override-channels", "--channel=conda-forge", ...names],
  ]);
}

function say(title: string, programs: readonly ProgramName[]): void {
  console.log([title, ...programs.map(describe)].join("\n  "));
}

/**
 * The prefix for commands that need root, if this is Debian and we have the
 * right.
 */
async function wayToRoot(): Promise<string[] | undefined> {
  if (Deno.build.os !== "linux") return undefined;
  if (!await succeeds(["apt-get", "--version"], "null")) return undefined;
  if (Deno.uid() === 0) return [];
  const sudo = ["sudo", "-n"];
  return await succeeds([...sudo, "true"], "null") ? sudo : undefined;
}

async function succeeds(
  [program = "", ...args]: readonly string[],
  output: "null" | "inherit" = "inherit",
): Promise<boolean> {
  try {
    const { success } = await new Deno.Command(program, {
      args,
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
