/**
 * Writes the snapshot of an engine without making the engine wait.
 *
 *     write() --> waiting --one loop--> append, replace, sync
 *                    |                       |
 *              over 1 MiB                  error
 *                    +-------> behind <------+
 *                                 |
 *                     the engine writes the whole snapshot again
 *
 * Lines are written as soon as the previous write is done, all waiting lines together;
 * HashiCorp's Serf may wait 500 ms. A replacement makes earlier lines obsolete, but they are
 * kept until it succeeds.
 *
 * When a line is lost, because a write failed or too many lines waited, the store
 * is *behind*: later lines are useless without the lost one. They are dropped until
 * the engine has been asked for the whole snapshot and that is written. After an
 * error this is tried immediately, then every 30 s until it succeeds, and once more when the
 * store closes. A failed replacement loses nothing but is also repeated.
 *
 * The same happens when another program has deleted, replaced or changed the file,
 * which is checked before each write and every 30 s. Its changes are overwritten,
 * and a warning is logged: two writers would ruin the file anyway.
 *
 * An event must be in the file before it is delivered. Otherwise a handler that ends this
 * process would get the same event after every restart. So the driver holds events back until
 * `isWritten`. If the disk hangs, it holds them for one second at most.
 *
 * Source: serf `snapshot.go` (tryAppend, stream), which also has these log lines.
 */

import { concatBytes, utf8Bytes } from "../kit/bytes.ts";
import type { LogLevel } from "../kit/log.ts";
import type { Metrics } from "../kit/metrics.ts";
import type { PersistOutput } from "../serf/output.ts";
import { SERF_METRICS, type SerfMetrics } from "../serf/metrics.ts";
import type { RestoredSnapshot } from "../serf/snapshot/file.ts";
import { monotonicMs } from "../system/clock.ts";
import { openSnapshotFile, type SnapshotDisk } from "./snapshot_disk.ts";

/** How many bytes of lines may wait for the disk. */
const BACKLOG_BYTES_MAX = 1_024 * 1_024;
/**
 * Shortest time between two attempts to recover from errors, and between checks of an idle
 * file, ms. A quiet cluster may write nothing for days. Without the check, a deleted file would
 * go unnoticed, and a crash would then lose the whole snapshot.
 */
const INTERVAL_MS = 30_000;

/** How long one write may keep events waiting, ms. */
const WRITE_WAIT_MS_MAX = 1_000;

/** What the store needs from the driver of its engine. */
export interface SnapshotOwner {
  readonly metrics?: Metrics;
  /** `text` begins with `serf: `. */
  log(level: LogLevel, text: string): void;
  /** Calls the engine's `rewriteSnapshot` and passes its output to `write`. */
  requestRewrite(): void;
  /** Called when more text is in the file; see `isWritten`. */
  onWritten?(): void;
}

export interface StoreOptions {
  /** Whether to ignore a `leave` in the file. */
  readonly rejoinAfterLeave: boolean;
  readonly intervalMs?: number;
}

/** One write that waits for the disk: lines to append, or a replacement of the file. */
interface PendingWrite extends Pick<PersistOutput, "write" | "sync"> {
  readonly bytes: Uint8Array;
}

export class SnapshotStore {
  readonly restored: RestoredSnapshot;
  readonly rejoinAfterLeave: boolean;
  /** How many writes were queued so far. */
  #mark = 0;

  readonly #disk: SnapshotDisk;
  readonly #intervalMs: number;
  #owner: SnapshotOwner | undefined;
  #counts: SerfMetrics | undefined;
  #waiting: PendingWrite[] = [];
  /** Total length of the waiting lines, without replacements. */
  #waitingBytes = 0;
  /** All writes up to this mark have succeeded or failed. */
  #settled = 0;
  /** Whether the current write has taken so long that events no longer wait for it. */
  #isStuck = false;
  #loop: Promise<void> | undefined;
  #closed: Promise<void> | undefined;
  #isClosed = false;
  /** Whether lines are missing in the file until it is replaced. */
  #isBehind = false;
  /** Whether a failed replacement must be repeated. */
  #owesReplacement = false;
  /** Whether the next replacement is an attempt to recover from an error. */
  #isRecovering = false;
  /** Timer that runs after an attempt to recover, until the next attempt is allowed. */
  #backoff: ReturnType<typeof setTimeout> | undefined;
  #checkTimer: ReturnType<typeof setInterval> | undefined;

