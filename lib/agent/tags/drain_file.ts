/**
 * Stores a drain across restarts of the agent. The file has the name of the
 * snapshot (or the tags file) plus `.drain`, and exists only while the member
 * is drained:
 *
 *     {"operator":{"reason":"new disk"},"rollout":"deploy","format":1,"serf":"0.2.1"}
 *
 * An empty file means no drain, because a file that is itself a mount point
 * cannot be removed. An unreadable file is renamed. It still shows that there
 * was a drain, so the member starts drained.
 *
 * A failed write does not prevent the drain. It is logged and retried.
 */

import { utf8Bytes } from "../../kit/bytes.ts";
import { decodeJson, openObject, optional, text } from "../../kit/schema.ts";
import { replaceFile, targetOf } from "../../net/disk/atomic_file.ts";
import { folderOf } from "../../net/disk/paths.ts";
import {
  FORMAT_FIELDS,
  NewerFileError,
  refuseNewer,
  setAside,
} from "../../net/disk/stored_format.ts";
import { fileErrorText, isSystemError } from "../../net/system_error.ts";
import type { AgentLog } from "../../log/log.ts";
import { reportError } from "../../platform/mod.ts";

/**
 * The persistent state of a drain. It is empty if the member is not drained.
 */
export interface StoredDrain {
  /** An operator's drain. The reason may be empty. */
  readonly operator?: { readonly reason: string };
  /** The name of a rollout whose handlers have begun here, and have not succeeded. */
  readonly rollout?: string;
}

const STORED = openObject({
  operator: optional(openObject({ reason: text("May be empty") })),
  rollout: optional(text("The name of a rollout that has not succeeded")),
});

const SUFFIX = ".drain";
/** The same permissions as the snapshot. */
const MODE = 0o600;
/** The delay before a failed write is retried. */
const RETRY_MS = 5_000;
const UNREADABLE: StoredDrain = {
  operator: { reason: "the stored drain could not be read" },
};

export class DrainFile {
  readonly #path: string;
  readonly #log: Pick<AgentLog, "log">;
  #restored: StoredDrain = {};
  /**
   * The text that the file has (`undefined` if unknown), and the text that it
   * should have. An empty text means no drain.
   */
  #written: string | undefined = "";
  #wanted = "";
  /** Whether the file must be set aside before it is written. */
  #isUnreadable = false;
  /** Why the last write has failed. */
  #failure: string | undefined;
  /** Why the file may be lost even though it was written. */
  #volatileReason: string | undefined;
  /** Resolves when the last queued write has finished. */
  #lastWrite: Promise<void> = Promise.resolve();
  #retry: ReturnType<typeof setTimeout> | undefined;
  #isClosed = false;

  private constructor(path: string, log: Pick<AgentLog, "log">) {
    this.#path = path;
    this.#log = log;
  }

  /**
   * Opens the drain file and reads it. Never throws.
   *
   * @param neighbour the snapshot or tags file, next to which the drain file is
   *   stored
   */
  static async open(
    neighbour: string,
    log: Pick<AgentLog, "log">,
  ): Promise<DrainFile> {
    const target = await targetOf(neighbour).catch(() => neighbour);
    const file = new DrainFile(target + SUFFIX, log);
    await file.#read();
    if (await isMountedAlone(target) && !await isMountedAlone(file.#path)) {
      file.#volatileReason =
        `${target} is mounted as a single file, so the drain is ` +
        "lost when its container is replaced; mount the folder instead";
    }
    return file;
  }

  /** The drain that the file contained at the start. */
  get restored(): StoredDrain {
    return this.#restored;
  }

  get path(): string {
    return this.#path;
  }

  /**
   * A phrase that says why a restart may not restore the current state, if that
   * is so.
   */
  get warning(): string | undefined {
    const isDrained = this.#wanted !== "";
    if (this.#failure === undefined) {
      return isDrained ? this.#volatileReason : undefined;
    }
    return (isDrained
      ? "the drain will not last over a restart of the agent"
      : "the drain will be back after a restart of the agent") +
      ` (${this.#failure})`;
  }

  /** Stores the drain. Never throws; a failure shows in `warning`. */
  save(drain: StoredDrain): Promise<void> {
    this.#wanted = encodeDrain(drain);
    return this.#queueWrite();
  }

  /** Retries a failed write one last time, and stops the retry timer. */
  close(): Promise<void> {
    this.#isClosed = true;
    return this.#queueWrite();
  }

  async #read(): Promise<void> {
    const path = this.#path;
    let problem = `${path} is damaged`;
    try {
      const stored = await Deno.readTextFile(path);
      if (stored === "") return;
      refuseNewer(path, stored);
      const drain = decodeJson(STORED, stored);
      if (drain !== undefined) {
        this.#restored = drain;
        this.#written = this.#wanted = encodeDrain(drain);
        return;
      }
    } catch (error) {
      if (isSystemError(error, "ENOENT")) return;
      // If even lstat fails (the name is too long, or the directory is
      // inaccessible), nothing shows that there was a drain.
      if (!await Deno.lstat(path).then(() => true, () => false)) return;
      problem = error instanceof NewerFileError
        ? error.reason
        : fileErrorText("open", path, error);
    }
    this.#log.log("WARN", `agent: ${problem}, so this member starts drained`);
    this.#restored = UNREADABLE;
    this.#written = undefined;
    this.#isUnreadable = true;
    await this.save(UNREADABLE);
  }

