/**
 * Makes an agent the only writer of the files and directories that it maintains. The definition of
 * each setting that names such a path has a `lock`.
 *
 *     exclusive, such as the snapshot or the event log   a second agent does not start
 *     shared, such as the tags file or the keyring file  a second agent only reads the file
 *
 * Exclusive files are written all the time. Shared files are written only after a command, and
 * several agents may start from the same one. The lock of a file also covers the files that are
 * named after it, such as `SNAPSHOT.drain` and `KEYRING.rotation`.
 *
 * Where no lock can be created, as on a read-only mount, the agent works without one. If a lock is
 * missing or its file was deleted, the agent takes it again: an exclusive lock within a second, and
 * a shared file's lock before the next write.
 */

import { quoteText } from "../kit/quote.ts";
import type { PathLock } from "../kit/setting.ts";
import { monotonicMs, pause } from "../system/clock.ts";
import {
  type FileClaims,
  holderOf,
  isLockedDirectly,
  type Lock,
  lockPathInDirectory,
  lockPathOfFile,
  type LockResult,
  takeLock,
} from "../disk/file_lock.ts";
import { AgentStartError, setupText } from "../system/start_error.ts";
import { reportError } from "../platform/mod.ts";
import type { PlainSettings } from "./config/agent_settings.ts";
import { type SettingName, SETTINGS } from "./config/table.ts";

/** How long a start waits for an agent that has freed its ports and is about to end, ms. */
const RELEASE_WAIT_MS = 2_000;
const POLL_INTERVAL_MS = 50;
/** Time between two checks that the agent still has its locks, ms. */
const RENEW_EVERY_MS = 1_000;
const DIRECTORY_MODE = 0o700;

export class FileLocks implements FileClaims, AsyncDisposable {
  readonly #nodeName: string;
  readonly #paths: readonly LockedPath[];
  readonly #warn: (text: string) => void;
  /**
   * The locks that we hold. The key of an exclusive lock is its path at the start. The key of a
   * shared file's lock is the setting's value, because the lock moves with the file, as when its
   * directory is renamed.
   */
  readonly #held = new Map<string, Lock>();
  /** Why a lock is missing, by its path. The same reason is logged only once. */
  readonly #problems = new Map<string, string>();
  readonly #released = new AbortController();
  #renewing: Promise<void> | undefined;

  /** The constructor takes no lock; `takeAll` does. */
  constructor(settings: PlainSettings, warn: (text: string) => void) {
    this.#nodeName = settings.nodeName;
    this.#paths = lockedPathsOf(settings);
    this.#warn = warn;
  }

  /** Whether the agent keeps anything on disk. */
  get areNeeded(): boolean {
    return this.#paths.length > 0;
  }

