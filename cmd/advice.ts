/**
 * Says how a command line is understood that somebody may have meant otherwise.
 *
 * Flags end at the first argument that is none, as in HashiCorp's program, so a stray word
 * or an empty variable switches off all flags after it:
 *
 *     serf agent -rejoin true -encrypt=KEY        -encrypt is not read
 *     serf agent "$UNSET" -encrypt=KEY            neither
 *
 * Arguments are named by their place and never shown, because each may be a secret. All
 * sentences come without a period.
 */

import { nearest } from "../lib/kit/nearest.ts";
import { quoteText } from "../lib/kit/quote.ts";
import type { FlagTable, ParsedFlags } from "./flags.ts";
import { dashlessFlag, meantFlag, pastedQuote, pastedSpace } from "./pasted.ts";

type Parsed = Omit<ParsedFlags<FlagTable>, "values">;

export interface IgnoredPart {
  /** Where it begins: `argument 3 (after -rejoin)`. */
  readonly place: string;
  /** The same, with the flags in it: `argument 3 and, after it, -tag`. */
  readonly text: string;
  /** The flags in it, by name, whether they exist or not. */
  readonly flags: readonly string[];
  /** What was probably meant, for the end of a sentence; may be empty. */
  readonly remedy: string;
}

/** What follows the flags of a command that takes nothing else; `undefined` for nothing. */
export function ignoredPart(
  table: FlagTable,
  args: readonly string[],
  { given, positionals, at }: Parsed,
): IgnoredPart | undefined {
  if (positionals.length === 0) return undefined;
  const before = args[at - 1] ?? "";
  const name = meantFlag(before);
  const word = args[at] as string;
  const isTorn = name !== undefined && before.endsWith("=");
  // The name of the command is the first argument.
  const place = `argument ${at + 2}` +
    (name === undefined ? "" : ` (after -${name})`);
  const known = Object.keys(table);
  const own = meantFlag(word) ? undefined : dashlessFlag(word, known);
  const later = [
    ...isTorn ? [name] : [],
    ...own === undefined ? flagsIn([word]) : [],
    ...positionals.slice(1).flatMap((arg, i) => {
      const last = positionals[i] as string;
      const isValue = meantFlag(last) !== undefined && !last.includes("=");
      return meantFlag(arg) ?? (isValue ? [] : dashlessFlag(arg, known) ?? []);
    }),
  ];
  const names = later.map((flag) => `-${flag}`).join(", ");
  const last = given.at(-1)?.name ?? "";
  // For `-join A B`, where B is ignored.
  const several = table[last]?.kind === "list"
    ? `for several, repeat -${last}`
    : "";
  return {
    place,
    text: names === "" ? place : `${place} and, after it, ${names}`,
    flags: [...own === undefined ? [] : [own], ...later],
    remedy: word === ""
      ? `this argument ${EMPTY}`
      : isTorn || word === "="
      ? `write -${name ?? "NAME"}=VALUE without spaces`
      : own !== undefined
      ? `write -${own}${/[=:]/.test(word) ? "=VALUE" : ""}`
      : tornBoolean(table, before, word) || several,
  };
}

/**
 * What a command ignores that takes only flags.
 *
 * @param hint what the person probably meant, if it says more than flags
 */
export function ignoredAdvice(
  table: FlagTable,
  args: readonly string[],
  parsed: Parsed,
  hint = "",
): string[] {
  const ignored = ignoredPart(table, args, parsed);
  if (ignored === undefined) return [];
  const { text, remedy } = ignored;
  const what = `This command takes only flags and ignores ${text}`;
  return [remedy === "" ? what : `${what}; ${remedy}`, ...hint && [hint]];
}

const EMPTY = "is empty, perhaps a variable that is not set";
const PASTED_QUOTE = "a quote of a word processor that no shell takes away";

/** The right form of `-rejoin true`, which sets nothing; empty for anything else. */
function tornBoolean(table: FlagTable, flag: string, word: string): string {
  const name = flag.replace(/^--?/, "");
  const isYes = /^(true|yes|on|1)$/i.test(word);
  const isTorn = Object.hasOwn(table, name) &&
    table[name]?.kind === "boolean" &&
    (isYes || /^(false|no|off|0)$/i.test(word));
  return isTorn ? `write -${name}=${isYes}` : "";
}

/** What is odd about the arguments of a command that takes some. */
export function oddArguments(
  table: FlagTable,
  args: readonly string[],
  { positionals, at }: Parsed,
): string[] {
  const [first] = positionals;
  // What follows is meant to be no flag.
  if (first === undefined || args.includes("--")) return [];
  const late = flagsIn(positionals)
    .find((name) => nearest(name, Object.keys(table)) !== undefined);
  const boolean = tornBoolean(table, args[at - 1] ?? "", first);
  const advice: string[] = [];
  if (first === "") advice.push(`Argument ${at + 2} ${EMPTY}`);
  if (boolean !== "") {
    advice.push(`"${first}" is taken for an argument; ${boolean}`);
  }
  for (const [i, word] of positionals.entries()) {
    // Later arguments are payloads, in which such a space may be meant.
    const space = i === 0 ? pastedSpace(word) : undefined;
    const quote = pastedQuote(word);
    const place = `Argument ${args.indexOf(word, at) + 2}`;
    if (quote !== undefined) {
      advice.push(`${place} begins with ${quote}, ${PASTED_QUOTE}`);
    } else if (space !== undefined) {
      advice.push(
        `${place} has ${space}, a space that does not separate arguments`,
      );
    }
  }
  if (late !== undefined) {
    advice.push(
      `Flags must precede the arguments; "-${late}" is taken for an argument`,
    );
  }
  return advice;
}

/**
 * What is odd about the words themselves. Pairs are taken literally, as in the original, so
 * `a=1,b=2` is one.
 */
export function wordAdvice(
  table: FlagTable,
  args: readonly string[],
  given: Parsed["given"],
): string[] {
  const advice = given.flatMap(({ name, text }) => {
    const oddity = table[name]?.takesPairs ? oddityOf(name, text) : undefined;
    return oddity === undefined
      ? []
      : [`-${name} ${quoteText(text)} ${oddity}`];
  });
  // All last arguments do in a script that was saved with CRLF. `deno run` removes the
  // character, so `build/run.sh` has the same advice.
  const at = args.findIndex((arg) => /[^\r\n]\r$/.test(arg));
  if (at >= 0) {
    advice.push(
      `Argument ${at + 2} ends with a carriage return, ` +
        "as in a script saved with CRLF",
    );
  }
  return advice;
}

function oddityOf(name: string, pair: string): string | undefined {
  const [, key = "", value = ""] = /^([^=]+)=([^]*)$/.exec(pair) ?? [];
  if (key !== key.trim() || /^\s/.test(value)) {
    const tight = quoteText(`${key.trim()}=${value.trim()}`);
    return `has a space beside the "=", which counts; without it: -${name} ${tight}`;
  }
  const quote = pastedQuote(value);
  if (quote !== undefined) {
    return `has ${quote} in its value, ${PASTED_QUOTE}`;
  }
  // A value such as "x=1,y=2" is a list of its own.
  return /^[^=,]*[,\s]\s*[\w.-]+=/.test(value)
    ? `is one pair: ${quoteText(key)} with the value ${quoteText(value)}; ` +
      `for several, repeat -${name}`
    : undefined;
}

function flagsIn(args: readonly string[]): string[] {
  return args.map(meantFlag).filter((name) => name !== undefined);
}
