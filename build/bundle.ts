/**
 * Bundles the program with its packages into plain JavaScript files.
 *
 * The bundle is split at each `import()`, so that a command loads only what it needs. In a
 * single file, which is also what `deno compile --bundle` makes, every command would load the
 * agent: `serf version` took three times as long. But Deno takes about 0.3 ms to find, check
 * and link each file, so modules that are loaded together are in one:
 *
 *     start ──▶ program ──▶ client       commands that only talk to an agent
 *                      ├──▶ common       what `query` and other quick commands need on top
 *                      ├──▶ shared       what several commands and parts need
 *                      └──▶ agent ──▶ later   doctor, views, checks: when asked for
 *
 * The bundler does so only if the entry point awaits nothing at its top level. The code is
 * minified, which saves each agent about 2 MB of memory and 4 ms of its start.
 */

import { createRequire, isBuiltin } from "node:module";
import { dirname, join, resolve } from "node:path";
import { fileURLToPath } from "node:url";
import {
  type ChunkingContext,
  type CodeSplittingGroup,
  type Plugin,
  rolldown,
} from "rolldown";
import { esmExternalRequirePlugin, replacePlugin } from "rolldown/plugins";
import { notices } from "./bill_of_materials.ts";
import { runDeno } from "./run_deno.ts";

const ROOT = Deno.realPathSync(join(import.meta.dirname ?? "", ".."));

/**
 * Returns the groups of modules that are joined into one file each. A group
 * contains its modules and everything that they import, except what an earlier
 * group already contains.
 */
function joinedFiles(): CodeSplittingGroup[] {
  let shared: Set<string> | undefined;
  const isLate = modules(
    "lib/agent/forced_leaves",
    "lib/agent/providers/resolve",
    "lib/agent/providers/dns",
    "lib/views/view_driver",
    "lib/parts/why/agent_doctor",
  );
  return [
    // The entry point shares the launcher with the agent, and must not load the agent for it.
    {
      name: "program",
      test: modules("cmd/mod", "lib/kit/version", "lib/platform/launcher"),
    },
    {
      name: "client",
      test: modules(
        ...["cmd/event", "cmd/info", "cmd/leave", "cmd/members", "cmd/query"],
        "lib/api/rpc_client",
        // These are loaded on demand, and would otherwise pull in the agent.
        ...["lib/net/retry_refused", "lib/net/resolve"],
      ),
    },
    {
      name: "common",
      test: modules(
        ...["cmd/query/targets", "cmd/query/results", "lib/api/query_results"],
        // `check`, `join`, `metrics`, `reload` and `tags` need nothing else of the shared file.
        ...["lib/net/seed_scheme", "lib/agent/metrics_text"],
        ...["lib/agent/reload_result", "lib/agent/runtime_path"],
        ...[
          "lib/disk/paths",
          "lib/kit/service_tags",
          "lib/parts/checks/requests",
        ],
      ),
    },
    {
      debugName: "shared",
      name: (id, context) =>
        (shared ??= sharedModules(context)).has(id) ? "shared" : null,
    },
    {
      name: "agent",
      // This group includes the parts that every agent opens.
      test: modules(
        "cmd/agent",
        "lib/parts/handlers/open",
        "lib/parts/journal/open",
        "lib/parts/plugins/open",
        "lib/parts/telemetry/open",
        "lib/parts/tokens/open",
      ),
    },
    {
      name: "http_port",
      // This group includes the endpoints of parts. The code for Consul's API
      // is loaded on its first request. On Windows, an id has backslashes.
      test: (id) =>
        /\/lib\/parts\/(http\/(\w+|routes\/[a-z]+)|\w+\/endpoints)\.ts$/
          .test(id.replaceAll("\\", "/")),
      // Other ports need some of it, too.
      includeDependenciesRecursively: false,
    },
    {
      debugName: "later",
      name: (id, context) =>
        isLate(id) || isPartOnDemand(id, context) ? "later" : null,
    },
  ];
}

