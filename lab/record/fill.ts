/** Writes recorded benchmark results into the slots (generated sections) of a document. */

import { type Table, tablesOf, tableText } from "../../build/markdown.ts";
import { filled, textIn } from "./slots.ts";
import { type Parts, type Result, resultOf, run } from "./record.ts";
import type { Summary } from "./summaries.ts";

/** The slot that names the commit and the machine of the whole page. */
export const CIRCUMSTANCES = "circumstances";

export interface FillOptions {
  readonly parts: Parts;
  readonly summaries: Readonly<Record<string, Summary>>;
  /** The directory with the results. */
  readonly folder: string;
}

/**
 * Fills the slots of a page for which there are results.
 *
 * The summaries and the commit of the whole page change only when every part has a result. Until
 * then, each new table names its own commit. So does a table that was measured beside other work.
 *
 * @throws {Error} if a result lacks a row or column that the page shows; the page is unchanged
 */
export async function fill(page: string, options: FillOptions): Promise<void> {
  const { parts, summaries, folder } = options;
  const old = Deno.readTextFileSync(page);
  const results = new Map<string, Result>();
  for (const name of Object.keys(parts)) {
    const result = resultOf(folder, name);
    if (result !== undefined) results.set(name, result);
  }
  const isComplete = results.size === Object.keys(parts).length;
  const calm = results.values().find((each) => each.otherCores === undefined);
  const common = isComplete && calm !== undefined
    ? circumstancesOf(calm)
    : textIn(old, CIRCUMSTANCES);
  const shown = (name: string): readonly Table[] => {
    const tables = tablesOf(results.get(name)?.output ?? "");
    return parts[name]?.show?.(tables) ?? tables;
  };
  const text = filled(old, (name) => {
    if (name === CIRCUMSTANCES) return common;
    const result = results.get(name);
    if (result !== undefined) return textOf(result, shown(name), common);
    const summary = isComplete ? summaries[name] : undefined;
    return summary && tableText(summary(shown));
  });
  Deno.writeTextFileSync(page, text);
  await run(["deno", "fmt", "--quiet", page]);
}

/** Such as: Commit `c137856`, 2 cores (AMD EPYC), Linux 6.18.44, 2026-12-21. */
function circumstancesOf({ commit, machine, day, otherCores }: Result): string {
  const others = otherCores === undefined
    ? ""
    : `, **beside other work**, which took ${otherCores.toFixed(1)} cores`;
  return `Commit \`${commit}\`, ${machine}, ${day}${others}.`;
}

/**
 * The text for the slot of a part: its commands and its tables.
 *
 * @param common the commit and the machine that the page names for all its tables
 */
function textOf(
  result: Result,
  tables: readonly Table[],
  common: string,
): string {
  const { commands, commit, machine, otherCores } = result;
  // The formatter may have broken the sentence in the page into lines.
  const isCommon = otherCores === undefined &&
    common.replaceAll("\n", " ").includes(`\`${commit}\`, ${machine},`);
  return [
    commands.map((command) => `\`${command}\``).join("\\\n"),
    ...isCommon ? [] : [circumstancesOf(result)],
    ...tables.map(tableText),
  ].join("\n\n");
}
