/**
 * Output for a process that must continue whatever happens to its reader: a pipe that
 * nobody reads, Ctrl-S on a terminal, a disk that hangs. A thread that may block for ever
 * does one write at a time.
 *
 *     push ──▶ waiting ──▶ writing ──▶ written
 *                │            │ write fails: the reader is gone, the disk is full
 *                │            └──▶ away ──1 s──▶ tried again
 *                └ full, or away: dropped and counted
 *
 * While away, everything is dropped, since old lines would only delay new ones. A full
 * queue drops the newest lines. So the output is complete up to a gap, which is reported in
 * its place once it has ended.
 */

import { Budget, type BudgetRate } from "../lib/kit/budget.ts";
import { monotonicMs, pause } from "../lib/net/clock.ts";
import { systemErrorText } from "../lib/net/system_error.ts";
import { reportError } from "../lib/platform/mod.ts";

/**
 * Most characters that wait. An agent that joins 10,000 members writes half as much at once
 * at the level DEBUG, which a working reader takes within a second.
 */
export const WAITING_CHARACTERS_MAX = 4 << 20;
/** Most bytes of one write. A blocking write returns only when all are written. */
const WRITE_BYTES_MAX = 16_384;
/**
 * Beyond this rate of writes, lines are collected for the next one. To pass bytes to another
 * thread costs more than to handle a user event.
 */
const WRITES: BudgetRate = { perSecond: 4, burst: 20 };
/** Pause before the next attempt to write to a full pipe that does not block, ms. */
const RETRY_MS = 20;
/** Pause after a failure, ms. */
const AWAY_MS = 1_000;

export interface OutputWatcher {
  /** Some lines were dropped. @param lines how many */
  onDropped(lines: number): void;
  /** Lines are dropped from now on. @param reason in a few words */
  onTrouble(reason: string): void;
  /** Lines are written again. @param lines how many were dropped before them */
  onRecovery(lines: number): void;
}

export interface OutputQueueOptions {
  /** Writes some of the bytes and returns how many. Never blocks the caller. */
  write(bytes: Uint8Array): Promise<number>;
  readonly watcher: OutputWatcher;
  pause?(ms: number, signal?: AbortSignal): Promise<unknown>;
  now?(): number;
}

export class OutputQueue {
  readonly #options: Required<OutputQueueOptions>;
  readonly #encoder = new TextEncoder();
  readonly #writes = new Budget(WRITES);
  #state: "idle" | "writing" | "away" = "idle";
  #writing: Promise<void> = Promise.resolve();
  #waiting = "";
  /** Why lines are dropped; `undefined` while none are. */
  #trouble: "full" | "failed" | undefined;
  /** Lines dropped since the trouble began. */
  #missing = 0;
  /** Whether the last written line is incomplete. */
  #isTorn = false;

  constructor(options: OutputQueueOptions) {
    this.#options = { pause, now: monotonicMs, ...options };
  }

  /** Writes the text soon, or drops it. Never waits. @param text complete lines */
  push(text: string): void {
    if (this.#state === "away") return this.#drop(text);
    if (this.#waiting.length + text.length > WAITING_CHARACTERS_MAX) {
      this.#drop(text);
      this.#startTrouble("full", "it is not read");
      return;
    }
    this.#waiting += text;
    if (this.#state !== "idle") return;
    this.#state = "writing";
    this.#writing = this.#writeAll();
  }

  async flush(limitMs: number): Promise<void> {
    if (this.#state !== "writing") return;
    const isOver = new AbortController();
    await Promise.race([
      this.#writing,
      this.#options.pause(limitMs, isOver.signal),
    ]);
    isOver.abort();
  }

  // --- Inside ---------------------------------------------------------------

  async #writeAll(): Promise<void> {
    // Everything that is pushed synchronously becomes one write.
    await Promise.resolve();
    while (this.#waiting !== "") {
      const { now, pause } = this.#options;
      if (!this.#writes.has(1, now())) await pause(1_000 / WRITES.perSecond);
      this.#writes.take(1, now());
      const bytes = this.#encoder.encode(this.#take());
      if (this.#trouble === "full") this.#endTrouble();
      let written = 0;
      try {
        while (written < bytes.length) {
          written += await this.#writeSome(bytes.subarray(written));
          if (this.#trouble === "failed") this.#endTrouble();
        }
      } catch (error) {
        this.#fail(bytes.subarray(written), systemErrorText(error));
        return;
      }
    }
    this.#state = "idle";
  }

  #take(): string {
    const text = this.#waiting;
    this.#waiting = "";
    if (!this.#isTorn) return text;
    this.#isTorn = false;
    return `\n${text}`;
  }

  async #writeSome(bytes: Uint8Array): Promise<number> {
    const some = bytes.subarray(0, WRITE_BYTES_MAX);
    try {
      const count = await this.#options.write(some);
      if (count > 0) this.#isTorn = some[count - 1] !== NEWLINE;
      return count;
    } catch (error) {
      if (!(error instanceof Deno.errors.WouldBlock)) throw error;
      await this.#options.pause(RETRY_MS);
      return 0;
    }
  }

  /** @param rest the unwritten part of the current text */
  #fail(rest: Uint8Array, reason: string): void {
    this.#state = "away";
    this.#drop(new TextDecoder().decode(rest) + this.#waiting);
    this.#waiting = "";
    this.#startTrouble("failed", reason);
    this.#options.pause(AWAY_MS).then(() => this.#state = "idle").catch(
      reportError,
    );
  }

  #drop(text: string): void {
    const lines = text.split("\n").length - 1;
    this.#missing += lines;
    if (lines > 0) this.#options.watcher.onDropped(lines);
  }

  #startTrouble(kind: "full" | "failed", reason: string): void {
    const isNew = this.#trouble === undefined;
    this.#trouble = kind;
    if (isNew) this.#options.watcher.onTrouble(reason);
  }

  #endTrouble(): void {
    const lines = this.#missing;
    this.#trouble = undefined;
    this.#missing = 0;
    this.#options.watcher.onRecovery(lines);
  }
}

const NEWLINE = 0x0a;