/**
 * Files that a running agent may need at any time, even after an upgrade has
 * removed them from disk. Their importers make Deno read them at the start.
 */
const READ_EARLY = ["later", "re2", "files"];
const READERS = ["agent", "later", "http_port"];

/**
 * The names of functions and classes make the stack of an unexpected error readable, for 6 %
 * more code. Private methods still lose theirs.
 */
const KEPT_NAMES = { function: true, class: true };

/**
 * A file of the bundle that references all other files without running them.
 *
 * Before the program starts, Deno reads every file that it finds in an
 * `import()`, so the other files hide most of these names (`lateReader`). Two
 * users need the full list: `deno compile`, which embeds only the files that it
 * finds, and the launchers for Windows, where the program cannot keep the right
 * to read its own files (`permissions.ts`).
 */
export const ALL_FILES = "all.js";

export interface BundleOptions {
  /** The entry module. The default is `main.ts`. */
  readonly entry?: string;
  readonly into: string;
  readonly commit?: string | undefined;
  /** Gets the path of each file that the bundle is made of. */
  readonly onSource?: (path: string) => void;
}

/** Writes the bundle and its licences, and returns the path of its entry file. */
export async function bundle(options: BundleOptions): Promise<string> {
  const { entry = "main.ts", into, commit, onSource } = options;
  // Download the npm packages into Deno's cache.
  await runDeno(["cache", "--quiet", "--frozen", "main.ts"], ROOT);
  await using build = await rolldown({
    input: { start: resolve(ROOT, entry) },
    // Otherwise every file would import a Node module, which adds 40 ms to each
    // start.
    platform: "neutral",
    tsconfig: false,
    preserveEntrySignatures: "allow-extension",
    experimental: { importAttributes: true },
    // Every warning fails the build, and a slow disk would cause one about timings.
    checks: { ineffectiveDynamicImport: false, bundlerTimings: false },
    plugins: [
      resolver,
      esmExternalRequirePlugin({ external: [/^node:/] }),
      // The placeholder in `lib/kit/version.ts`.
      commit !== undefined &&
      replacePlugin(
        { "@commit-of-the-build@": commit },
        { delimiters: ["", ""] },
      ),
      lateReader,
    ],
    onLog(_level, { message }) {
      throw new Error(`Cannot bundle the program: ${message}`);
    },
  });
  const { output } = await build.write({
    dir: into,
    minify: {
      compress: { keepNames: KEPT_NAMES },
      mangle: { keepNames: KEPT_NAMES },
    },
    comments: false,
    charset: "ascii",
    hashCharacters: "hex",
    entryFileNames: "[name].js",
    codeSplitting: { groups: joinedFiles() },
  });
  for (const file of output) {
    if (file.type === "chunk") file.moduleIds.forEach((id) => onSource?.(id));
  }
  const [start, ...others] = output;
  const imports = others.map(({ fileName }) => `import("./${fileName}")`);
  Deno.writeTextFileSync(
    join(into, ALL_FILES),
    `export default () => [${imports.join()}];\n`,
  );
  // The comments with the licences are gone, so these must go wherever the bundle goes.
  Deno.writeTextFileSync(join(into, "NOTICES.txt"), await notices());
  return join(into, start.fileName);
}

/**
 * Returns a test for whether a module is one of these.
 *
 * @throws {Error} if one of them no longer exists
 */
function modules(...names: readonly string[]): (id: string) => boolean {
  const paths = names.map((name) =>
    Deno.realPathSync(join(ROOT, `${name}.ts`))
  );
  return (id) => paths.includes(id);
}

/**
 * Whether a module belongs to a part that an agent loads on demand; see
 * `lib/parts/part.ts`.
 */
