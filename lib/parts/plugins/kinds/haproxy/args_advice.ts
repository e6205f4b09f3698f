/**
 * Words the advice on `server_args`. A new value replaces the old one, and the default `check` with
 * it, so the advice always has the whole flag.
 */

import { shellWord } from "../../../../kit/shell_words.ts";
import { wordsOf } from "./grammar.ts";
import {
  type Arguments,
  isChecked,
  sharedArguments,
} from "./line_arguments.ts";

/** Returns the flag that sets `server_args` to these arguments, and to `check` if they lack it. */
export function serverArgsFlag(args: Iterable<string>): string {
  const text = [...args].join(" ").replace(/(^|\s)no-check(?!\S)/g, "").trim();
  const value = isChecked(wordsOf(text)) ? text : `check ${text}`.trim();
  return `-set ${shellWord(`server_args=${value}`)}`;
}

/** What members lack, and where its values come from. */
export interface ArgumentChange {
  /** The present value of `server_args`. */
  readonly serverArgs: string;
  readonly keywords: readonly string[];
  /** The lines that the members replace. The flag has only the values that all of them share. */
  readonly lines: readonly Arguments[];
}

/** Says how to repeat an installation that has stopped. */
export function retryAdvice(change: ArgumentChange): string {
  const { flag, isComplete } = flagFor(change);
  return isComplete
    ? `To give that to all members, add: ${flag}`
    : `Add what suits all members to this flag, and give it: ${flag}`;
}

/** Says how to change a plug-in that is installed. */
export function reinstallAdvice(change: ArgumentChange): string {
  const { flag, isComplete } = flagFor(change);
  return isComplete
    ? `If all members need that, remove the plug-in, install it with ${flag}, and reload HAProxy`
    : `If all members need that, add it to ${flag}. Then remove the plug-in, ` +
      "install it with this flag, and reload HAProxy";
}

function flagFor(
  { serverArgs, keywords, lines }: ArgumentChange,
): { flag: string; isComplete: boolean } {
  const shared = sharedArguments(lines);
  const added = keywords.flatMap((keyword) => shared.get(keyword) ?? []);
  return {
    flag: serverArgsFlag([serverArgs, ...added]),
    isComplete: added.length === keywords.length,
  };
}
