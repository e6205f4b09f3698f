/**
 * The file of a program that gets its members while it runs, and needs the file for its next
 * start only.
 *
 *     cycle ──▶ running program       at once
 *       └─────▶ check ──▶ file        in the background, one write at a time
 *
 * The check of a large configuration takes seconds, and no cycle waits for it. So the file is
 * behind for that long. A program that is reloaded meanwhile reads the old members, and the
 * next cycle corrects that, as after any other reload.
 *
 * Not for: what is written, and when it is tried again (`cycle.ts`).
 */

import { readTarget, runExclusive } from "./target_file.ts";

/** The files that some plug-in writes now, or waits to write. */
const beingWritten = new Set<LiveFile>();

export class LiveFile {
  readonly path: string;
  /** The content when it was last read or written; absent before that. */
  #known: { readonly text: string | undefined } | undefined;
  #writing: Promise<void> | undefined;

  constructor(path: string) {
    this.path = path;
  }

  get isWriting(): boolean {
    return this.#writing !== undefined;
  }

  /**
   * The content. While a plug-in writes the file, this is the last known one: some files can
   * only be written in place, and half of a file must not be taken for the whole.
   *
   * @throws {PluginError} as `readTarget`
   */
  async read(): Promise<string | undefined> {
    const isBusy = beingWritten.values().some(({ path }) => path === this.path);
    if (isBusy && this.#known !== undefined) return this.#known.text;
    const read = () => readTarget(this.path);
    const text = await (isBusy ? runExclusive(this.path, read) : read());
    this.#known = { text };
    return text;
  }

  /**
   * Starts a write. The last one must have ended.
   *
   * @param write gets the present content when it is its turn, and returns the new one
   * @param onEnd gets what reading or `write` has thrown, if anything
   */
  startWrite(
    write: (before: string | undefined) => Promise<string>,
    onEnd: (error?: unknown) => void,
  ): void {
    beingWritten.add(this);
    const end = (error?: unknown) => {
      beingWritten.delete(this);
      this.#writing = undefined;
      onEnd(error);
    };
    this.#writing = runExclusive(this.path, async () => {
      const before = await readTarget(this.path);
      this.#known = { text: before };
      this.#known = { text: await write(before) };
    }).then(() => end(), end);
  }

  /** Waits for the write in progress. Never rejects. */
  async settled(): Promise<void> {
    await this.#writing;
  }
}
