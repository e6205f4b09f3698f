/** Replaces a plug-in's file after its check, and remembers what was written and what has failed. */

import { equalBytes } from "../../../kit/bytes.ts";
import { monotonicMs } from "../../../system/clock.ts";
import {
  AccessError,
  installFile,
  type InstallOptions,
} from "./install_file.ts";
import { keepOriginal } from "./original_file.ts";
import type { Places } from "./side_files.ts";
import { type FilePlugin, PluginError } from "../plugin.ts";
import { backoffMs } from "../cycle/schedule.ts";
import {
  bytesOf,
  type FileContent,
  readTarget,
  type TargetOptions,
  writeTarget,
} from "./target_file.ts";

/**
 * Content that could not be written, usually because the check refused it. A check may read the
 * program's whole configuration, so the same content is retried with a backoff.
 */
interface WriteFailure {
  readonly text: FileContent;
  readonly error: Error;
  /** How often it has failed. */
  readonly count: number;
  /** The end of the backoff on the monotonic clock, ms. */
  readonly untilMs: number;
}

export class FileWriter {
  /** What the file contained when this plug-in last wrote it, or found it up to date. */
  lastWritten: FileContent | undefined;
  /** Whether this plug-in wrote the file. If not, a copy is kept when it is first replaced. */
  isOwnFile = false;
  /** The last failure to write, unless a write has succeeded since. */
  failure: WriteFailure | undefined;
  readonly #plugin: FilePlugin;
  readonly #places: Places;
  readonly #beforeChange: InstallOptions["beforeChange"];

  constructor(
    plugin: FilePlugin,
    places: Places = { file: plugin.file, stateDirectory: undefined },
    beforeChange: InstallOptions["beforeChange"] = () => undefined,
  ) {
    this.#plugin = plugin;
    this.#places = places;
    this.#beforeChange = beforeChange;
  }

  /** The earlier failure to write exactly this content, if there was one. */
  failureOf(text: FileContent): WriteFailure | undefined {
    return isSame(this.failure?.text, text) ? this.failure : undefined;
  }

  recordFailure(text: FileContent, error: Error): void {
    const count = (this.failureOf(text)?.count ?? 0) + 1;
    const waitMs = backoffMs(count, error instanceof AccessError);
    const untilMs = monotonicMs() + waitMs;
    this.failure = { text, error, count, untilMs };
  }

  /**
   * @param before the content from which `text` was rendered
   * @param prepare as for `replace`
   * @returns whether it has overwritten somebody's change
   */
  async replaceChecked(
    text: FileContent,
    before: FileContent | undefined,
    prepare?: TargetOptions["check"],
  ): Promise<boolean> {
    const plugin = this.#plugin;
    const { file, blockName } = plugin;
    const last = this.lastWritten;
    // Others may edit a shared file outside of the block, and such an edit is part of `text`.
    const undoesEdit = last !== undefined && !isSame(before, last) &&
      (blockName === undefined || isSame(text, last));
    await this.replace(text, async (candidate) => {
      await plugin.check?.(candidate);
      // People edit shared files too. The next cycle renders the block into their version.
      if (blockName !== undefined && !isSame(await readTarget(file), before)) {
        throw new PluginError(`${file} was edited meanwhile; trying again`);
      }
    }, prepare);
    this.failure = undefined;
    this.isOwnFile = true;
    return undoesEdit;
  }

  /**
   * Whether the check refuses this content. The file does not change. If only root can write the
   * file, the answer is no, because root runs the check with each write.
   */
  async isRefused(content: FileContent): Promise<boolean> {
    let isRefused = false;
    await writeTarget(this.#plugin.file, content, {
      mode: this.#plugin.fileMode,
      check: async (candidate) => {
        await this.#plugin.check?.(candidate).catch(() => isRefused = true);
        throw new PluginError("The candidate was only to be checked");
      },
    }).catch(() => {});
    return isRefused;
  }

  /**
   * @param prepare called with the candidate just before it replaces the file
   * @throws {PluginError} if it fails; the old file is then unchanged
   */
  async replace(
    content: FileContent,
    check?: TargetOptions["check"],
    prepare?: TargetOptions["check"],
  ): Promise<void> {
    const { blockName } = this.#plugin;
    await installFile(this.#plugin, content, {
      // Root keeps the original of a file that it writes.
      check: async (candidate) => {
        await check?.(candidate);
        if (blockName === undefined && !this.isOwnFile) {
          await keepOriginal(this.#places, content);
        }
        await prepare?.(candidate);
      },
      beforeChange: this.#beforeChange,
    });
    this.lastWritten = content;
  }
}

export function isSame(
  a: FileContent | undefined,
  b: FileContent | undefined,
): boolean {
  if (a === undefined || b === undefined) return a === b;
  return typeof a === "string" && typeof b === "string"
    ? a === b
    : equalBytes(bytesOf(a), bytesOf(b));
}
