/**
 * Makes an agent the only writer of the files and folders that it keeps.
 *
 *     snapshot, event log, folder of bodies    if another agent has it, this one does not start
 *     tags file, keyring file                  if another agent has it, this one only reads it
 *
 * The first kind is written all the time. The second is written only after a command, and
 * several agents may start from one such file. The lock of a file also covers those that are
 * named after it, such as `SNAPSHOT.drain` and `KEYRING.rotation`.
 *
 * Where no lock can be made, as on a read-only mount, the agent works without one. A lock
 * that is missing, or whose file was deleted, is taken again: the first kind within a second,
 * the second kind before the next write.
 */

import { quoteText } from "../kit/quote.ts";
import { monotonicMs, pause } from "../net/clock.ts";
import {
  type FileClaims,
  holderOf,
  isLockedDirectly,
  type Lock,
  lockPathInFolder,
  lockPathOfFile,
  type LockResult,
  takeLock,
} from "../net/disk/file_lock.ts";
import { AgentStartError, setupText } from "../net/start_error.ts";
import { reportError } from "../platform/mod.ts";
import type { AgentSettings } from "./config/agent_settings.ts";

/** How long a start waits for an agent that has freed its ports and is about to end, ms. */
const RELEASE_WAIT_MS = 2_000;
const POLL_INTERVAL_MS = 50;
/** Time between two checks that the agent still has its locks, ms. */
const RENEW_EVERY_MS = 1_000;
const FOLDER_MODE = 0o700;

/** What only one agent can use. Folders have the name of their lock. */
const EXCLUSIVE = [
  { setting: "snapshotPath", folderUse: undefined },
  { setting: "eventLog", folderUse: "event-log" },
  { setting: "bodiesDir", folderUse: "bodies" },
] as const;

/** What several agents can read, with what that means for the second one. */
const SHARED = [
  { setting: "tagsFile", effect: "'serf tags' and 'serf drain' fail here" },
  {
    setting: "keyringFile",
    effect: "its keys are saved only if that agent has the same",
  },
] as const;

type LockSettings = Pick<
  AgentSettings,
  "nodeName" | (typeof EXCLUSIVE | typeof SHARED)[number]["setting"]
>;

export class FileLocks implements FileClaims, AsyncDisposable {
  readonly #settings: LockSettings;
  readonly #warn: (text: string) => void;
  /** By the paths of the locks. */
  readonly #held = new Map<string, Lock>();
  /** Why a lock is missing, by its path. A reason that stays is logged once. */
  readonly #problems = new Map<string, string>();
  readonly #released = new AbortController();
  #renewing: Promise<void> | undefined;

  /** Takes no lock yet. */
  constructor(settings: LockSettings, warn: (text: string) => void) {
    this.#settings = settings;
    this.#warn = warn;
  }

  /** Whether the agent keeps anything on disk. */
  get areNeeded(): boolean {
    return [...EXCLUSIVE, ...SHARED]
      .some(({ setting }) => this.#settings[setting] !== "");
  }

  /**
   * Locks all that the settings name, and creates the folders among them.
   *
   * @throws {AgentStartError} if another agent has something that only one can use
   */
  async takeAll(): Promise<void> {
    const targets = await this.#exclusivePaths();
    for (const target of targets) {
      const { setting, path, lockPath, isFolder } = target;
      if (isFolder) {
        // Opening the folder reports why it cannot be made.
        await Deno.mkdir(path, { recursive: true, mode: FOLDER_MODE })
          .catch(() => {});
      }
      const result = await this.#take(lockPath, RELEASE_WAIT_MS);
      let holder = result.is === "held" ? result.holder : undefined;
      if (!isFolder) holder ??= await legacyHolderOf(path);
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
    for (const { setting, effect } of SHARED) {
      const path = this.#settings[setting];
      const refusal = path === "" ? undefined : await this.claim(path);
      if (refusal === undefined) continue;
      this.#warn(
        `${refusal}. This agent only reads it, so ${effect}. Give each agent its own file`,
      );
    }
  }

  /**
   * Locks a file before it is written, unless we have its lock. Its last owner may have ended.
   *
   * @returns why it must not be written, as a sentence without its period
   */
  async claim(path: string): Promise<string | undefined> {
    const lockPath = await lockPathOfFile(path);
    if (await this.#holds(lockPath)) return undefined;
    const result = await this.#take(lockPath, 0);
    return result.is === "held" ? inUseText(path, result.holder) : undefined;
  }

  /** Names a running agent that has our files, in a sentence. Changes nothing. */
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

  async #take(lockPath: string, waitMs: number): Promise<LockResult> {
    const name = quoteText(this.#settings.nodeName);
    const holder = `the agent ${name} (process ${Deno.pid})`;
    const result = await takeLock(lockPath, { holder, waitMs });
    if (result.is !== "ours") return result;
    if (this.#released.signal.aborted) {
      await result.lock[Symbol.asyncDispose]();
    } else {
      const lost = this.#held.get(lockPath);
      this.#held.set(lockPath, result.lock);
      await lost?.[Symbol.asyncDispose]();
    }
    return result;
  }

  async #holds(lockPath: string): Promise<boolean> {
    const lock = this.#held.get(lockPath);
    return lock !== undefined && !await lock.isLost();
  }

  /** Takes missing locks again, until all are released. */
  async #renew(targets: readonly ExclusivePath[]): Promise<void> {
    while (await pause(RENEW_EVERY_MS, this.#released.signal)) {
      for (const target of targets) {
        const { path, lockPath, isFolder } = target;
        if (await this.#holds(lockPath)) continue;
        if (isFolder) {
          // It may exist. If it cannot be made, taking the lock fails and is reported.
          await Deno.mkdir(path, { mode: FOLDER_MODE }).catch(() => {});
        }
        this.#report(target, await this.#take(lockPath, 0));
      }
    }
  }

  #report({ path, lockPath }: ExclusivePath, result: LockResult): void {
    if (result.is === "ours") {
      this.#problems.delete(lockPath);
      return;
    }
    const problem = result.is === "impossible"
      ? `Cannot keep other agents from ${path}: ${result.reason}`
      : `${inUseText(path, result.holder)}, which took it while this agent ` +
        "had no lock. Both write there, which loses data. Stop one of them";
    if (problem !== this.#problems.get(lockPath)) this.#warn(problem);
    this.#problems.set(lockPath, problem);
  }

  /** The files and folders of this agent that only one agent can use. */
  #exclusivePaths(): Promise<readonly ExclusivePath[]> {
    const used = EXCLUSIVE.filter(({ setting }) => this.#settings[setting]);
    return Promise.all(used.map(async ({ setting, folderUse }) => {
      const path = this.#settings[setting];
      const isFolder = folderUse !== undefined;
      const lockPath = isFolder
        ? lockPathInFolder(path, folderUse)
        : await lockPathOfFile(path);
      return { setting, path, lockPath, isFolder };
    }));
  }
}

interface ExclusivePath {
  readonly setting: string;
  readonly path: string;
  readonly lockPath: string;
  readonly isFolder: boolean;
}

/** Agents up to version 0.2.0, and nodes of the library, lock the snapshot itself. */
async function legacyHolderOf(snapshot: string): Promise<string | undefined> {
  const endMs = monotonicMs() + RELEASE_WAIT_MS;
  while (await isLockedDirectly(snapshot)) {
    if (monotonicMs() >= endMs) {
      return "another process, such as an agent of an earlier release";
    }
    await pause(POLL_INTERVAL_MS);
  }
  return undefined;
}

function inUseText(path: string, holder: string): string {
  return `${path} is in use by ${holder}`;
}
