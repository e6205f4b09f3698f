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
 * Where no lock can be made, as on a read-only mount, the agent works without one.
 */

import { quoteText } from "../kit/quote.ts";
import { monotonicMs, pause } from "../net/clock.ts";
import {
  type FileClaims,
  holderOf,
  isLockedDirectly,
  lockPathInFolder,
  lockPathOfFile,
  type LockResult,
  takeLock,
} from "../net/disk/file_lock.ts";
import { AgentStartError, setupText } from "../parts/start_error.ts";
import type { AgentSettings } from "./config/agent_settings.ts";

/** How long a start waits for an agent that has freed its ports and is about to end, ms. */
const ENDING_MS = 2_000;
const LOOK_EVERY_MS = 50;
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
  readonly #held = new Map<string, AsyncDisposable>();
  #isReleased = false;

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
    for (const { setting, path, lockPath, isFolder } of await this.#places()) {
      if (isFolder) {
        // Opening the folder reports why it cannot be made.
        await Deno.mkdir(path, { recursive: true, mode: FOLDER_MODE })
          .catch(() => {});
      }
      const result = await this.#take(lockPath, ENDING_MS);
      let holder = result.is === "held" ? result.holder : undefined;
      if (!isFolder) holder ??= await earlierHolderOf(path);
      if (holder !== undefined) {
        throw new AgentStartError(setupText(inUseText(path, holder)), {
          setting,
          remedy: "needs a path that no other agent uses",
        });
      }
      if (result.is === "impossible") {
        this.#warn(`Cannot keep other agents from ${path}: ${result.reason}`);
      }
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
    if (this.#held.has(lockPath)) return undefined;
    const result = await this.#take(lockPath, 0);
    return result.is === "held" ? inUseText(path, result.holder) : undefined;
  }

  /** Names a running agent that has our files, in a sentence. Changes nothing. */
  async findRival(): Promise<string | undefined> {
    for (const { path, lockPath } of await this.#places()) {
      const holder = await holderOf(lockPath);
      if (holder !== undefined) return inUseText(path, holder);
    }
    return undefined;
  }

  async [Symbol.asyncDispose](): Promise<void> {
    this.#isReleased = true;
    const locks = [...this.#held.values()];
    this.#held.clear();
    for (const lock of locks) await lock[Symbol.asyncDispose]();
  }

  async #take(lockPath: string, waitMs: number): Promise<LockResult> {
    const name = quoteText(this.#settings.nodeName);
    const holder = `the agent ${name} (process ${Deno.pid})`;
    const result = await takeLock(lockPath, { holder, waitMs });
    if (result.is !== "ours") return result;
    if (this.#isReleased) await result.lock[Symbol.asyncDispose]();
    else this.#held.set(lockPath, result.lock);
    return result;
  }

  /** The files and folders of this agent that only one agent can use. */
  #places(): Promise<readonly Place[]> {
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

interface Place {
  readonly setting: string;
  readonly path: string;
  readonly lockPath: string;
  readonly isFolder: boolean;
}

/** Agents up to version 0.2.0, and nodes of the library, lock the snapshot itself. */
async function earlierHolderOf(snapshot: string): Promise<string | undefined> {
  const endMs = monotonicMs() + ENDING_MS;
  while (await isLockedDirectly(snapshot)) {
    if (monotonicMs() >= endMs) {
      return "another process, such as an agent of an earlier release";
    }
    await pause(LOOK_EVERY_MS);
  }
  return undefined;
}

function inUseText(path: string, holder: string): string {
  return `${path} is in use by ${holder}`;
}
