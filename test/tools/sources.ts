/** The TypeScript files of the project, for tests that read the code as text. */

import { join } from "node:path";
import { ROOT } from "./run.ts";

export interface SourceFile {
  readonly path: string;
  readonly text: string;
  /** The text without comments. */
  readonly code: string;
}

export function* sourceFiles(...folders: string[]): Generator<SourceFile> {
  for (const folder of folders) {
    for (const entry of Deno.readDirSync(join(ROOT, folder))) {
      const path = `${folder}/${entry.name}`;
      if (entry.isDirectory) yield* sourceFiles(path);
      else if (path.endsWith(".ts")) {
        const text = Deno.readTextFileSync(join(ROOT, path));
        yield { path, text, code: withoutComments(text) };
      }
    }
  }
}

export function withoutComments(text: string): string {
  return text.replace(/\/\*[\s\S]*?\*\//g, "").replace(/(^|\s)\/\/.*$/gm, "$1");
}
