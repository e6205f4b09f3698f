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
 * A program that may be killed gets its own session and process group, by which its descendants
 * are found (`process_tree.ts`). Any other program stays in the agent's group, as in HashiCorp's
 * Serf, so Ctrl-C reaches it too.
 */

import { unreachable } from "../kit/assert.ts";
import { EMPTY_BYTES } from "../kit/bytes.ts";
import { formatDuration } from "../kit/duration.ts";
import { type CommandLine, startChild } from "../platform/children.ts";
import { monotonicMs, setPeerTimeout, waitAtMost } from "../system/clock.ts";
import { ProcessTree } from "./process_tree.ts";
import {
  type BackgroundJobs,
  feedProgram,
  ProgramOutput,
} from "./program_io.ts";
import {
  isShortage,
  isSystemError,
  systemErrorText,
} from "../system/system_error.ts";
import {
  otherDirectoryFor,
  WorkingDirectoryError,
} from "./working_directory.ts";
import { exitStatusText } from "../kit/wording.ts";

const IS_WINDOWS = Deno.build.os === "windows";
const SLOW_MS = 1_000;
/** How long killed processes get to close their output, ms. */
const CLOSE_MS_MAX = 2_000;

export type { CommandLine };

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
  /** What could not be killed, and why, as in `sudo (pid 71): operation not permitted`. */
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
  /** Whether processes, descriptors or memory have run out, so that a later start may work. */
  readonly isShortage: boolean;

  constructor(path: string, cause: unknown) {
    const reason = startReason(cause);
    super(`fork/exec ${path}: ${reason}`, { cause });
    this.reason = reason;
    this.isMissing = cause instanceof Deno.errors.NotFound;
    this.isShortage = isShortage(cause) || isSystemError(cause, "EAGAIN");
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
  readonly #tree: ProcessTree;

  /** @throws {ProgramStartError} */
  constructor(line: CommandLine, options: StartOptions) {
    this.#child = start(line, options);
    this.ended = endOf(this.#child);
    this.#tree = new ProcessTree(this.#child.pid, this.ended);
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

  /** Whether it still runs. Unlike `ended`, this notices an exit during a stall of our process. */
  isRunning(): Promise<boolean> {
    return this.#tree.isRootRunning();
  }

  /** Whether it, or a descendant that can be traced, still runs. */
  hasProcesses(): Promise<boolean> {
    return this.#tree.hasProcesses();
  }

  /** Sends SIGTERM to the program alone, which may pass it on to its children. */
  terminate(): void {
    try {
      this.#child.kill("SIGTERM");
    } catch {
      // It has ended, or belongs to another user. `kill` reports the latter.
    }
  }

  /** Kills the program's process group, and returns what has survived in it, if anything. */
  killGroup(): Promise<string | undefined> {
    return this.#tree.killRootGroup();
  }

  /** Kills the program and its descendants. It is not an error if they have already exited. */
  async kill(): Promise<KillResult> {
    const killError = await this.#tree.kill();
    return killError === undefined ? {} : { killError };
  }

  /** Lets our process end while the program is still running. */
  abandon(): void {
    try {
      this.#child.unref();
    } catch {
      // It has just ended. Deno closes its handle before it delivers the status.
    }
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
  /** Called if `leftovers` closes the output of a job that keeps running, to make room. */
  onEvicted?(): void;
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
  const { env, input, timeoutMs, killSignal } = options;
  const { leftovers, onEvicted, onLateKill } = options;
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
  const kill = () => killWithOutput(program, output);
  const end = await awaitEnd(program, kill, options);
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
    leftovers.hold({ output, onEvicted });
  } else {
    const afterMs = Math.max(0, startMs + timeoutMs - monotonicMs());
    const killLate = async (): Promise<void> => {
      // The program may also have started a daemon. In another group, that dies only if it must.
      await program.killGroup();
      const isOver = await waitAtMost(CLOSE_MS_MAX, output.closed);
      onLateKill(isOver ? undefined : (await kill()).killError);
    };
    leftovers.hold({ output, killer: { afterMs, kill: killLate } });
  }
  return { end, ...outputs, isHeld };
}

/** Waits until the program exits or times out, or the caller kills or abandons it. */
async function awaitEnd(
  program: Program,
  kill: () => Promise<KillResult>,
  { timeoutMs, signal, killSignal, onSlow }: RunOptions,
): Promise<ProgramEnd> {
  const cut = Promise.withResolvers<ProgramEnd>();
  const slowTimer = onSlow && setTimeout(onSlow, SLOW_MS);
  const cancelLimit = timeoutMs === undefined ? undefined : setPeerTimeout(
    timeoutMs,
    () => cut.resolve({ kind: "timedOut", afterMs: timeoutMs }),
  );
  const onKill = () => cut.resolve({ kind: "killed" });
  killSignal?.addEventListener("abort", onKill);
  // The signal may have been aborted before the program was started.
  if (killSignal?.aborted) onKill();
  const onAbort = () => cut.resolve({ kind: "abandoned" });
  signal?.addEventListener("abort", onAbort);
  const end = await Promise.race([program.ended, cut.promise]);
  clearTimeout(slowTimer);
  cancelLimit?.();
  signal?.removeEventListener("abort", onAbort);
  killSignal?.removeEventListener("abort", onKill);
  if (end.kind !== "timedOut" && end.kind !== "killed") return end;
  // Timers come before exit statuses, so the program may have ended in time.
  if (end.kind === "timedOut" && !await program.isRunning()) {
    return await program.ended;
  }
  return { ...end, ...await kill() };
}

/** Kills a program. A descendant that cannot be traced shows itself if it keeps the output open. */
async function killWithOutput(
  program: Program,
  output: ProgramOutput,
): Promise<KillResult> {
  const result = await program.kill();
  if (result.killError !== undefined) return result;
  if (await waitAtMost(CLOSE_MS_MAX, output.closed)) return {};
  // On a busy machine, the killed processes may still be ending.
  const isDetached = !await program.hasProcesses() && output.isOpen;
  return isDetached
    ? { killError: "a detached process that holds its output open" }
    : {};
}

/** @returns `undefined` if the run was successful */
export function failureText(end: ProgramEnd): string | undefined {
  switch (end.kind) {
    case "exited":
      return end.code === 0 ? undefined : exitStatusText(end.code);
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
    ? "its processes were killed"
    : `could not kill ${killError}`;
}

/** @throws {ProgramStartError} */
function start(
  line: CommandLine,
  { env = {}, stdin, stderr, mayBeKilled }: StartOptions,
): Deno.ChildProcess {
  try {
    return startInUsableDirectory(line, {
      env,
      stdin,
      stdout: "piped",
      stderr,
      // Windows finds the children of a process without a group.
      detached: mayBeKilled && !IS_WINDOWS,
    });
  } catch (cause) {
    throw new ProgramStartError(line.path, cause);
  }
}

function startInUsableDirectory(
  line: CommandLine,
  options: Deno.CommandOptions,
): Deno.ChildProcess {
  try {
    return startChild(line, options);
  } catch (error) {
    if (line.directory !== undefined) throw error;
    const directory = otherDirectoryFor(line.path);
    if (directory === undefined) throw error;
    return startChild({ ...line, directory }, options);
  }
}

function startReason(error: unknown): string {
  if (error instanceof WorkingDirectoryError) return error.message;
  if (error instanceof Deno.errors.NotFound) return "no such file or directory";
  if (error instanceof Deno.errors.NotCapable) return systemErrorText(error);
  const message = error instanceof Error ? error.message : String(error);
  // Names and tags in the cluster may contain NUL, which no variable can hold.
  return message.includes("nul byte")
    ? "invalid argument"
    : systemErrorText(message.replace(/^Failed to spawn '[^']*': /, ""));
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