function isPartOnDemand(id: string, context: ChunkingContext): boolean {
  const { dynamicImporters = [], importedIds = [] } =
    context.getModuleInfo(id) ?? {};
  // Loading Deno's Node layer takes 30 ms, and the HTTP port needs other code
  // from the same file.
  return !importedIds.some((each) => each.startsWith("node:")) &&
    dynamicImporters.some((part) =>
      context.getModuleInfo(part)?.code?.includes('opens: "onDemand"')
    );
}

function sharedModules(context: ChunkingContext): Set<string> {
  const commands =
    context.getModuleInfo(join(ROOT, "cmd/mod.ts"))?.dynamicallyImportedIds ??
      [];
  const loadedBy = (some: readonly string[]) => {
    const loaded = new Set(some);
    for (const id of loaded) {
      for (const next of context.getModuleInfo(id)?.importedIds ?? []) {
        loaded.add(next);
      }
    }
    return loaded;
  };
  const isAgent = modules("cmd/agent");
  const isSlow = modules("cmd/agent", "cmd/simulate");
  return loadedBy(commands.filter(isAgent))
    .intersection(loadedBy(commands.filter((id) => !isSlow(id))));
}

/** Finds modules as Deno does. */
const resolver: Plugin = {
  name: "resolver",
  resolveId(name, importer, { kind }) {
    // The bundle always runs on Deno, so it needs no choice of platform.
    if (name.endsWith("/platform/mod.ts")) {
      return join(ROOT, "lib/platform/deno.ts");
    }
    if (importer === undefined || /^(\.|node:)/.test(name)) return null;
    if (isBuiltin(name)) {
      return this.resolve(`node:${name}`, importer, { kind });
    }
    return kind === "require-call"
      ? createRequire(importer).resolve(name)
      : fileURLToPath(import.meta.resolve(name));
  },
};

/**
 * Hides file names in `import()` from Deno, so that it does not read those
 * files at the start.
 */
const lateReader: Plugin = {
  name: "late reader",
  renderChunk: (code, { name }, _options, { chunks }) =>
    code.replaceAll(
      /\bimport\("(\.\/(.+?))"\)/g,
      (call, path, file) =>
        READERS.includes(name) && READ_EARLY.includes(chunks[file]?.name ?? "")
          ? call
          : `import(import.meta.resolve("${path}"))`,
    ),
};

/**
 * Returns the abbreviated commit that is checked out, followed by `+CHANGES` if
 * files differ, or `undefined` if git fails.
 */
export async function commitOf(root: string): Promise<string | undefined> {
  const commit = await git(root, "rev-parse", "--short", "HEAD");
  if (commit === undefined) return undefined;
  const options = ["--porcelain", "--ignore-submodules=all"];
  const changes = await git(root, "status", ...options);
  return changes === "" ? commit : `${commit}+CHANGES`;
}

/**
 * Runs git. A repository's settings can make git run programs, so by default
 * git refuses a repository of another user, and we keep that protection.
 */
async function git(
  root: string,
  ...args: readonly string[]
): Promise<string | undefined> {
  // The removed variables could point git to another repository or, under sudo,
  // make it trust a repository of the calling user.
  const kept = Object.entries(Deno.env.toObject()).filter(([name]) =>
    !/^(GIT_(?!CONFIG)|SUDO_)/.test(name)
  );
  try {
    const { success, stdout } = await new Deno.Command("git", {
      // This setting could name a program that git runs to find changes.
      args: ["-c", "core.fsmonitor=false", "-C", root, ...args],
      clearEnv: true,
      env: {
        ...Object.fromEntries(kept),
        // A repository in a parent directory is a different project.
        GIT_CEILING_DIRECTORIES: dirname(root),
        // The index may belong to another user, even in a trusted repository.
        GIT_OPTIONAL_LOCKS: "0",
      },
      stdin: "null",
      stderr: "null",
    }).output();
    return success ? new TextDecoder().decode(stdout).trim() : undefined;
  } catch {
    return undefined;
  }
}
