/**
 * The files of the bundle that a command loads. If one of them imported a Node module,
 * each start would need about 50 ms more CPU time.
 */

import assert from "node:assert/strict";
import { join } from "node:path";
import { ALL_FILES, bundle } from "../../build/bundle.ts";
import { tempFolder } from "../tools/folder.ts";
import { run } from "../tools/run.ts";

let folder: string;
Deno.test.beforeAll(async () => {
  folder = Deno.makeTempDirSync();
  await bundle({ into: folder });
});
Deno.test.afterAll(() => Deno.removeSync(folder, { recursive: true }));

interface Module {
  /** Where it is. */
  readonly specifier: string;
  readonly dependencies?: readonly {
    /** As the importing file names it. */
    readonly specifier: string;
    readonly isDynamic?: boolean;
  }[];
}

/** The files that Deno reads before a file of the bundle runs, by name. */
async function readAtStart(file = "start.js"): Promise<Map<string, Module>> {
  const { stdout } = await run([
    ...[Deno.execPath(), "info", "--json", "--no-config", join(folder, file)],
  ]);
  const { modules } = JSON.parse(stdout);
  return new Map((modules as Module[]).map((module) => [
    module.specifier.replace(/^file:.*\//, "./"),
    module,
  ]));
}

/** The bundled file of a module that is imported when it is needed. */
function chunkOf(module: string): string {
  const found = [...Deno.readDirSync(folder)].map(({ name }) => name)
    .filter((name) => name.startsWith(`${module}-`));
  assert.equal(found.length, 1, `files of ${module}: ${found}`);
  return `./${found[0]}`;
}

/** The files, and everything that is loaded together with them. */
function loadedWith(
  files: readonly string[],
  modules: ReadonlyMap<string, Module>,
): Set<string> {
  const loaded = new Set(files);
  for (const file of loaded) {
    for (const next of modules.get(file)?.dependencies ?? []) {
      if (next.isDynamic !== true) loaded.add(next.specifier);
    }
  }
  return loaded;
}

Deno.test("a stack in the bundle names functions and classes", async () => {
  using into = tempFolder();
  const entry = into.write(
    "entry.ts",
    `class Journal { read() { return decodeRecord(); } }
     function decodeRecord() { throw new Error("a bug"); }
     Object.assign(globalThis, { made: [Journal, decodeRecord] });
     new Journal().read();`,
  );
  const program = await bundle({ entry, into: into.path });
  const { stderr } = await run(
    [Deno.execPath(), "run", "--no-config", program],
    { env: { NO_COLOR: "1" } },
  );
  assert.match(stderr, /at decodeRecord .*\n +at Journal\.read /);
});

// Another minifier forgot it: https://github.com/evanw/esbuild/issues/4482.
Deno.test("the bundle disposes of a variable that is used once, by the next statement", async () => {
  using into = tempFolder();
  const entry = into.write(
    "entry.ts",
    `const open = () => ({ name: "file", [Symbol.dispose]: () => console.info("closed") });
     function use() {
       using file = open();
       return file.name;
     }
     console.info(use());`,
  );
  const program = await bundle({ entry, into: into.path });
  const { stdout } = await run([
    ...[Deno.execPath(), "run", "--no-config", program],
  ]);
  assert.equal(stdout, "closed\nfile\n");
});

const CALLS = ["event", "info", "leave", "members", "query"];

Deno.test("neither a command nor an agent loads a Node module", async () => {
  const modules = await readAtStart(ALL_FILES);
  const nodeModulesOf = (...files: readonly string[]) => {
    const loaded = loadedWith(
      ["./start.js", ...["program", ...files].map(chunkOf)],
      modules,
    );
    assert.ok(loaded.size > files.length + 1, `${files}`);
    return [...loaded].filter((file) => !file.startsWith("./"));
  };
  for (const files of [["version"], ["client"], ["agent"], ["later"]]) {
    assert.deepEqual(nodeModulesOf(...files), [], `${files}`);
  }
  // The same search finds the modules that discovery needs.
  assert.ok(nodeModulesOf("discovery").includes("node:dgram"));
});

Deno.test("a command that talks to an agent needs four files", async () => {
  const modules = await readAtStart(ALL_FILES);
  const loaded = loadedWith(["./start.js", chunkOf("client")], modules);
  assert.deepEqual(
    [...loaded].sort(),
    ["./start.js", ...["client", "program", "rolldown-runtime"].map(chunkOf)]
      .sort(),
  );
  // Only the files of commands count: a module of the library may have the same name.
  const code = Deno.readTextFileSync(join(folder, chunkOf("program")));
  const names = code.match(/\.\/[\w-]+\.js/g) ?? [] as string[];
  assert.ok(names.includes(chunkOf("client")), `${names}`);
  for (const call of CALLS) {
    assert.ok(!names.some((name) => name.startsWith(`./${call}-`)), call);
  }
});

Deno.test("a query and other quick commands load no large file of the agent", async () => {
  const modules = await readAtStart(ALL_FILES);
  const large = ["shared", "agent", "later"].map(chunkOf);
  for (
    const file of [
      "common",
      "check",
      "join",
      "metrics",
      "reload",
      "tags",
      "version",
    ]
  ) {
    const loaded = loadedWith([chunkOf(file)], modules);
    assert.deepEqual(large.filter((name) => loaded.has(name)), [], file);
  }
});

Deno.test("Deno reads late what most starts don't need", async () => {
  const rare = ["http_port", "haproxy", "template", "discovery"];
  const before = await readAtStart(ALL_FILES);
  for (const part of ["agent", ...rare]) {
    assert.ok(before.has(chunkOf(part)), part);
  }
  const files = await readAtStart();
  assert.ok(files.size < 5, `${[...files.keys()]}`);
  const ofAgent = await readAtStart(chunkOf("agent"));
  for (const part of rare) assert.ok(!ofAgent.has(chunkOf(part)), part);
  // An upgrade may remove them while the agent runs.
  for (const part of ["later", "re2"]) {
    assert.ok(ofAgent.has(chunkOf(part)), part);
  }
  assert.ok(ofAgent.size < 20, `${[...ofAgent.keys()]}`);
});
