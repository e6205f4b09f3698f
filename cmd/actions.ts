/** Commands that do several things, of which the first argument names one: `serf token list`. */

import type { AgentCall } from "./command.ts";
import type { FlagTable } from "./flags.ts";

export interface Action<Table extends FlagTable> {
  /** How many words may follow its name; none unless given. */
  readonly words?: readonly [min: number, max: number];
  /** What they are, for somebody who gives too few or too many: `one name`. */
  readonly takes?: string;
  /** Whether it also takes an empty name, which the agent will refuse. */
  readonly mayBeEmpty?: true;
  /** The flags of the command that it uses. */
  readonly flags?: readonly string[];
  /** Whether it changes nothing, so that it may ignore other flags, with a warning. */
  readonly onlyReads?: true;
  /** The exit code after a mistake in the words or flags; 1 unless given. */
  readonly refusalCode?: number;
  run(call: AgentCall<Table>, ...words: string[]): Promise<number>;
}

/** Makes the `run` of a command out of its actions. */
export function runByName<Table extends FlagTable>(
  command: string,
  actions: Readonly<Record<string, Action<Table>>>,
): (call: AgentCall<Table>) => Promise<number> {
  return async (call) => {
    const [name = "", ...words] = call.positionals;
    const action = Object.hasOwn(actions, name) ? actions[name] : undefined;
    if (action === undefined) {
      return call.failUsage(unknownAction(Object.keys(actions)));
    }
    try {
      return await runAction(call, `serf ${command} ${name}`, action, words);
    } catch (error) {
      if (!(error instanceof Error)) throw error;
      return call.failHere("Error", error);
    }
  };
}

/**
 * Runs an action, unless it does not take what was given. A flag that it would ignore may have
 * been the most important one: `-dry-run`.
 *
 * @param shown the action as the user has typed it
 */
export async function runAction<Table extends FlagTable>(
  call: AgentCall<Table>,
  shown: string,
  action: Action<Table>,
  words: readonly string[] = [],
): Promise<number> {
  const { words: [min, max] = [0, 0], takes, mayBeEmpty, flags = [] } = action;
  const isMissing = words.length < min ||
    (min > 0 && words[0] === "" && !mayBeEmpty);
  const isTooMuch = words.length > max;
  const [other] = call.flagsBeside(flags);
  if (!isTooMuch && !isMissing && (other === undefined || action.onlyReads)) {
    if (other !== undefined) {
      call.terminal.err(`Ignoring -${other}: it is not for ${shown}.\n`);
    }
    return await action.run(call, ...words);
  }
  const refused = call.failUsage(
    isTooMuch && takes === undefined
      ? "Too many command line arguments."
      : isTooMuch || isMissing
      ? `${shown} takes ${takes ?? "a name"}`
      : `-${other} is not for ${shown}`,
  );
  return action.refusalCode ?? refused;
}

export function unknownAction(names: readonly string[]): string {
  return `The action must be ${
    names.length > 3
      ? `one of ${names.join(", ")}`
      : names.join(", ").replace(/, (\w+)$/, " or $1")
  }`;
}