  /**
   * Locks all paths that the settings name, and creates those that are directories.
   *
   * @throws {AgentStartError} if another agent holds an exclusive path
   */
  async takeAll(): Promise<void> {
    const targets = await this.#exclusivePaths();
    for (const target of targets) {
      const { setting, path, lockPath, isDirectory } = target;
      if (isDirectory) {
        // If this fails, the part that opens the directory reports the reason.
        await Deno.mkdir(path, { recursive: true, mode: DIRECTORY_MODE })
          .catch(() => {});
      }
      const result = await this.#take(lockPath, lockPath, RELEASE_WAIT_MS);
      let holder = result.is === "held" ? result.holder : undefined;
      if (!isDirectory) holder ??= await legacyHolderOf(path);
      if (holder !== undefined) {
        throw new AgentStartError(setupText(inUseText(path, holder)), {
          setting,
          remedy: "needs a path that no other agent uses",
        });
      }
      this.#report(target, result);
    }
    if (targets.length > 0) {
      this.#renewing = this.#renew(targets).catch(reportError);
    }
    for (const { path, lock } of this.#paths) {
      if (lock.kind !== "shared") continue;
      const refusal = await this.claim(path);
      if (refusal === undefined) continue;
      this.#warn(
        `${refusal}. This agent only reads it, so ${lock.effect}. Give each agent its own file`,
      );
    }
  }

  /**
   * Makes sure that we hold a file's lock before the file is written. It tries each time, because
   * the previous owner may have ended.
   *
   * @returns why the file must not be written, as a sentence without its period; `undefined` if it
   * may be
   */
  async claim(path: string): Promise<string | undefined> {
    const lockPath = await lockPathOfFile(path);
    if (await this.#held.get(path)?.isAt(lockPath)) return undefined;
    const result = await this.#take(path, lockPath, 0);
    return result.is === "held" ? inUseText(path, result.holder) : undefined;
  }

  /**
   * Looks for a running agent that holds one of our exclusive paths, without taking a lock.
   *
   * @returns a sentence that names the agent; `undefined` if there is none
   */
  async findOtherOwner(): Promise<string | undefined> {
    for (const { path, lockPath } of await this.#exclusivePaths()) {
      const holder = await holderOf(lockPath);
      if (holder !== undefined) return inUseText(path, holder);
    }
    return undefined;
  }

  async [Symbol.asyncDispose](): Promise<void> {
    this.#released.abort();
    await this.#renewing;
    const locks = [...this.#held.values()];
    this.#held.clear();
    for (const lock of locks) await lock[Symbol.asyncDispose]();
  }

  async #take(
    key: string,
    lockPath: string,
    waitMs: number,
  ): Promise<LockResult> {
    const name = quoteText(this.#nodeName);
    const holder = `the agent ${name} (process ${Deno.pid})`;
    const result = await takeLock(lockPath, { holder, waitMs });
    if (result.is !== "ours") return result;
    if (this.#released.signal.aborted) {
      await result.lock[Symbol.asyncDispose]();
    } else {
      const lost = this.#held.get(key);
      this.#held.set(key, result.lock);
      await lost?.[Symbol.asyncDispose]();
    }
    return result;
  }

  /** Periodically reacquires lost locks, until this object is disposed. */
  async #renew(targets: readonly ExclusivePath[]): Promise<void> {
    while (await pause(RENEW_EVERY_MS, this.#released.signal)) {
      for (const target of targets) {
        const { path, lockPath, isDirectory } = target;
        if (await this.#held.get(lockPath)?.isAt(lockPath)) continue;
        if (isDirectory) {
          // The directory may still exist. If it cannot be created, the failed lock is reported.
          await Deno.mkdir(path, { mode: DIRECTORY_MODE }).catch(() => {});
        }
        this.#report(target, await this.#take(lockPath, lockPath, 0));
      }
    }
  }

  /** Warns if a lock could not be taken, unless the last warning for it was the same. */
  #report({ path, lockPath }: ExclusivePath, result: LockResult): void {
    if (result.is === "ours") {
      this.#problems.delete(lockPath);
      return;
    }
    const problem = result.is === "impossible"
      ? `Cannot lock ${path}: ${result.reason}`
      : `${inUseText(path, result.holder)}, which took it while this agent ` +
        "had no lock. Both write there, which loses data. Stop one of them";
    if (problem !== this.#problems.get(lockPath)) this.#warn(problem);
    this.#problems.set(lockPath, problem);
  }

  /** The files and directories of this agent that only one agent can use. */
  #exclusivePaths(): Promise<readonly ExclusivePath[]> {
    const exclusive = this.#paths.filter(({ lock }) => lock.kind !== "shared");
    return Promise.all(exclusive.map(async ({ setting, path, lock }) => {
      const isDirectory = lock.kind === "folder";
      const lockPath = isDirectory
        ? lockPathInDirectory(path, lock.name)
        : await lockPathOfFile(path);
      return { setting, path, lockPath, isDirectory };
    }));
  }
}

interface LockedPath {
  readonly setting: SettingName;
  readonly path: string;
  readonly lock: PathLock;
}

/** The files and directories that these settings name, and that have a lock. */
function lockedPathsOf(settings: PlainSettings): LockedPath[] {
  const values: Partial<Record<SettingName, unknown>> = settings;
  return SETTINGS.flatMap(({ name, lock }) => {
    const path = values[name];
    if (lock === undefined || typeof path !== "string" || path === "") {
      return [];
    }
    return { setting: name, path, lock };
  });
}

interface ExclusivePath {
  readonly setting: string;
  readonly path: string;
  readonly lockPath: string;
  readonly isDirectory: boolean;
}

/**
 * Looks for a process that locks the snapshot file itself instead of a lock file, as a node that is
 * embedded through the library does. It waits a moment for such a process to end.
 */
async function legacyHolderOf(snapshot: string): Promise<string | undefined> {
  const endMs = monotonicMs() + RELEASE_WAIT_MS;
  while (await isLockedDirectly(snapshot)) {
    if (monotonicMs() >= endMs) {
      return "another process, such as a program that embeds a node";
    }
    await pause(POLL_INTERVAL_MS);
  }
  return undefined;
}

function inUseText(path: string, holder: string): string {
  return `${path} is in use by ${holder}`;
}
