/**
 * Runs the commands of plug-ins, and reports their failures as `PluginError`.
 *
 * A command is a program with its arguments. No shell reads it, so paths and arguments need no
 * quoting.
 */

import { formatDuration } from "../../kit/duration.ts";
import { utf8Bytes, utf8Text } from "../../kit/bytes.ts";
import {
  type CommandLine,
  commandLine,
  failureText,
  Program,
  type ProgramStartError,
  runProgram,
} from "../../net/program.ts";
import { Leftovers } from "../../net/program_io.ts";
import { runAsRoot } from "./as_root.ts";
import { PluginError } from "./plugin.ts";

/** How much of the end of the output is kept by default, bytes. */
const OUTPUT_BYTES_MAX = 4_096;
/** The default time limit of a command, ms. */
const TIMEOUT_MS = 30_000;
/** Debian installs HAProxy, nginx and others here, outside the `PATH` of ordinary users. */
const SBIN_FOLDERS = ["/usr/sbin", "/sbin"];
/** The pipes that stay open after a command has ended, because it started a daemon. */
const leftovers = new Leftovers();

export interface CommandOptions {
  /** Kills the program and its children after this time, ms; 30 s unless given. */
  readonly timeoutMs?: number;
  /** Standard input; empty unless given. The program need not read it. */
  readonly input?: string;
  /** How much of the end of the output is kept, bytes; 4 KiB unless given. */
  readonly outputBytesMax?: number;
}

export interface CommandEnd {
  /** The exit status. If a signal ended the program, it is 128 plus the number of the signal. */
  readonly code: number;
  /** The end of standard output and standard error, without white space around it. */
  readonly output: string;
}

/**
 * Runs a program until it ends.
 *
 * Errors name the program but not its arguments: they may be secret, and everyone who may read the
 * status of plug-ins sees the errors.
 *
 * @returns the end of its output
 * @throws {PluginError} with its output if it fails, cannot start or takes too long
 */
export async function runCommand(
  command: readonly string[],
  options: CommandOptions = {},
): Promise<string> {
  const { code, output } = await tryCommand(command, options);
  if (code === 0) return output;
  throw new PluginError(
    `${command[0]}: exit status ${code}` + (output && `: ${output}`),
  );
}

/**
 * Runs a program like `runCommand`, but returns a failing exit status instead of throwing.
 *
 * A failed command without input is repeated by root, if root's list allows it (`as_root.ts`).
 *
 * @throws {PluginError} if the program cannot start or takes too long
 */
export async function tryCommand(
  command: readonly string[],
  options: CommandOptions = {},
): Promise<CommandEnd> {
  const { input, ...limits } = options;
  const end = await runAsAgent(command, options);
  if (end.code === 0 || input !== undefined) return end;
  const { code, output } = await runAsRoot(command, limits);
  if (code !== undefined) return { code, output };
  return { code: end.code, output: `${end.output}\n${output}`.trim() };
}

async function runAsAgent(
  command: readonly string[],
  {
    timeoutMs = TIMEOUT_MS,
    input,
    outputBytesMax = OUTPUT_BYTES_MAX,
  }: CommandOptions,
): Promise<CommandEnd> {
  const line = lineOf(command);
  const { end, output } = await runProgram(line, {
    input: input === undefined ? undefined : utf8Bytes(input),
    timeoutMs,
    outputBytesMax,
    leftovers,
  });
  if (end.kind === "notStarted") throw startError(line, end.error);
  const text = utf8Text(output).trim();
  if ("code" in end) return { code: end.code, output: text };
  const failure = end.kind === "timedOut" && end.killError === undefined
    ? `killed after ${formatDuration(timeoutMs)}`
    : failureText(end);
  throw new PluginError(`${line.path}: ${failure}` + (text && `: ${text}`));
}

/**
 * Starts a long-running program, with pipes for its input and both outputs.
 *
 * @throws {PluginError} if it cannot start
 */
export function startProgram(command: readonly string[]): Program {
  const line = lineOf(command);
  try {
    return new Program(line, {
      stdin: "piped",
      stderr: "piped",
      mayBeKilled: true,
    });
  } catch (error) {
    throw startError(line, error as ProgramStartError);
  }
}

function lineOf(command: readonly string[]): CommandLine {
  return { ...commandLine(command), otherFolders: SBIN_FOLDERS };
}

function startError(
  { path }: CommandLine,
  { isMissing, reason, cause }: ProgramStartError,
): PluginError {
  const why = isMissing ? "no such program" : reason;
  return new PluginError(`Cannot start ${path}: ${why}`, { cause });
}
