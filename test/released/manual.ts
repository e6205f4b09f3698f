/** Finds the complete programs that the manual of a checkout offers for the library. */

import { existsSync } from "node:fs";
import { blocksOf } from "../e2e/pages/page.ts";

/** Releases up to 0.3.0 have the long programs on the second page, and later ones in `FOLDER`. */
const PAGES = ["library.md", "library-programs.md"];
const FOLDER = "demo/library";
/** The first line of a long program names it. */
const NAMED = /^\/\/ (\w+\.mjs) /;
/** The short programs have no name, so we give them one by what they import. */
const UNNAMED: Readonly<Record<string, string>> = {
  "@serf/serf": "embedding.mjs",
  "@serf/serf/rpc": "control.mjs",
  "@serf/serf/sim": "simulation.mjs",
  "@serf/serf/engine": "driver.mjs",
};

/** The text of each program, by its file name. */
export type ManualPrograms = Readonly<Record<string, string>>;

/** @param root a checkout */
export function programsOfManual(root: string): ManualPrograms {
  const programs: Record<string, string> = {};
  for (const page of PAGES) {
    const path = `${root}/docs/reference/${page}`;
    if (!existsSync(path)) continue;
    for (const { text } of blocksOf(Deno.readTextFileSync(path))) {
      const [, entry = ""] = /from "(@serf\/serf.*)";/.exec(text) ?? [];
      const name = NAMED.exec(text)?.[1] ?? UNNAMED[entry];
      if (name !== undefined) programs[name] = text;
    }
  }
  const folder = `${root}/${FOLDER}`;
  for (const { name } of existsSync(folder) ? Deno.readDirSync(folder) : []) {
    if (!name.endsWith(".mjs")) continue;
    programs[name] = Deno.readTextFileSync(`${folder}/${name}`);
  }
  return programs;
}
