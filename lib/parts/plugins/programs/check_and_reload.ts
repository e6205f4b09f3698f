/**
 * The options `check` and `reload`: the user's commands that make another program validate its new
 * file, and read it.
 */

import {
  commandOption,
  omittable,
  type OptionSpec,
} from "../../../kit/options.ts";
import { monotonicMs } from "../../../system/clock.ts";
import { fileNameOf, pathIn } from "../../../disk/paths.ts";
import { ANY_CONTENT, rootLine } from "./as_root.ts";
import { COMMAND_TIMEOUT_MS, runCommand } from "./command.ts";
import { type FilePlugin, PluginError, type RootWrite } from "../plugin.ts";
import {
  candidateOf,
  readTargetBytes,
  writeTarget,
} from "../files/target_file.ts";

/** In the check command, this stands for the path of the candidate: the new, uninstalled file. */
const CANDIDATE = "{file}";

/** Matches how validators such as `node` and `systemd-analyze` reject the name of the candidate. */
const NAME_ERROR = /file extension|prepare filename/i;

type Command = readonly string[];

/** These two options are shared by the kinds that do not know the other program. */
export const CHECK: OptionSpec<Command | undefined> = omittable(
  commandOption(
    `Command that checks the new file, whose path replaces ${CANDIDATE}`,
  ),
);
export const RELOAD: OptionSpec<Command | undefined> = omittable(
  commandOption("Command to run after a change"),
);

/** Returns a warning if the check command does not mention the candidate. */
export function checkWarnings(check: Command | undefined): string[] {
  return check === undefined || check.some((part) => part.includes(CANDIDATE))
    ? []
    : [`"check" lacks ${CANDIDATE}, so it checks the old file`];
}

/**
 * Runs the check command, if there is one, on the candidate. A validator that rejects its name gets
 * a copy with the name of the file. That copy is in a hidden directory, because the other program
 * might load it if it were next to the file.
 *
 * @throws {PluginError} with the program's output if it refuses the file
 */
export async function checkCandidate(
  { check, file }: {
    readonly check: Command | undefined;
    readonly file: string;
  },
  candidate: string,
): Promise<void> {
  if (check === undefined) return;
  try {
    await runCommand(commandFor(check, candidate));
    return;
  } catch (error) {
    if (!NAME_ERROR.test((error as Error).message)) throw error;
  }
  const directory = `${candidate}.check`;
  const copy = pathIn(directory, fileNameOf(file));
  const remove = () =>
    Deno.remove(directory, { recursive: true }).catch(() => {});
  await remove();
  try {
    const content = await readTargetBytes(candidate) ?? "";
    await writeTarget(copy, content, { like: candidate });
    await runCommand(commandFor(check, copy));
  } finally {
    await remove();
  }
}

/**
 * Runs the reload command, if there is one.
 *
 * @throws {PluginError} if it fails. That is a refusal of the file, unless a check has accepted it:
 * then the program may also be down
 */
export async function runReload(
  { check, reload }: Readonly<Record<"check" | "reload", Command | undefined>>,
): Promise<void> {
  if (reload === undefined) return;
  const startMs = monotonicMs();
  try {
    await runCommand(reload);
  } catch (cause) {
    // The error does not show a timeout if root has run the command.
    const failure = monotonicMs() - startMs >= COMMAND_TIMEOUT_MS
      ? "timedOut"
      : check === undefined
      ? "refused"
      : "doubtful";
    throw new PluginError((cause as Error).message, { cause, failure });
  }
}

function commandFor(check: Command, candidate: string): Command {
  return check.map((part) => part.replaceAll(CANDIDATE, candidate));
}

/**
 * The command with which root checks a file that it writes for the agent. Without a check of the
 * user, it only tests that the file is not empty.
 */
export function rootCheckOf(check: Command | undefined, file: string): Command {
  return commandFor(check ?? ["test", "-s", CANDIDATE], candidateOf(file));
}

/**
 * The default of `rootWrite`: any content may change, and the file must not be empty. It exists for
 * operators who have added such a line to the root command allowlist; no message recommends it.
 */
export function defaultRootWrite(file: string): RootWrite {
  return { check: rootCheckOf(undefined, file), hasOnlyServers: false };
}

/**
 * The line of the root command allowlist that lets root write a plug-in's file; `undefined` if no
 * line can.
 */
export function rootWriteLine(plugin: FilePlugin): string | undefined {
  const root = plugin.rootWrite ?? defaultRootWrite(plugin.file);
  const line = rootLine(root.check);
  return line === undefined || root.hasOnlyServers
    ? line
    : `${ANY_CONTENT} ${line}`;
}
