/**
 * The file that keeps a drain between runs of the agent. It has the name of the snapshot with
 * `.drain` added, and exists only while the member is drained:
 *
 *     {"operator":{"reason":"new disk"},"rollout":"deploy","format":1,"serf":"0.2.1"}
 *
 * An empty file means no drain, because a file that is mounted by itself cannot be removed. A
 * file that cannot be read is set aside. It still shows that there was a drain, so the member
 * starts drained.
 *
 * A write that fails does not stop a drain. It is reported, and tried again.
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

/** What lasts of a drain. It is empty if the member is not drained. */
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
/** Like the snapshot. */
const MODE = 0o600;
/** Time until a write that has failed is tried again, ms. */
const RETRY_MS = 5_000;
const UNREADABLE: StoredDrain = {
  operator: { reason: "the stored drain could not be read" },
};

export class DrainFile {
  readonly #path: string;
  readonly #log: Pick<AgentLog, "log">;
  /** What the file had at the start. */
  restored: StoredDrain = {};
  /** The text that the file has, and the text that it should have. Empty for no drain. */
  #written: string | undefined = "";
  #wanted = "";
  /** Whether the file must be set aside before it is written. */
  #isUnreadable = false;
  /** Why the last write has failed. */
  #failure: string | undefined;
  /** Why a file that was written may still get lost. */
  #doubt: string | undefined;
  #turn: Promise<void> = Promise.resolve();
  #retry: ReturnType<typeof setTimeout> | undefined;
  #isClosed = false;

  private constructor(path: string, log: Pick<AgentLog, "log">) {
    this.#path = path;
    this.#log = log;
  }

  /** Never throws. @param neighbour the snapshot, or another file that the agent keeps */
  static async open(
    neighbour: string,
    log: Pick<AgentLog, "log">,
  ): Promise<DrainFile> {
    const target = await targetOf(neighbour).catch(() => neighbour);
    const file = new DrainFile(target + SUFFIX, log);
    await file.#read();
    if (await isMountedAlone(target) && !await isMountedAlone(file.#path)) {
      file.#doubt = `${target} is mounted as a single file, so the drain is ` +
        "lost when its container is replaced; mount the folder instead";
    }
    return file;
  }

  get path(): string {
    return this.#path;
  }

  /** Why the next start may not find the drain as it is now, as part of a sentence. */
  get warning(): string | undefined {
    const isDrained = this.#wanted !== "";
    if (this.#failure === undefined) return isDrained ? this.#doubt : undefined;
    return (isDrained
      ? "the drain will not last over a restart of the agent"
      : "the drain will be back after a restart of the agent") +
      ` (${this.#failure})`;
  }

  /** Never throws; see `warning`. */
  save(drain: StoredDrain): Promise<void> {
    this.#wanted = encodeDrain(drain);
    return this.#writeInTurn();
  }

  /** Tries a write that has failed for the last time. */
  close(): Promise<void> {
    this.#isClosed = true;
    return this.#writeInTurn();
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
        this.restored = drain;
        this.#written = this.#wanted = encodeDrain(drain);
        return;
      }
    } catch (error) {
      if (isSystemError(error, "ENOENT")) return;
      // A name that is too long, or a folder that is closed to us, shows no drain.
      if (!await Deno.lstat(path).then(() => true, () => false)) return;
      problem = error instanceof NewerFileError
        ? error.reason
        : fileErrorText("open", path, error);
    }
    this.#log.log("WARN", `agent: ${problem}, so this member starts drained`);
    this.restored = UNREADABLE;
    this.#written = undefined;
    this.#isUnreadable = true;
    await this.save(UNREADABLE);
  }

  #writeInTurn(): Promise<void> {
    return this.#turn = this.#turn.then(() => this.#write());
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
      const isNews = this.#failure === undefined;
      this.#failure = fileErrorText("write", this.#path, error);
      if (isNews) this.#log.log("ERR", `agent: Cannot store: ${this.warning}`);
      if (this.#isClosed) return;
      this.#retry = setTimeout(
        () => this.#writeInTurn().catch(reportError),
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

function encodeDrain({ operator, rollout }: StoredDrain): string {
  if (operator === undefined && rollout === undefined) return "";
  return JSON.stringify({ operator, rollout, ...FORMAT_FIELDS });
}

/** @throws {Error} the system's error */
async function writeOrRemove(path: string, contents: string): Promise<void> {
  if (contents !== "") {
    return await replaceFile(path, utf8Bytes(contents), { mode: MODE });
  }
  // Both also work on a full disk.
  try {
    await Deno.remove(path);
  } catch (error) {
    if (!isSystemError(error, "ENOENT")) await Deno.truncate(path);
  }
}

/** Whether a file is on another file system than its folder, as in a container. */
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
