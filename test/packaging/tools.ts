/** Helpers of these tests: the program, and the files of the project. */

import { join } from "node:path";
import { type Outcome, ROOT, run } from "../tools/run.ts";
import { SERF } from "../tools/serf.ts";

export function serf(...args: readonly string[]): Promise<Outcome> {
  return run([...SERF, ...args]);
}

export function read(path: string): string {
  return Deno.readTextFileSync(join(ROOT, path));
}

/** The files below a directory of the project, with their paths in the project. */
export function filesBelow(path: string): string[] {
  return [...Deno.readDirSync(join(ROOT, path))].flatMap((entry) =>
    entry.isDirectory
      ? filesBelow(`${path}/${entry.name}`)
      : [`${path}/${entry.name}`]
  ).sort();
}

/** The anchors that the headings of a page get. */
export function anchorsOf(page: string): string[] {
  return [...page.matchAll(/^#+ (.*)$/gm)].map(([, heading = ""]) =>
    heading.toLowerCase().replaceAll(/[^\w\- ]/g, "").trim()
      .replaceAll(" ", "-")
  );
}
