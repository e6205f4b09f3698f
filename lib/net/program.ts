/**
 * Runs other programs: handlers, checks, the commands of plug-ins and of seeds.
 *
 *     started ──it has ended, its output is closed or quiet──▶ exited, signaled, unknown
 *        ├── timeout: all its processes are killed ──────────▶ timedOut
 *        ├── the caller kills it earlier ────────────────────▶ killed
 *        └── the agent ends: the program continues alone ────▶ abandoned
 *
 * `runProgram` is for a program that runs once. A caller that talks to a program uses
 * `Program`, on which `runProgram` builds. Once a program has started, nothing that it does
 * makes either of them throw or reject.
 *
 * A run ends with the program, even if a background job inherits its output and holds it
 * open (`program_io.ts`).
 *
 * A program that may be killed gets its own session and process group, which can be killed as a
 * whole, except for processes that leave the group. Any other program stays in the agent's group,
 * as in HashiCorp's Serf, so Ctrl-C reaches it too.
 */

import { unreachable } from "../kit/assert.ts";
import { EMPTY_BYTES } from "../kit/bytes.ts";
import { formatDuration } from "../kit/duration.ts";
import { startChild } from "../platform/children.ts";
import { monotonicMs } from "./clock.ts";
import { fileNameOf, pathIn } from "./disk/paths.ts";
import {
  type BackgroundJobs,
  feedProgram,
  ProgramOutput,
} from "./program_io.ts";
import { systemErrorText } from "./system_error.ts";

const IS_WINDOWS = Deno.build.os === "windows";
const SLOW_MS = 1_000;

export interface CommandLine {
  readonly path: string;
  readonly args: readonly string[];
  /** Whether Windows passes the arguments on as they are, without quoting them. */
  readonly isVerbatim?: boolean;
  /** Where a program that is named without a directory may be, if it is not in `PATH`. */
  readonly fallbackDirectories?: readonly string[];
}

/** A program and its arguments. No shell reads them, so nothing in them is special. */
export function commandLine(
  [path = "", ...args]: readonly string[],
): CommandLine {
  return { path, args };
}

/**
 * A script for the shell of the system.
 *
 * `cmd` does not understand the backslashes with which other programs take quotes in their
 * arguments. With `/S` it removes the outer quotes and leaves the rest. Source: `cmd /?`.
 */
export function shellLine(
  script: string,
  os: typeof Deno.build.os = Deno.build.os,
): CommandLine {
  return os === "windows"
    ? { path: "cmd", args: ["/S", "/C", `"${script}"`], isVerbatim: true }
    : { path: "/bin/sh", args: ["-c", script] };
}

export interface KillResult {
  /** Why it could not be killed; absent if it was. */
  readonly killError?: string;
}

/** How the process itself has ended. */
export type ProcessEnd =
  | { readonly kind: "exited"; readonly code: number }
  /** The code is what shells report: 128 plus the signal number. */
  | {
    readonly kind: "signaled";
    readonly signal: string;
    readonly code: number;
  }
  /** It has ended, but the system has no exit status. */
  | { readonly kind: "unknown"; readonly reason: string };

export type ProgramEnd =
  | ProcessEnd
  | { readonly kind: "timedOut"; readonly afterMs: number } & KillResult
  | { readonly kind: "killed" } & KillResult
  | { readonly kind: "notStarted"; readonly error: ProgramStartError }
  | { readonly kind: "abandoned" };

/** A program that cannot be started. The message matches Go's. */
export class ProgramStartError extends Error {
  override name = "ProgramStartError";
  /** The system's error message, such as `permission denied`. */
  readonly reason: string;
  /** Whether there is no such program. */
  readonly isMissing: boolean;

  constructor(path: string, cause: unknown) {
    const reason = startReason(cause);
    super(`fork/exec ${path}: ${reason}`, { cause });
    this.reason = reason;
    this.isMissing = cause instanceof Deno.errors.NotFound;
  }
}

export interface StartOptions {
  /** Environment variables to add to the inherited environment. */
  readonly env?: Readonly<Record<string, string>> | undefined;
  readonly stdin: "piped" | "null";
  readonly stderr: "piped" | "inherit";
  /** Whether it gets a process group of its own, which `kill` needs. */
  readonly mayBeKilled: boolean;
}

/** A program that has been started. The caller reads or cancels its output. */
export class Program {
  /** Never rejects. */
  readonly ended: Promise<ProcessEnd>;
  readonly #child: Deno.ChildProcess;

