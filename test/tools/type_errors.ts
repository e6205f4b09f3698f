/** Checks types with TypeScript's compiler, as a project for Node does. */

import { API, type Diagnostic } from "typescript/async";
import { COMPILER, dependencyOf, NODE_TYPES } from "../../build/typescript.ts";

type Options = Parameters<API["createProgram"]>[1];

/**
 * Returns `path:line: message` for each error. The program has Node's types, and not Deno's.
 *
 * @param paths the files of the program, with all that they import
 * @param isChecked selects the files whose errors count
 */
export async function typeErrorsOnNode(
  paths: readonly string[],
  options: Options,
  isChecked: (path: string) => boolean,
): Promise<string[]> {
  await using api = new API({ tsserverPath: COMPILER });
  const undici = dependencyOf(`${NODE_TYPES}/package.json`, "undici-types");
  const program = await api.createProgram(paths, {
    ...options,
    noEmit: true,
    types: [NODE_TYPES],
    // Deno's cache has no `node_modules`.
    paths: { ...options.paths, "undici-types": [`${undici}/index.d.ts`] },
  });
  const files = (await program.getSourceFileNames()).filter(isChecked);
  if (files.length === 0) throw new Error("No file is checked");
  return [
    ...await program.getProgramDiagnostics(),
    ...await program.getGlobalDiagnostics(),
    ...await program.getSyntacticDiagnostics(files),
    ...await program.getSemanticDiagnostics(files),
  ].map(textOf);
}

function textOf({ fileName, startPosition, text }: Diagnostic): string {
  return `${fileName}:${(startPosition?.line ?? 0) + 1}: ${text}`;
}
