/**
 * Runs the commands of plug-ins, and reports their failures as `PluginError`.
 *
 * A command is a program with its arguments. No shell reads it, so paths and arguments need no
 * quoting.
 */

import { formatDuration } from "../../../kit/duration.ts";
import { utf8Bytes, utf8Text } from "../../../kit/bytes.ts";
import {
  type CommandLine,
  commandLine,
  failureText,
  Program,
  type ProgramStartError,
  runProgram,
} from "../../../process/program.ts";
import { BackgroundJobs, EVICTION_TEXT } from "../../../process/program_io.ts";
import { warnOfChild } from "../../../platform/children.ts";
import {
  hiddenLine,
  KILLED,
  listingStep,
  missingRootSteps,
  rootLine,
  runAsRoot,
} from "./as_root.ts";
import { shebangProblem } from "../../handlers/script_problems.ts";
import { PluginError } from "../plugin.ts";
import { exitStatusText, patternOf } from "../../../kit/wording.ts";
import { isDenial, withDenial } from "../../../disk/denial.ts";
import { fileNameOf, isAbsolute } from "../../../disk/paths.ts";

/** How much of the end of the output is kept by default, bytes. */
const OUTPUT_BYTES_MAX = 4_096;
/** The most output that is read in order to parse it, bytes. */
const PARSED_BYTES_MAX = 16 * 1_024 * 1_024;
/** The maximum number of characters of such output that an error quotes. */
export const QUOTED_OUTPUT_MAX = 4_096;
/** The default time limit of a command, ms. */
export const COMMAND_TIMEOUT_MS = 30_000;
/** Debian installs HAProxy, nginx and others here, outside the `PATH` of ordinary users. */
const SBIN_DIRECTORIES = ["/usr/sbin", "/sbin"];
/** Matches what programs print if they lack a permission. */
const PERMISSION_ERROR =
  /permission denied|not permitted|access denied|read-only file system/i;
/** The pipes that stay open after a command has ended, because it started a daemon. */
const leftovers = new BackgroundJobs();

export interface CommandOptions {
  /** Kills the program and its children after this time, ms; 30 s unless given. */
  readonly timeoutMs?: number;
  /** Standard input; empty unless given. The program need not read it. */
  readonly input?: string;
  /**
   * Whether the caller parses the output. Then 16 MiB of it are kept instead of 4 KiB, and standard
   * error comes first, so that no message lands in the middle of a line.
   */
  readonly isParsed?: boolean;
  /** Variables in addition to the agent's own. Root does not get them. */
  readonly env?: Readonly<Record<string, string>>;
}

export interface CommandResult {
  /** The exit status. If a signal ended the program, it is 128 plus the number of the signal. */
  readonly code: number;
  /** The end of standard output and standard error, without white space around it. */
  readonly output: string;
  /** Set if the beginning of the output is missing. The output then begins with "...". */
  readonly isCut?: true;
  /** The end of `output` that says how to let root run the command. */
  readonly step?: string | undefined;
  /** The line for root's allowlist, which `step` only describes. */
  readonly rootLine?: string | undefined;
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
  const { code, output, step, rootLine } = await tryCommand(command, options);
  if (code === 0) return output;
  throw new PluginError(
    `${command[0]}: ${exitStatusText(code)}` + (output && `: ${output}`),
    { mayQuote: output !== "", step, rootLine },
  );
}

/** Whether a stored error of `runCommand` is that of a program that has printed nothing. */
export function isBareExit(message: string): boolean {
  return new RegExp(`^[^\\s:]+: ${patternOf(exitStatusText, "\\d+")}$`).test(
    message,
  );
}

/**
 * Runs a program like `runCommand`, but returns a failing exit status instead of throwing.
 *
 * A failed command without input is repeated by root, if the root command allowlist allows it
 * (`as_root.ts`).
 *
 * @throws {PluginError} if the program cannot start or takes too long
 */