  /** @throws {ProgramStartError} */
  constructor(line: CommandLine, options: StartOptions) {
    this.#child = start(line, options);
    this.ended = endOf(this.#child);
  }

  get stdin(): WritableStream<Uint8Array> {
    return this.#child.stdin;
  }

  get stdout(): ReadableStream<Uint8Array> {
    return this.#child.stdout;
  }

  get stderr(): ReadableStream<Uint8Array> {
    return this.#child.stderr;
  }

  /** Sends SIGTERM to the program alone, which may pass it on to its children. */
  terminate(): void {
    try {
      this.#child.kill("SIGTERM");
    } catch {
      // It has ended, or belongs to another user. `kill` reports the latter.
    }
  }

  /** Kills the program and its children. It is not an error if they have already exited. */
  kill(): KillResult {
    try {
      killGroup(this.#child.pid);
      return {};
    } catch (error) {
      return { killError: systemErrorText(error) };
    }
  }

  /** Lets our process end while the program is still running. */
  abandon(): void {
    this.#child.unref();
  }
}

export interface RunOptions {
  /** Environment variables to add to the inherited environment. */
  readonly env?: Readonly<Record<string, string>>;
  /** Standard input; the null device by default. The program need not read it. */
  readonly input?: Uint8Array | undefined;
  /** Time after which the program is killed, ms; no timeout by default. */
  readonly timeoutMs?: number;
  /** Aborted when the caller no longer waits for the program, which then continues. */
  readonly signal?: AbortSignal;
  /** Aborted to kill the program. */
  readonly killSignal?: AbortSignal | undefined;
  /** Called once if the program is still running after a second. */
  onSlow?(): void;
  /** Called when the program has started, with a view of its output. */
  onStart?(output: Pick<ProgramOutput, "peek">): void;
  /** How much of the end of the output is kept, bytes; 8 KiB by default. */
  readonly outputBytesMax?: number;
  /** Whether standard error goes into `errorOutput` instead of `output`. */
  readonly isErrorApart?: boolean;
  /** Takes over output pipes that a background job holds open; without it, we close them. */
  readonly leftovers?: BackgroundJobs;
  /**
   * If set, a job in `leftovers` is killed when the program's timeout expires, and this is called.
   * Otherwise the job keeps running, as a daemon started by a command should.
   */
  onLateKill?(killError: string | undefined): void;
}

export interface ProgramResult {
  readonly end: ProgramEnd;
  /** The end of standard output and standard error, in the order in which they arrived. */
  readonly output: Uint8Array;
  /** The end of standard error; only with `isErrorApart`. */
  readonly errorOutput?: Uint8Array;
  /** Whether the beginning of an output is missing. A caller that parses it must check this. */
  readonly isCut: boolean;
  /** Whether a background job still holds its output open. */
  readonly isHeld: boolean;
}

/** Runs a program once and collects its output. Never rejects. */
export async function runProgram(
  line: CommandLine,
  options: RunOptions = {},
): Promise<ProgramResult> {
  const { env, input, timeoutMs, killSignal, leftovers, onLateKill } = options;
  let program: Program;
  try {
    program = new Program(line, {
      env,
      stdin: input === undefined ? "null" : "piped",
      stderr: "piped",
      mayBeKilled: timeoutMs !== undefined || killSignal !== undefined,
    });
  } catch (error) {
    const end = {
      kind: "notStarted",
      error: error as ProgramStartError,
    } as const;
    return { end, output: EMPTY_BYTES, isCut: false, isHeld: false };
  }
  const startMs = monotonicMs();
  const output = new ProgramOutput(program, options);
  options.onStart?.(output);
  const stopFeeding = input && feedProgram(program.stdin, input);
  const end = await awaitEnd(program, options);
  stopFeeding?.();
  const isGivenUp = ["timedOut", "killed", "abandoned"].includes(end.kind);
  if (isGivenUp) program.abandon();
  else await output.settled();
  const outputs = output.take();
  const isHeld = !isGivenUp && output.isOpen;
  if (!isHeld || leftovers === undefined) {
    // A process that still writes gets a broken pipe.
    output.cancel();
  } else if (timeoutMs === undefined || onLateKill === undefined) {
    leftovers.hold({ output });
  } else {
    const afterMs = Math.max(0, startMs + timeoutMs - monotonicMs());
    const kill = () => onLateKill(program.kill().killError);
    leftovers.hold({ output, killer: { afterMs, kill } });
  }
  return { end, ...outputs, isHeld };
}

/** Waits until the program exits or times out, or the caller kills or abandons it. */
async function awaitEnd(
  program: Program,
  { timeoutMs, signal, killSignal, onSlow }: RunOptions,
): Promise<ProgramEnd> {
  const cut = Promise.withResolvers<ProgramEnd>();
  const slowTimer = onSlow && setTimeout(onSlow, SLOW_MS);
  const killTimer = timeoutMs === undefined ? undefined : setTimeout(() => {
    cut.resolve({ kind: "timedOut", afterMs: timeoutMs, ...program.kill() });
  }, timeoutMs);
  const onKill = () => cut.resolve({ kind: "killed", ...program.kill() });
  killSignal?.addEventListener("abort", onKill);
  // The signal may have been aborted before the program was started.
  if (killSignal?.aborted) onKill();
  const onAbort = () => cut.resolve({ kind: "abandoned" });
  signal?.addEventListener("abort", onAbort);
  const end = await Promise.race([program.ended, cut.promise]);
  clearTimeout(slowTimer);
  clearTimeout(killTimer);
  signal?.removeEventListener("abort", onAbort);
  killSignal?.removeEventListener("abort", onKill);
  return end;
}

/** @returns `undefined` if the run was successful */
export function failureText(end: ProgramEnd): string | undefined {
  switch (end.kind) {
    case "exited":
      return end.code === 0 ? undefined : `exit status ${end.code}`;
    case "signaled":
      return `signal: ${SIGNAL_TEXTS.get(end.signal) ?? end.signal}`;
    case "timedOut":
      return `timed out after ${formatDuration(end.afterMs)}, ` +
        killingText(end);
    case "killed":
      return `aborted, ${killingText(end)}`;
    case "notStarted":
      return end.error.message;
    case "unknown":
      return `wait: ${end.reason}`;
    case "abandoned":
      return "abandoned while still running";
    default:
      return unreachable(end);
  }
}

function killingText({ killError }: KillResult): string {
  return killError === undefined
    ? "its process group was killed"
    : `its process group could not be killed: ${killError}`;
}

/** @throws {ProgramStartError} */
function start(
  { path, args, isVerbatim = false, fallbackDirectories = [] }: CommandLine,
  { env = {}, stdin, stderr, mayBeKilled }: StartOptions,
): Deno.ChildProcess {
  const options: Deno.CommandOptions = {
    args: [...args],
    windowsRawArguments: isVerbatim,
    env,
    stdin,
    stdout: "piped",
    stderr,
    // Windows finds the children of a process without a group.
    detached: mayBeKilled && !IS_WINDOWS,
  };
  const others = fileNameOf(path) === path ? fallbackDirectories : [];
  let cause: unknown;
  for (
    const each of [
      path,
      ...others.map((directory) => pathIn(directory, path)),
    ]
  ) {
    try {
      return startChild(each, options);
    } catch (error) {
      cause ??= error;
    }
    if (!(cause instanceof Deno.errors.NotFound)) break;
  }
  throw new ProgramStartError(path, cause);
}

function startReason(error: unknown): string {
  if (error instanceof Deno.errors.NotFound) return "no such file or directory";
  if (error instanceof Deno.errors.NotCapable) return systemErrorText(error);
  const message = error instanceof Error ? error.message : String(error);
  // Names and tags in the cluster may contain NUL, which no variable can hold.
  return message.includes("nul byte")
    ? "invalid argument"
    : systemErrorText(message.replace(/^Failed to spawn '[^']*': /, ""));
}

/** @throws {Error} if the processes cannot be killed */
function killGroup(pid: number): void {
  if (IS_WINDOWS) {
    return startChild("taskkill", {
      args: ["/T", "/F", "/PID", `${pid}`],
      stdin: "null",
      stdout: "null",
      stderr: "null",
    }).unref();
  }
  try {
    Deno.kill(-pid, "SIGKILL");
  } catch (error) {
    if (!(error instanceof Deno.errors.NotFound)) throw error;
  }
}

async function endOf(child: Deno.ChildProcess): Promise<ProcessEnd> {
  try {
    const { code, signal } = await child.status;
    return signal === null
      ? { kind: "exited", code }
      : { kind: "signaled", signal, code };
  } catch (error) {
    // If the program that started us ignores SIGCHLD, so do we, and the system
    // then keeps no exit status of our children.
    return { kind: "unknown", reason: systemErrorText(error) };
  }
}

/** Signals as Go names them. Go has no names for the others, which are rare. */
const SIGNAL_TEXTS: ReadonlyMap<string, string> = new Map([
  ["SIGABRT", "aborted"],
  ["SIGALRM", "alarm clock"],
  ["SIGBUS", "bus error"],
  ["SIGFPE", "floating point exception"],
  ["SIGHUP", "hangup"],
  ["SIGILL", "illegal instruction"],
  ["SIGINT", "interrupt"],
  ["SIGKILL", "killed"],
  ["SIGPIPE", "broken pipe"],
  ["SIGQUIT", "quit"],
  ["SIGSEGV", "segmentation fault"],
  ["SIGTERM", "terminated"],
  ["SIGTRAP", "trace/breakpoint trap"],
  ["SIGUSR1", "user defined signal 1"],
  ["SIGUSR2", "user defined signal 2"],
]);
