/** Finds the complete programs on the manual's pages about the library. */

import { blocksOf } from "../e2e/pages/page.ts";

const PAGES = ["library.md", "library-programs.md"];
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
    for (const { text } of blocksOf(Deno.readTextFileSync(path))) {
      const [, entry = ""] = /from "(@serf\/serf.*)";/.exec(text) ?? [];
      const name = NAMED.exec(text)?.[1] ?? UNNAMED[entry];
      if (name !== undefined) programs[name] = text;
    }
  }
  return programs;
}
