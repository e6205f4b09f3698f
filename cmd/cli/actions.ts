/**
 * Runs commands whose first argument names an action, such as `serf token
 * list`, and checks the arguments and flags of each action.
 */

import type { AgentCall } from "./command.ts";
import type { FlagTable } from "./flags.ts";

export interface CommandAction<Table extends FlagTable> {
  /**
   * How many arguments may follow the name of the action. The default is none.
   */
  readonly words?: readonly [min: number, max: number];
  /**
   * Describes the arguments in the error about too few or too many: `one name`.
   */
  readonly takes?: string;
  /**
   * Whether an empty first argument is passed on. The agent then reports the
   * error.
   */
  readonly mayBeEmpty?: true;
  /** The flags of the command that it uses. */
  readonly flags?: readonly string[];
  /**
   * Whether the action changes nothing. Other flags then cause a warning
   * instead of an error.
   */
  readonly onlyReads?: true;
  /** The exit code for wrong arguments or flags. The default is 1. */
  readonly refusalCode?: number;
  run(call: AgentCall<Table>, ...words: string[]): Promise<number>;
}

/** Returns a `run` function that dispatches on the first argument. */
export function runByName<Table extends FlagTable>(
  command: string,
  actions: Readonly<Record<string, CommandAction<Table>>>,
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
      return call.failLocally("Error", error);
    }
  };
}

/**
 * Checks the arguments and flags of an action, and runs it.
 *
 * An action that changes something refuses flags that it does not use, because
 * ignoring a flag such as `-dry-run` would do harm.
 *
 * @param shown the action as the user typed it, for messages
 */
export async function runAction<Table extends FlagTable>(
  call: AgentCall<Table>,
  shown: string,
  action: CommandAction<Table>,
  words: readonly string[] = [],
): Promise<number> {
  const { words: [min, max] = [0, 0], takes, mayBeEmpty, flags = [] } = action;
  const isMissing = words.length < min ||
    (min > 0 && words[0] === "" && !mayBeEmpty);
  const isTooMuch = words.length > max;
  const [other] = call.flagsOtherThan(flags);
  if (!isTooMuch && !isMissing && (other === undefined || action.onlyReads)) {
    if (other !== undefined) {
      call.terminal.err(`Ignoring -${other}: it does not apply to ${shown}.\n`);
    }
    return await action.run(call, ...words);
  }
  const refused = call.failUsage(
    isTooMuch && takes === undefined
      ? "Too many command line arguments."
      : isTooMuch || isMissing
      ? `${shown} takes ${takes ?? "a name"}`
      : `-${other} does not apply to ${shown}`,
  );
  return action.refusalCode ?? refused;
}

/** The error message for a missing or unknown action. */
export function unknownAction(names: readonly string[]): string {
  return `The action must be ${
    names.length > 3
      ? `one of ${names.join(", ")}`
      : names.join(", ").replace(/, (\w+)$/, " or $1")
  }`;
}