  /**
   * Opens and reads a snapshot file, and creates it if it is missing.
   *
   * @throws {SnapshotError} see `openSnapshotFile`
   */
  static async open(
    path: string,
    options: StoreOptions,
  ): Promise<SnapshotStore> {
    const { disk, restored } = await openSnapshotFile(path, options);
    return new SnapshotStore(disk, restored, options);
  }

  constructor(
    disk: SnapshotDisk,
    restored: RestoredSnapshot,
    options: Partial<StoreOptions>,
  ) {
    this.#disk = disk;
    this.restored = restored;
    this.rejoinAfterLeave = options.rejoinAfterLeave ?? false;
    this.#intervalMs = options.intervalMs ?? INTERVAL_MS;
  }

  /** The sequence number of the latest queued write, for `isWritten`. */
  get mark(): number {
    return this.#mark;
  }

  /** Connects the driver. Call it before the first `write`. */
  attach(owner: SnapshotOwner): void {
    this.#owner = owner;
    this.#counts = owner.metrics?.of(SERF_METRICS);
    this.#checkTimer = setInterval(() => {
      this.#loop ??= this.#checkFile().then(() => this.#writeAll());
    }, this.#intervalMs);
  }

  /** Queues text for the file. Returns immediately. */
  write({ write, text, sync }: PersistOutput): void {
    if (this.#isClosed) return;
    const bytes = utf8Bytes(text);
    if (write === "replace") {
      // An earlier replacement is obsolete. Waiting lines are kept until this one succeeds.
      this.#waiting = this.#waiting.filter(isLine);
    } else if (this.#isLost(bytes.length)) return;
    else this.#waitingBytes += bytes.length;
    this.#waiting.push({ write, bytes, sync });
    this.#mark++;
    this.#loop ??= this.#writeAll();
  }

  /**
   * Whether events need no longer wait for the writes up to this `mark`: these have ended, or
   * the disk hangs.
   */
  isWritten(mark: number): boolean {
    return mark <= this.#settled || this.#isStuck;
  }

  /**
   * Writes and flushes the waiting data, and closes the file. Accepts further writes until the
   * caller returns to the event loop. Never fails; errors are logged.
   */
  close(): Promise<void> {
    this.#closed ??= this.#finish();
    return this.#closed;
  }

  async #finish(): Promise<void> {
    clearInterval(this.#checkTimer);
    // The driver may still be processing the engine's outputs.
    await Promise.resolve();
    await this.#loop;
    clearTimeout(this.#backoff);
    if (this.#isBehind) {
      this.#recover();
      await this.#loop;
      clearTimeout(this.#backoff);
    }
    await this.#disk.sync().catch((error) =>
      this.#logFailure("Failed to update snapshot", error)
    );
    this.#isClosed = true;
    this.#disk.close();
  }

  /** Whether a line must be dropped. The first one puts the store behind. */
  #isLost(bytes: number): boolean {
    // Lines after a replacement are useful again.
    if (this.#isBehind && this.#waiting.every(isLine)) return true;
    if (this.#waitingBytes + bytes <= BACKLOG_BYTES_MAX) return false;
    this.#log("WARN", "Snapshot cannot keep up and will be rewritten");
    this.#isBehind = true;
    this.#takeWaiting();
    return true;
  }

  #takeWaiting(): PendingWrite[] {
    this.#waitingBytes = 0;
    return this.#waiting.splice(0);
  }

  async #writeAll(): Promise<void> {
    // Deferred, because the engine may be about to write more.
    await Promise.resolve();
    while (true) {
      const mayAsk = this.#isBehind && this.#backoff === undefined;
      if (mayAsk && this.#waiting.length === 0) this.#owner?.requestRewrite();
      if (this.#waiting.length === 0) break;
      const work = this.#takeWaiting();
      const mark = this.#mark;
      const stuckTimer = setTimeout(() => {
        this.#isStuck = true;
        this.#owner?.onWritten?.();
      }, WRITE_WAIT_MS_MAX);
      await this.#perform(work);
      clearTimeout(stuckTimer);
      this.#isStuck = false;
      // Events whose lines are lost wait for the replacement that follows.
      if (this.#isBehind && this.#waiting.length > 0) continue;
      this.#settled = mark;
      this.#owner?.onWritten?.();
    }
    this.#loop = undefined;
  }

  async #perform(work: readonly PendingWrite[]): Promise<void> {
    const at = work.findLastIndex((text) => !isLine(text));
    const isReplaced = at >= 0 && await this.#replace(work[at] as PendingWrite);
    const lines = work.slice(isReplaced ? at : 0).filter(isLine);
    if (lines.length > 0) await this.#checkFile();
    // Lines after a gap are useless.
    if (this.#isBehind) return;
    const startMs = monotonicMs();
    try {
      if (lines.length > 0) {
        await this.#disk.append(concatBytes(lines.map(({ bytes }) => bytes)));
        this.#counts?.snapshotAppendLine.record(monotonicMs() - startMs);
      }
      // A replacement is always flushed.
      const mustSync = work.some((text) => text.sync && isLine(text));
      if (mustSync) await this.#disk.sync();
    } catch (error) {
      this.#isBehind = true;
      this.#failed(error);
    }
  }

  /**
   * Replaces the file with a whole snapshot.
   *
   * @returns whether it succeeded; if not, the old file remains
   */
  async #replace({ bytes }: PendingWrite): Promise<boolean> {
    const wasBehind = this.#isBehind;
    const wasRecovering = this.#isRecovering;
    // Cleared before the write, so that a line lost meanwhile is noticed.
    this.#isBehind = false;
    this.#isRecovering = false;
    const startMs = monotonicMs();
    try {
      await this.#disk.replace(bytes);
      this.#counts?.snapshotCompact.record(monotonicMs() - startMs);
    } catch (error) {
      this.#isBehind ||= wasBehind;
      this.#owesReplacement = true;
      const seconds = this.#intervalMs / 1_000;
      const what = `Compaction failed, will reattempt after ${seconds}s`;
      if (wasRecovering) this.#logFailure(what, error);
      else this.#failed(error);
      return false;
    }
    this.#owesReplacement = false;
    if (wasRecovering) {
      // On a full disk, the room that a compaction has made can be used up within seconds.
      clearTimeout(this.#backoff);
      this.#backoff = undefined;
      this.#log(
        "INFO",
        "Finished compaction, successfully recovered from error state",
      );
    }
    return true;
  }

  /** Checks that the file is still ours, and requests a rewrite if not. */
  async #checkFile(): Promise<void> {
    if (this.#isBehind) return;
    const change = await this.#disk.change();
    if (change === undefined) return;
    this.#isBehind = true;
    // Do not fight a program that keeps changing the file.
    if (this.#backoff !== undefined) return;
    this.#startBackoff();
    this.#log("WARN", `Snapshot ${change}, rewriting it`);
    this.#owner?.requestRewrite();
  }

  #failed(error: unknown): void {
    this.#logFailure("Failed to update snapshot", error);
    if (this.#backoff === undefined) this.#recover();
  }

  /** Asks the engine for the whole snapshot, to replace a file that is incomplete. */
  #recover(): void {
    this.#startBackoff();
    this.#log("INFO", "Attempting compaction to recover from error...");
    this.#isRecovering = true;
    this.#owner?.requestRewrite();
  }

  #startBackoff(): void {
    this.#backoff = setTimeout(() => {
      this.#backoff = undefined;
      if (this.#isBehind || this.#owesReplacement) this.#recover();
    }, this.#intervalMs);
  }

  #logFailure(what: string, error: unknown): void {
    this.#counts?.snapshotFailed.add();
    this.#log("ERR", `${what}: ${(error as Error).message}`);
  }

  #log(level: LogLevel, text: string): void {
    this.#owner?.log(level, `serf: ${text}`);
  }
}

function isLine({ write }: PendingWrite): boolean {
  return write === "append";
}
