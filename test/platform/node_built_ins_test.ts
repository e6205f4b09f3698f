/**
 * The library's JavaScript can run on Node, also the code that no test runs there.
 *
 * Method: build it as for the npm package, read its imports, and check its source against
 * Node's types instead of Deno's. This needs no Node.
 */

import assert from "node:assert/strict";
import { existsSync } from "node:fs";
import { join, posix } from "node:path";
import { fileURLToPath } from "node:url";
import { ModuleKind } from "typescript/async";
import config from "../../deno.json" with { type: "json" };
import manifest from "../../package.json" with { type: "json" };
import { writeScripts } from "../../build/library.ts";
import { tempFolder } from "../tools/folder.ts";
import { ROOT } from "../tools/run.ts";
import { typeErrorsOnNode } from "../tools/type_errors.ts";

const ENTRIES = Object.values(config.exports).map(posix.normalize);
const PLATFORM = "#platform";
const NODE_PLATFORM = "lib/platform/node.js";

const IMPORT = /(?:\bfrom |^import |\bimport\(\s*)"([^"]+)"/gm;

/** The language as Node 26 has it. Of ES2026, it lacks `Math.sumPrecise`. */
const EDITIONS = [
  "es2025",
  ...["array", "collection", "error", "iterator", "json", "typedarrays"].map((
    part,
  ) => `es2026.${part}`),
  "esnext.disposable",
];

/** The declarations of the library's dependencies, which are next to their scripts. */
const DEPENDENCY_TYPES = Object.fromEntries(
  Object.keys(config.imports).filter(isProvided).map((name) => {
    const script = fileURLToPath(import.meta.resolve(name));
    return [name, [script.replace(/js$/, "d.ts")]];
  }),
);

/** Deno has each of these, and Node does not. */
const SAMPLES = [
  "Deno.hostname();",
  "Promise.resolve().catch(reportError);",
  "self.close();",
  "Math.sumPrecise([]);",
];

/** What each script imports, by its path. A relative import is given as a path too. */
type Imports = ReadonlyMap<string, readonly string[]>;

function importsIn(folder: string, scripts: readonly string[]): Imports {
  return new Map(scripts.map((path) => {
    const text = Deno.readTextFileSync(join(folder, path));
    const imported = [...text.matchAll(IMPORT)].map(([, name = ""]) =>
      name.startsWith(".") ? posix.join(path, "..", name) : name
    );
    return [path, imported];
  }));
}

function isProvided(specifier: string): boolean {
  return specifier === PLATFORM || specifier.startsWith("node:") ||
    Object.keys(manifest.dependencies)
      .some((name) => `${specifier}/`.startsWith(`${name}/`));
}

function scriptOf(source: string): string {
  return source.replace(/\.ts$/, ".js");
}

/** The package also has files that are there only for their types, or only for Deno. */
function sourcesThatNodeLoads(imports: Imports): readonly string[] {
  const loaded = new Set([...ENTRIES.map(scriptOf), NODE_PLATFORM]);
  for (const path of loaded) {
    for (const each of imports.get(path) ?? []) {
      if (imports.has(each)) loaded.add(each);
    }
  }
  return [...loaded].map((path) => path.replace(/\.js$/, ".ts"));
}

Deno.test("the library's JavaScript can run on Node", async (t) => {
  using folder = tempFolder();
  const scripts = writeScripts(ROOT, ENTRIES, folder.path)
    .map((path) => path.replaceAll("\\", "/"));
  const imports = importsIn(folder.path, scripts);

  await t.step(
    "each import names a file of the package or a dependency",
    () => {
      const broken = [...imports].flatMap(([path, imported]) =>
        imported
          .filter((each) => !isProvided(each) && !existsSync(folder.at(each)))
          .map((each) => `${path} imports ${each}`)
      );
      assert.deepEqual(broken, []);
    },
  );

  await t.step("it uses no built-in that Node lacks", async () => {
    const sample = folder.write("sample.ts", SAMPLES.join("\n"));
    const paths = [
      sample,
      ...sourcesThatNodeLoads(imports).map((path) => join(ROOT, path)),
    ].map((path) => path.replaceAll("\\", "/"));
    const errors = await typeErrorsOnNode(paths, {
      ...config.compilerOptions,
      module: ModuleKind.Preserve,
      allowImportingTsExtensions: true,
      paths: DEPENDENCY_TYPES,
      lib: EDITIONS.map((name) => `lib.${name}.d.ts`),
    }, (path) => paths.includes(path));
    const isOfSample = (error: string) => error.startsWith(`${paths[0]}:`);
    assert.deepEqual(errors.filter((error) => !isOfSample(error)), []);
    assert.equal(errors.length, SAMPLES.length, errors.join("\n"));
  });
});