export async function tryCommand(
  command: readonly string[],
  options: CommandOptions = {},
): Promise<CommandResult> {
  const { input, isParsed = false, env = {} } = options;
  const { timeoutMs = COMMAND_TIMEOUT_MS } = options;
  const outputBytesMax = isParsed ? PARSED_BYTES_MAX : OUTPUT_BYTES_MAX;
  const limits = { timeoutMs, outputBytesMax };
  const end = await runAsAgent(command, { input, isParsed, env, ...limits });
  if (end.code === 0 || input !== undefined) return end;
  const root = await runAsRoot(command, limits);
  // Root has a time limit of its own, which is just above the default.
  if (root.code === KILLED && timeoutMs > COMMAND_TIMEOUT_MS) {
    throw new PluginError(
      `${
        command[0]
      }: killed while root ran it. To give it more time, raise RuntimeMaxSec ` +
        "with 'systemctl edit serf-root@.service'",
    );
  }
  if (root.code !== undefined) return endOf(root.code, root.output, root.isCut);
  const advice = root.output ? "" : await rootAdvice(command, end.output);
  const output = `${end.output}\n${root.output || advice}`.trim();
  return {
    ...end,
    output,
    ...(advice !== "" && { step: advice, rootLine: rootLine(command) }),
  };
}

/**
 * Explains how to let root run a command that has failed for lack of permissions; otherwise it is
 * empty.
 */
async function rootAdvice(
  command: readonly string[],
  output: string,
): Promise<string> {
  const line = rootLine(command);
  if (line === undefined || !PERMISSION_ERROR.test(output)) return "";
  const shown = hiddenLine(line);
  const steps = await missingRootSteps(line, shown) ?? listingStep(shown);
  return `Root has not run it. To allow that, ${steps}`;
}

/**
 * Runs a program like `tryCommand`, for a caller that needs its whole output.
 *
 * @throws {PluginError} also if the output is too long
 */
export async function captureCommand(
  command: readonly string[],
  env: Readonly<Record<string, string>> = {},
): Promise<CommandResult> {
  const end = await tryCommand(command, { isParsed: true, env });
  if (!end.isCut) return end;
  throw new PluginError(cutOutputText(command));
}

/** Says that a command has printed more than is parsed. */
export function cutOutputText([program]: readonly string[]): string {
  return `${program} prints more than ${PARSED_BYTES_MAX} bytes`;
}

function endOf(code: number, output: string, isCut = false): CommandResult {
  return isCut ? { code, output: `...${output}`, isCut } : { code, output };
}

async function runAsAgent(
  command: readonly string[],
  { input, isParsed, env, timeoutMs, outputBytesMax }: {
    readonly input: string | undefined;
    readonly isParsed: boolean;
    readonly env: Readonly<Record<string, string>>;
    readonly timeoutMs: number;
    readonly outputBytesMax: number;
  },
): Promise<CommandResult> {
  const line = lineOf(command);
  const { end, output, errorOutput, isCut } = await runProgram(line, {
    input: input === undefined ? undefined : utf8Bytes(input),
    env,
    timeoutMs,
    outputBytesMax,
    isErrorApart: isParsed,
    leftovers,
    onEvicted: () => warnOfChild(`Command ${line.path}: ${EVICTION_TEXT}`),
  });
  if (end.kind === "notStarted") {
    throw await withScriptProblem(startError(line, end.error), command);
  }
  const errors = errorOutput === undefined ? "" : utf8Text(errorOutput).trim();
  const text = `${errors}\n${utf8Text(output)}`.trim();
  if ("code" in end) return endOf(end.code, text, isCut);
  const failure = end.kind === "timedOut" && end.killError === undefined
    ? `killed after ${formatDuration(timeoutMs)}`
    : failureText(end);
  const said = text.slice(-OUTPUT_BYTES_MAX).toWellFormed();
  throw new PluginError(`${line.path}: ${failure}` + (said && `: ${said}`), {
    mayQuote: said !== "",
  });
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

/** Corrects "no such program" for a script that exists, but whose `#!` line names no program. */
export async function withScriptProblem(
  error: PluginError,
  [path = ""]: readonly string[],
): Promise<PluginError> {
  const { cause } = error;
  const problem =
    cause instanceof Deno.errors.NotFound && fileNameOf(path) !== path
      ? await shebangProblem(path).catch(() => undefined)
      : undefined;
  return problem === undefined ? error : new PluginError(problem, { cause });
}

function lineOf(command: readonly string[]): CommandLine {
  return { ...commandLine(command), fallbackDirectories: SBIN_DIRECTORIES };
}

function startError(
  { path }: CommandLine,
  { isMissing, reason, cause }: ProgramStartError,
): PluginError {
  const why = isMissing ? "no such program" : reason;
  const step = isMissing
    ? "Install it, or correct its path in the plug-in's options"
    : isDenial(cause)
    ? "Let the agent's user execute it"
    : undefined;
  const text = withDenial(
    `Cannot start ${path}: ${why}`,
    path,
    isAbsolute(path) && cause,
  );
  return new PluginError(text, { cause, step });
}
