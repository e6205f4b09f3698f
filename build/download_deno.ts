/**
 * Downloads Deno for other systems from npm, which verifies each file against
 * its hash in `build/deno/package-lock.json`.
 */

import { join } from "node:path";

const LOCKED = new URL("deno/", import.meta.url);
/** What npm calls the systems of `TARGETS`. */
const SYSTEMS: Readonly<Record<string, string>> = {
  linux: "linux",
  macos: "darwin",
  windows: "win32",
};
const NPM = Deno.build.os === "windows" ? "npm.cmd" : "npm";

/** npm could not install Deno. The message contains its reason. */
export class MissingDenoError extends Error {
  override name = "MissingDenoError";
}

/**
 * Returns the Deno executable for a target.
 *
 * @param target a key of `TARGETS`
 * @throws {MissingDenoError} if npm cannot install it
 */
export async function denoFor(target: string): Promise<Uint8Array> {
  const [system = "", cpu = ""] = target.split("-");
  const os = SYSTEMS[system] ?? system;
  const folder = Deno.makeTempDirSync({ prefix: "serf_deno_" });
  try {
    for (const name of ["package.json", "package-lock.json"]) {
      Deno.copyFileSync(new URL(name, LOCKED), join(folder, name));
    }
    const reason = await install(folder, [
      ...[`--os=${os}`, `--cpu=${cpu}`, "--libc=glibc"],
      ...["--ignore-scripts", "--no-audit", "--no-fund", "--no-global"],
    ]);
    const packed = join(folder, "node_modules/@deno");
    const [found] = reason === undefined ? Deno.readDirSync(packed) : [];
    if (!found?.name.startsWith(`${os}-${cpu}`)) {
      throw new MissingDenoError(
        `Cannot download Deno with npm: ${reason ?? "it is too old for --os"}`,
      );
    }
    const name = os === "win32" ? "deno.exe" : "deno";
    return Deno.readFileSync(join(packed, found.name, name));
  } finally {
    Deno.removeSync(folder, { recursive: true });
  }
}

/** Runs `npm ci`, and returns the reason if it fails. */
async function install(
  cwd: string,
  flags: readonly string[],
): Promise<string | undefined> {
  try {
    const { success, stderr } = await new Deno.Command(NPM, {
      args: ["ci", "--loglevel=error", ...flags],
      cwd,
      stdin: "null",
      stdout: "null",
    }).output();
    return success ? undefined : new TextDecoder().decode(stderr).trim();
  } catch (error) {
    if (error instanceof Deno.errors.NotFound) return "it is not installed";
    throw error;
  }
}
