/**
 * Makes what the npm package has besides its `package.json`: `npm pack` calls it.
 *
 *     dist/npm/lib       the library for Node, Bun and Deno
 *     dist/npm/program   what the command starts (`packaging/npm/serf`, `packaging/npm/windows.cjs`)
 *
 * Measured: an agent that npm has installed costs the same time and memory as the single file.
 */

import { join } from "node:path";
import { STEERING_VARIABLES } from "../lib/platform/launcher.ts";
import { bundle, commitOf } from "./bundle.ts";
import { CACHED_AGENT_FLAG, ENGINE_FLAGS } from "./engine.ts";
import { writeLibrary } from "./library.ts";
import { denoFlags } from "./permissions.ts";
import { startScript } from "./start_script.ts";

const ROOT = join(import.meta.dirname ?? "", "..");
const INTO = join(ROOT, "dist/npm");

Deno.mkdirSync(INTO, { recursive: true });
Deno.removeSync(INTO, { recursive: true });
const { exports } = JSON.parse(
  Deno.readTextFileSync(join(ROOT, "deno.json")),
) as { readonly exports: Readonly<Record<string, string>> };
const entries = Object.values(exports).map((path) => path.replace("./", ""));
writeLibrary(ROOT, entries, INTO);
const program = join(INTO, "program");
await bundle({ into: program, commit: await commitOf(ROOT) });
for (const part of ["own", "run"]) {
  const text = startScript(`@${part.toUpperCase()}@\n`);
  Deno.writeTextFileSync(join(program, `${part}.sh`), text);
}
Deno.writeTextFileSync(
  join(program, "start.json"),
  JSON.stringify({
    flags: denoFlags(),
    engine: ENGINE_FLAGS,
    agentEngine: `${ENGINE_FLAGS},${CACHED_AGENT_FLAG}`,
    variables: STEERING_VARIABLES,
  }),
);
