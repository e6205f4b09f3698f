/**
 * Words the advice on `server_args`. A new value replaces the old one, and the default `check` with
 * it, so the advice always has the whole flag.
 */

import { quoteForShell } from "../../../../kit/shell_words.ts";
import { oneLine } from "../../../../kit/visible.ts";
import { wordsOf } from "./grammar.ts";
import {
  type Arguments,
  changesTraffic,
  isChecked,
  sharedArguments,
} from "./line_arguments.ts";

/** Returns the flag that sets `server_args` to these arguments, and to `check` if they lack it. */
export function serverArgsFlag(args: Iterable<string>): string {
  const text = [...args].join(" ").replace(/(^|\s)no-check(?!\S)/g, "").trim();
  const value = isChecked(wordsOf(text)) ? text : `check ${text}`.trim();
  // The reader may add words, so even one word gets quotes.
  return `-set ${quoteForShell(oneLine(`server_args=${value}`))}`;
}

/** What members lack, and where its values come from. */
export interface ArgumentChange {
  /** The present value of `server_args`. */
  readonly serverArgs: string;
  readonly keywords: readonly string[];
  /** Further keywords, which the flag has only if the lines agree on them. */
  readonly optional?: readonly string[];
  /** The lines that the members replace. The flag has only the values that all of them share. */
  readonly lines: readonly Arguments[];
}

/**
 * Says how the members get these arguments.
 *
 * @param isInstalled whether the plug-in is installed when the user reads this
 */
export function argumentAdvice(
  { serverArgs, keywords, optional = [], lines }: ArgumentChange,
  isInstalled: boolean,
): string {
  if (keywords.includes("from")) {
    return 'Replace "from" in these lines by the arguments that it stands for, and reload HAProxy';
  }
  const shared = sharedArguments(lines);
  const added = [...keywords, ...optional].flatMap((each) =>
    shared.get(each) ?? []
  );
  const flag = serverArgsFlag([serverArgs, ...added]);
  const lacking = keywords.filter((each) => !shared.has(each));
  if (lacking.length === 0) {
    return isInstalled
      ? `If all members need that, remove the plug-in, install it with ${flag}, and reload HAProxy`
      : `If all members need that, install it with ${flag}`;
  }
  if (isInstalled) {
    return `If all members need that, add it to ${flag}. Then remove the plug-in, ` +
      "install it with this flag, and reload HAProxy";
  }
  return lacking.some(changesTraffic)
    ? "All members get the same arguments, so select only those whose lines agree"
    : `Add what suits all members to this flag, and give it: ${flag}`;
}
