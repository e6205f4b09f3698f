/** Writes recorded benchmark results into the slots (generated sections) of a document. */

import { tablesOf, tableText } from "../../build/markdown.ts";
import type { RecordPart } from "./parts.ts";
import { filled } from "./slots.ts";
import { type Parts, type Result, resultOf, run } from "./record.ts";
import type { Summary } from "./summaries.ts";

export interface FillOptions {
  readonly parts: Parts;
  readonly summaries: Readonly<Record<string, Summary>>;
  /** The directory with the results. */
  readonly folder: string;
}

/**
 * Fills the slots of a page for which there are results. Each slot names the commit that it
 * measured, because the others may be older.
 *
 * @throws {Error} if a result lacks a row or column that the page shows; the page is unchanged
 */
export async function fill(page: string, options: FillOptions): Promise<void> {
  const old = Deno.readTextFileSync(page);
  Deno.writeTextFileSync(page, filled(old, (slot) => textOf(slot, options)));
  // The configuration excludes `dist`, where `-quick` has its copies of the pages.
  await run(["deno", "fmt", "--quiet", "--no-config", page]);
}

/** The text for the slot of a part or a summary; `undefined` if a part has no result. */
function textOf(
  slot: string,
  { parts, summaries, folder }: FillOptions,
): string | undefined {
  const summary = summaries[slot];
  const found = (summary?.parts ?? [slot]).map((name) =>
    shownOf(parts[name], resultOf(folder, name))
  );
  if (!found.every((each) => each !== undefined) || !found[0]) return undefined;
  const { part, result } = found[0];
  const tables = found.flatMap(({ tables }) => tables);
  // A simulation gives the same figures on every machine.
  const origin = part.isTimed
    ? `Commit \`${result.commit}\`, ${circumstancesOf(result)}.`
    : `Commit \`${result.commit}\`.`;
  if (summary) return `${tableText(summary.show(tables))}\n\n${origin}`;
  const commands = result.commands.map((command) => `\`${command}\``);
  return [commands.join("\\\n"), origin, ...tables.map(tableText)].join("\n\n");
}

/** The tables that a page shows of a result. */
function shownOf(part: RecordPart | undefined, result: Result | undefined) {
  if (part === undefined || result === undefined) return undefined;
  const printed = tablesOf(result.output);
  return { part, result, tables: part.show?.(printed) ?? printed };
}

/** Such as: 2 cores (AMD EPYC), Linux 6.18.44, 2026-12-21 */
function circumstancesOf({ machine, day, otherCores }: Result): string {
  const others = otherCores === undefined
    ? ""
    : `, **beside other work**, which took ${otherCores.toFixed(1)} cores`;
  return `${machine}, ${day}${others}`;
}
