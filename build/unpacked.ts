/**
 * Makes the output of `deno compile` runnable where Deno's small runtime cannot be downloaded,
 * for tests and measurements.
 *
 * The compiler gets the running Deno in the place of that runtime. The result would not run
 * our program, so it is taken apart, and a script starts its files with its permissions and
 * flags. Only the runtime is not the one that users get:
 *
 *     FOLDER/serf        the script
 *     FOLDER/program/    the embedded files
 *     FOLDER/runtime/    a copy of Deno, and what makes it behave like the small run-time
 *     FOLDER/cache/      what Deno has found out about the imports of these files
 *
 * `deno run` differs in that it reads all files at its start, removes a carriage return from
 * the end of an argument, accepts arguments that are not UTF-8, and listens for SIGUSR1. The
 * script hides all variables that a launcher hides, although the small runtime obeys some of them.
 */

import { join, resolve } from "node:path";
import {
  HIDDEN_VARIABLES,
  KEPT_PREFIX,
  LAUNCHER_VARIABLES,
} from "../lib/platform/launcher.ts";
import { ALL_FILES, bundle } from "./bundle.ts";
import { readEmbedded } from "./embedded.ts";
import { compile } from "./native.ts";

/**
 * @param program the entry point of the bundle
 * @param folder must not exist
 * @returns the path of the script
 */
export async function buildUnpacked(
  program: string,
  folder: string,
): Promise<string> {
  const at = (...names: string[]) => resolve(folder, ...names);
  Deno.mkdirSync(folder);
  const compiled = at("compiled");
  await compile({ program, output: compiled, runtime: Deno.execPath() });
  const { entry, files, flags } = readEmbedded(Deno.readFileSync(compiled));
  Deno.removeSync(compiled);
  Deno.mkdirSync(at("program"));
  for (const [name, bytes] of files) {
    Deno.writeFileSync(at("program", name), bytes);
  }
  const preload = await bundle({
    entry: join("build", "unpacked_preload.ts"),
    into: at("runtime"),
  });
  // Under this name, `ps` shows it as it shows the executable.
  Deno.copyFileSync(Deno.execPath(), at("runtime", "serf"));
  const script = scriptOf(at("cache"), [
    at("runtime", "serf"),
    "run",
    "--quiet",
    // The small runtime looks for no project, and loads only what is embedded.
    ...["--no-config", "--no-lock", "--no-remote", "--no-npm"],
    `--preload=${preload}`,
    // It needs no permission to load these files.
    `--preload=${at("program", ALL_FILES)}`,
    ...flags,
    at("program", entry),
  ]);
  Deno.writeTextFileSync(at("serf"), script, { mode: 0o755 });
  return at("serf");
}

function scriptOf(cache: string, command: readonly string[]): string {
  const kept = HIDDEN_VARIABLES.map((name) =>
    `[ -z "\${${name}+x}" ] || export ${KEPT_PREFIX}${name}="$${name}"`
  );
  const { kind, program } = LAUNCHER_VARIABLES;
  return `#!/bin/sh
# Runs what \`deno compile\` has embedded; see build/unpacked.ts.
${kept.join("\n")}
unset ${HIDDEN_VARIABLES.join(" ")}
export ${kind}=unpacked ${program}="$0"
export DENO_DIR=${quoted(cache)} DENO_DISABLE_NODE_SHIM=1 DENO_NO_UPDATE_CHECK=1
# The small run-time ignores it.
unset OTEL_DENO
exec ${command.map(quoted).join(" \\\n  ")} "$@"
`;
}

function quoted(word: string): string {
  return `'${word.replaceAll("'", `'\\''`)}'`;
}
