/** Names the command that prints what the other program needs, for the steps in a status. */

import type { OptionTable } from "../../kit/options.ts";
import { shellWord } from "../../kit/shell_words.ts";

/** The start of each `showCommand`. */
export const SHOW = "`serf plugin show ";

/**
 * Returns the command in backticks.
 *
 * @param options those that the instructions use; defaults are left out
 */
export function showCommand(
  { name, options: table }: {
    readonly name: string;
    readonly options: OptionTable;
  },
  options: Readonly<Record<string, string>>,
): string {
  const flags = Object.entries(options)
    .filter(([key, value]) => value !== table[key]?.default)
    .map(([key, value]) => ` -set ${shellWord(`${key}=${value}`)}`);
  return `${SHOW}${name}${flags.join("")}\``;
}
