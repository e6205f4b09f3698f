/**
 * The process as a command sees it: two output streams, the environment, Ctrl-C, and
 * the permissions that it still has.
 *
 * Output is written synchronously, so that nothing is lost when the process ends right
 * after it. When its reader has gone away (`serf members | head -1`), the process ends
 * silently, as the broken-pipe signal would end it. An agent must not depend on its
 * reader, so its output is queued (`output_queue.ts`).
 */

import { utf8Text } from "../lib/kit/bytes.ts";
import { cutText } from "../lib/kit/short_text.ts";
import { visibleLine, visibleText } from "../lib/kit/visible.ts";
import { isDebuggerClosing } from "../lib/platform/debugger_guard.ts";
import type { OutputQueue } from "./output_queue.ts";

/** What a process can give up. It always needs the network. */
const PERMISSIONS = ["read", "write", "run", "sys", "env"] as const;

export type Permission = typeof PERMISSIONS[number];

/** An argument or a variable that is not UTF-8. The message does not show its value. */
export class NotTextError extends Error {
  override name = "NotTextError";
}

export type OutputStream = "standard output" | "standard error";

export type OpenQueue = (
  stream: OutputStream,
  write: (bytes: Uint8Array) => Promise<number>,
) => OutputQueue;

export interface Environment {
  /** @throws {NotTextError} when it is not UTF-8 */
  env(name: string): string | undefined;
}

export interface TerminalSize {
  readonly columns: number;
  readonly rows: number;
}

/**
 * Where a command writes. Strangers cannot control it: control characters in names, tags
 * and answers of other members are made visible, except in a pipe or a file. Line feeds
 * remain, since commands need them for their layout, and keep each name on its line
 * themselves (`oneLine`).
 */
export abstract class Terminal implements Environment {
  /** Whether standard output is a terminal, where a person reads it. */
  abstract readonly isTerminal: boolean;

  /** Writes to standard output: results and error messages. */
  out(text: string): void {
    this.control(this.isTerminal ? visibleText(text) : text);
  }

  /** Writes bytes that need not be text to standard output: answers to a query. */
  outBytes(bytes: Uint8Array): void {
    if (this.isTerminal) this.out(utf8Text(bytes));
    else this.outRaw(bytes);
  }

  /** Writes to standard error, for people: requested help, complaints about flags, hints. */
  err(text: string): void {
    this.errRaw(visibleText(text));
  }

  /** Writes our own control sequences to standard output, or what is safe. */
  abstract control(text: string): void;
  protected abstract outRaw(bytes: Uint8Array): void;
  protected abstract errRaw(text: string): void;

  abstract env(name: string): string | undefined;
  /** Only for terminals. */
  abstract size(): TerminalSize;
  /**
   * Tells a person how long something will still take, on standard error. The next output
   * replaces the line. Programs never see it: both streams must be terminals.
   *
   * @param leftMs 0 or less if it takes longer than it should
   */
  abstract showTimeLeft(what: string, leftMs: number): void;
  abstract hideTimeLeft(): void;
  /**
   * Calls `listener` on SIGINT, which then no longer ends the process.
   *
   * @returns a function that stops listening
   */
  abstract onInterrupt(listener: () => void): () => void;
  /** Gives up all other permissions, except for the network, until the process ends. */
  abstract keepOnly(permissions: readonly Permission[]): void;
  /**
   * Queues all further output. What nobody reads is dropped, and the process continues.
   *
   * @param open makes the queue of a stream; `write` writes to this stream
   */
  abstract queueOutput(open: OpenQueue): void;
}

/** The code that shells report for a process that SIGPIPE has ended. */
const BROKEN_PIPE_EXIT_CODE = 141;

/** How long the end of the process waits for queued output to be read, ms. */
const FLUSH_LIMIT_MS = 500;

/** Returns to the start of the line and clears it. */
const CLEAR_LINE = "\r\x1b[K";
/** The size of a terminal that does not tell it. */
const SIZE_DEFAULT: TerminalSize = { columns: 80, rows: 24 };

export class ProcessTerminal extends Terminal {
  readonly isTerminal = Deno.stdout.isTerminal();
  readonly #encoder = new TextEncoder();
  /** Read variables, since they may be needed again once the permission is gone. */
  readonly #variables = new Map<string, string | undefined>();
  #outQueue: OutputQueue | undefined;
  #errQueue: OutputQueue | undefined;
  #showsTimeLeft = false;

