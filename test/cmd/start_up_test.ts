/**
 * Commands should start quickly. The time depends on the machine, but the loaded files do
 * not, so these tests follow the imports and refuse slow ones.
 */

import assert from "node:assert/strict";

const ROOT = new URL("../../", import.meta.url);

/** Statements that load a module before the code runs, unlike `import type`. */
const STATIC_IMPORT = /^(?:import|export)\s+(?!type\b)[^;]*?from\s+"([^"]+)"/gm;

/** Everything that is loaded together with a file: paths from the project's root. */
function loadedWith(path: string, seen: Set<string> = new Set()): Set<string> {
  if (seen.has(path)) return seen;
  seen.add(path);
  if (!path.endsWith(".ts")) return seen;
  const url = new URL(path, ROOT);
  for (
    const [statement, target] of Deno.readTextFileSync(url).matchAll(
      STATIC_IMPORT,
    )
  ) {
    const names = /\{([^}]*)\}/.exec(statement)?.[1] ?? "x";
    const hasValues = names.split(",").some((name) =>
      /^(?!type\b)\w/.test(name.trim())
    );
    if (!hasValues) continue;
    const isFile = (target as string).startsWith(".");
    const next = isFile
      ? new URL(target as string, url).href.slice(ROOT.href.length)
      : target as string;
    loadedWith(next, seen);
  }
  return seen;
}

/** What every command loads. */
const START = ["main.ts", "cmd/mod.ts"];

/** Commands that are calls; the agent itself may take its time. */
const CALLS =
  "event force_leave info join keys leave members monitor query reachability rtt tags"
    .split(" ");

Deno.test("a command loads no engine, no package and no Node module", () => {
  for (const name of [...CALLS, "help", "keygen", "version"]) {
    const loaded = [
      ...START.flatMap((path) => [...loadedWith(path)]),
      ...loadedWith(`cmd/${name}.ts`),
      ...CALLS.includes(name) ? loadedWith("lib/api/rpc_client.ts") : [],
    ];
    const heavy = loaded.filter((path) =>
      !path.endsWith(".ts") ||
      /^lib\/(agent|serf|sim|swim)\/|vivaldi/.test(path)
    );
    assert.deepEqual(heavy, [], name);
    const { size } = new Set(loaded);
    assert.ok(size <= 73, `${name} loads ${size} files`);
  }
});

Deno.test("main.ts loads no command before it knows which one", () => {
  const loaded = (...paths: string[]) =>
    paths.flatMap((path) => [...loadedWith(path)]);
  // What comes before the debugger is shut is what shuts it, and what a launcher needs.
  assert.deepEqual(loaded("main.ts"), [
    "main.ts",
    "lib/platform/debugger_guard.ts",
    "lib/platform/libc.ts",
    "lib/platform/launcher.ts",
    "lib/platform/command_line.ts",
  ]);
  const commands = loaded("cmd/mod.ts")
    .filter((path) => path.startsWith("cmd/"));
  assert.deepEqual([...new Set(commands)].sort(), [
    "cmd/cli/prose.ts",
    "cmd/cli/terminal.ts",
    "cmd/cli/width.ts",
    "cmd/mod.ts",
  ]);
});

Deno.test("loadedWith() follows only imports of values", () => {
  const loaded = loadedWith("lib/rpc/port/server.ts");
  assert.ok(loaded.has("lib/rpc/server_session.ts"));
  assert.ok(loadedWith("lib/selection/re2.ts").has("re2js"), "a package");
  assert.ok(!loaded.has("lib/serf/event.ts"), "an import of types alone");
  assert.ok(!loaded.has("lib/selection/re2.ts"), "an import made later");
});