  #queueWrite(): Promise<void> {
    return this.#lastWrite = this.#lastWrite.then(() => this.#write());
  }

  async #write(): Promise<void> {
    clearTimeout(this.#retry);
    const wanted = this.#wanted;
    try {
      if (this.#isUnreadable) await this.#setAside();
      if (wanted !== this.#written) await writeOrRemove(this.#path, wanted);
      this.#written = wanted;
      if (this.#failure !== undefined) {
        this.#log.log("INFO", `agent: ${this.#path} is up to date again`);
      }
      this.#failure = undefined;
    } catch (error) {
      const isFirstFailure = this.#failure === undefined;
      this.#failure = fileErrorText("write", this.#path, error);
      if (isFirstFailure) {
        this.#log.log("ERR", `agent: Cannot store: ${this.warning}`);
      }
      if (this.#isClosed) return;
      this.#retry = setTimeout(
        () => this.#queueWrite().catch(reportError),
        RETRY_MS,
      );
      Deno.unrefTimer(this.#retry);
    }
  }

  async #setAside(): Promise<void> {
    try {
      const aside = await setAside(this.#path);
      this.#log.log("WARN", `agent: ${this.#path} was renamed to ${aside}`);
    } catch (error) {
      // Somebody may have moved it away.
      if (!isSystemError(error, "ENOENT")) throw error;
    }
    this.#isUnreadable = false;
  }
}

/**
 * Returns the path of the drain file if an agent would start drained. Changes
 * nothing.
 *
 * @param neighbour as for `DrainFile.open`
 */
export async function findStoredDrain(
  neighbour: string,
): Promise<string | undefined> {
  const path = await targetOf(neighbour).catch(() => neighbour) + SUFFIX;
  const found = await Deno.stat(path).catch(() => undefined);
  return found !== undefined && found.size > 0 ? path : undefined;
}

function encodeDrain({ operator, rollout }: StoredDrain): string {
  if (operator === undefined && rollout === undefined) return "";
  return JSON.stringify({ operator, rollout, ...FORMAT_FIELDS });
}

/**
 * Replaces the file, or removes it if `contents` is empty.
 *
 * @throws {Error} if the file cannot be written or removed
 */
async function writeOrRemove(path: string, contents: string): Promise<void> {
  if (contents !== "") {
    return await replaceFile(path, utf8Bytes(contents), { mode: MODE });
  }
  // Removing and truncating both work on a full disk.
  try {
    await Deno.remove(path);
  } catch (error) {
    if (!isSystemError(error, "ENOENT")) await Deno.truncate(path);
  }
}

/**
 * Whether a file is on a different file system than its directory, as with a
 * single file mounted into a container.
 */
async function isMountedAlone(path: string): Promise<boolean> {
  try {
    const [file, folder] = await Promise.all(
      [path, folderOf(path)].map((each) => Deno.stat(each)),
    );
    return file?.dev !== folder?.dev;
  } catch {
    return false;
  }
}
