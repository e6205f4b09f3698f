/** The options `check` and `reload`: commands with which another program tests and reads its file. */

import {
  commandOption,
  omittable,
  type OptionSpec,
} from "../../kit/options.ts";
import { runCommand } from "./command.ts";
import type { RootWrite } from "./plugin.ts";
import { candidateOf } from "./target_file.ts";

/** Stands for the path of the candidate in the command that checks it. */
const CANDIDATE = "{file}";

type Command = readonly string[];

/** For kinds whose users say how the other program checks and reads its file. */
export const CHECK: OptionSpec<Command | undefined> = omittable(
  commandOption(
    `Command that checks the new file, whose path replaces ${CANDIDATE}`,
  ),
);
export const RELOAD: OptionSpec<Command | undefined> = omittable(
  commandOption("Command to run after a change"),
);

/** What is odd about the value of `CHECK`, for `Plugin.warnings`. */
export function checkDoubts(check: Command | undefined): string[] {
  return check === undefined || check.some((part) => part.includes(CANDIDATE))
    ? []
    : [`"check" lacks ${CANDIDATE}, so it checks the old file`];
}

/** @throws {PluginError} with the words of the program */
export async function checkCandidate(
  check: Command | undefined,
  candidate: string,
): Promise<void> {
  if (check !== undefined) await runCommand(commandFor(check, candidate));
}

function commandFor(check: Command, candidate: string): Command {
  return check.map((part) => part.replaceAll(CANDIDATE, candidate));
}

/** The command with which root checks a file that it writes for the agent. */
export function rootCheckOf(check: Command | undefined, file: string): Command {
  return commandFor(check ?? ["test", "-s", CANDIDATE], candidateOf(file));
}

/** For a plug-in that says nothing else: any content, which root only checks for being empty. */
export function defaultRootWrite(file: string): RootWrite {
  return { check: rootCheckOf(undefined, file), hasOnlyServers: false };
}