  size(): TerminalSize {
    const { columns, rows } = Deno.consoleSize();
    return columns > 0 && rows > 0 ? { columns, rows } : SIZE_DEFAULT;
  }

  control(text: string): void {
    if (this.#outQueue !== undefined) this.#outQueue.push(text);
    else this.outRaw(this.#encoder.encode(text));
  }

  protected outRaw(bytes: Uint8Array): void {
    this.hideTimeLeft();
    try {
      writeWhole(Deno.stdout, bytes);
    } catch (cause) {
      const { message } = cause as Error;
      throw new Error(`Cannot write to standard output: ${message}`, { cause });
    }
  }

  protected errRaw(text: string): void {
    if (this.#errQueue !== undefined) this.#errQueue.push(text);
    else {
      this.hideTimeLeft();
      try {
        writeWhole(Deno.stderr, this.#encoder.encode(text));
      } catch {
        // There is no other place to complain, and the command can still do its work.
      }
    }
  }

  showTimeLeft(what: string, leftMs: number): void {
    if (!this.isTerminal || !Deno.stderr.isTerminal()) return;
    // A longer line would not be cleared as a whole.
    const { columns } = this.size();
    this.err(
      cutText(`${visibleLine(what)}, ${timeLeftText(leftMs)}`, columns - 1),
    );
    this.#showsTimeLeft = true;
  }

  hideTimeLeft(): void {
    if (!this.#showsTimeLeft) return;
    this.#showsTimeLeft = false;
    writeWhole(Deno.stderr, this.#encoder.encode(CLEAR_LINE));
  }

  env(name: string): string | undefined {
    return this.#variables.getOrInsertComputed(name, readVariable);
  }

  onInterrupt(listener: () => void): () => void {
    Deno.addSignalListener("SIGINT", listener);
    return () => Deno.removeSignalListener("SIGINT", listener);
  }

  keepOnly(permissions: readonly Permission[]): void {
    for (const name of [...PERMISSIONS, "ffi", "import"] as const) {
      if (permissions.some((kept) => kept === name)) continue;
      // After a slow start. A program that ends soon can keep it.
      if (name === "sys" && isDebuggerClosing) continue;
      giveUp(name);
    }
  }

  queueOutput(open: OpenQueue): void {
    const { stdout, stderr } = Deno;
    this.#outQueue = open("standard output", (bytes) => stdout.write(bytes));
    this.#errQueue = open("standard error", (bytes) => stderr.write(bytes));
  }

  async flush(): Promise<void> {
    await Promise.all([
      this.#outQueue?.flush(FLUSH_LIMIT_MS),
      this.#errQueue?.flush(FLUSH_LIMIT_MS),
    ]);
  }
}

/**
 * Gives up a permission for good. A program that reads its code from files has a right of
 * its own for them (`build/permissions.ts`), and keeps it: any part can be loaded later.
 */
function giveUp(name: Deno.PermissionDescriptor["name"]): void {
  if (name === "read") {
    const { state } = Deno.permissions.revokeSync({ name, path: "/" });
    if (state !== "granted") return;
  }
  Deno.permissions.revokeSync({ name });
}

/** `about 40 s left`, `about 3 min left`. */
export function timeLeftText(ms: number): string {
  if (ms <= 0) return "still waiting";
  const seconds = Math.ceil(ms / 1_000);
  return seconds < 100
    ? `about ${seconds} s left`
    : `about ${Math.round(seconds / 60)} min left`;
}

function readVariable(name: string): string | undefined {
  try {
    return Deno.env.get(name);
  } catch (error) {
    if (!(error instanceof Deno.errors.InvalidData)) throw error;
    // The runtime's message shows the value, which may be a token.
    throw new NotTextError(`The variable ${name} must be text in UTF-8`);
  }
}

function writeWhole(
  stream: { writeSync(bytes: Uint8Array): number },
  bytes: Uint8Array,
): void {
  let written = 0;
  while (written < bytes.length) {
    try {
      written += stream.writeSync(bytes.subarray(written));
    } catch (error) {
      if (error instanceof Deno.errors.BrokenPipe) {
        Deno.exit(BROKEN_PIPE_EXIT_CODE);
      }
      // This includes a full pipe that does not block. It is unknown how much of the
      // text was written, so another attempt might repeat a part.
      throw error;
    }
  }
}
