/**
 * Handles "late" flags: flags after the first positional argument, which
 * HashiCorp's Serf treats as arguments.
 *
 * A late flag that cannot be a payload is applied, with a warning. In the payload's position, a
 * flag is treated as the payload, with a warning from `advice.ts`. But
 * `serf query restart -tag=role=web` would restart every member. So flags that select the targets
 * are refused there, unless `--` precedes them.
 */

import {
  FlagError,
  type FlagTable,
  type FlagValues,
  type ParsedFlags,
  parseFlags,
} from "./flags.ts";
import { meantFlag } from "./pasted.ts";

type Arguments = Pick<ParsedFlags<FlagTable>, "positionals" | "at">;

/**
 * The flags that select the agent. A late `-rpc-auth` would send the token to
 * all members as the payload.
 */
export const AGENT_FLAG_NAMES: readonly string[] = ["rpc-addr", "rpc-auth"];

/** The flags with which `serf query` selects members. */
export const SELECTION_FLAG_NAMES: readonly string[] = [
  "where",
  "node",
  "nodes-from",
  "tag",
];

/**
 * Matches what may follow the name of a flag: nothing, or one value. Several
 * words are a payload.
 */
const AFTER_NAME = /^(=|\s*$|\s+\S+$)/;

/** Returns the warning, without its period, for late flags that are applied. */
export function lateFlagAdvice(names: readonly string[]): string[] {
  return [...new Set(names)].map((name) =>
    `Warning: -${name} follows an argument. It is applied, but HashiCorp's ` +
    "serf reads flags only before the arguments"
  );
}

/**
 * Returns an error if a refused flag follows the name of an event or a query.
 * The message quotes no argument or value, because either may be a secret.
 */
export function lateFlagError(
  isRefused: (name: string) => boolean,
  table: FlagTable,
  args: readonly string[],
  parsed: Arguments,
): FlagError | undefined {
  const { positionals, at } = parsed;
  if (args[at - 1] === "--") return undefined;
  const end = positionals.indexOf("--");
  const late = positionals.slice(0, end < 0 ? undefined : end).map(flagNameOf)
    .find((name) => name !== undefined && isRefused(name));
  if (late === undefined) return undefined;
  if (SELECTION_FLAG_NAMES.includes(late) && !Object.hasOwn(table, late)) {
    return new FlagError(
      `An event goes to all members, so -${late} cannot select them. Nothing was done`,
      `Use 'serf query -results -${late} ...' with a handler for query:NAME; if it is the payload, put -- before it`,
    );
  }
  return new FlagError(
    `-${late} comes too late: the flags end at the name. Nothing was done`,
    `Put -${late} first, before the name; if it is not a flag, put -- before it`,
  );
}

/** Returns the values of the flags before a help flag, if that follows a positional argument. */
export function valuesBeforeLateHelp(
  table: FlagTable,
  args: readonly string[],
): FlagValues<FlagTable> | undefined {
  const at = args.findIndex((arg) => /^(-h|--?help)$/.test(arg));
  if (at < 0) return undefined;
  try {
    const { values, positionals } = parseFlags(
      table,
      args.slice(0, at),
      "known",
    );
    return positionals.length > 0 ? values : undefined;
  } catch (error) {
    if (error instanceof FlagError) return undefined;
    throw error;
  }
}

/**
 * Removes a `--` between positional arguments, so that `NAME -- PAYLOAD` means
 * the same as `-- NAME PAYLOAD`. A `--` at the end, or after another `--`, is
 * an ordinary argument.
 */
export function withoutSeparator(
  args: readonly string[],
  { positionals, at }: Arguments,
): readonly string[] {
  const end = positionals.slice(0, -1).indexOf("--");
  return end < 0 || args[at - 1] === "--"
    ? positionals
    : positionals.toSpliced(end, 1);
}

/** Returns the name of the flag that a word is, or `undefined` for an ordinary payload. */
function flagNameOf(word: string): string | undefined {
  const name = meantFlag(word);
  if (name === undefined) return undefined;
  const rest = word.slice(word.indexOf(name) + name.length);
  return AFTER_NAME.test(rest) ? name : undefined;
}
