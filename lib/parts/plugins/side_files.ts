/**
 * Two hidden files in which a plug-in remembers, across restarts of the agent, whether it should run
 * its command:
 *
 *     .NAME.serf.pending    empty; the other program may not have loaded the file yet
 *     .NAME.serf.refused    the content that was rolled back and is not tried again, and why
 *
 * Like the backup, they are next to the file or in a directory of the agent. If neither can be
 * written, they are kept only in memory, which never fails a change.
 */

import { utf8Bytes } from "../../kit/bytes.ts";
import { replaceFile, targetOf } from "../../net/disk/atomic_file.ts";
import { fileNameOf, pathIn } from "../../net/disk/paths.ts";
import {
  bytesOf,
  type FileContent,
  readTarget,
  siblingPath,
} from "./target_file.ts";

const PRIVATE_MODE = 0o600;
/** How many refusals are remembered. The oldest is dropped. */
const REFUSALS_MAX = 8;

/** Where the hidden files of a plug-in's file may be. */
export interface Places {
  readonly file: string;
  /** A directory of the agent that survives a restart. */
  readonly stateDirectory: string | undefined;
}

/** The paths from which hidden names are derived: the file, then a name in the agent's directory. */
export async function basePaths(
  { file, stateDirectory }: Places,
): Promise<readonly [target: string, ...fallback: string[]]> {
  const target = await targetOf(file).catch(() => file);
  if (stateDirectory === undefined) return [target];
  // Files in different directories may have the same name.
  const id = (await digestOf(file)).slice(0, 16);
  return [target, pathIn(stateDirectory, `${fileNameOf(target)}.${id}`)];
}

/** Whether a regular file exists. A link is not followed, because others may write the directory. */
export function isRegularFile(path: string): Promise<boolean> {
  return Deno.lstat(path).then(({ isFile }) => isFile, () => false);
}

/** The SHA-256 digest in hexadecimal digits. */
export async function digestOf(content: FileContent): Promise<string> {
  const bytes = bytesOf(content) as Uint8Array<ArrayBuffer>;
  return new Uint8Array(await crypto.subtle.digest("SHA-256", bytes)).toHex();
}

/**
 * Marks the time from just before a file is replaced or restored until it has been reloaded. The
 * mark is not flushed to disk, because after a power failure the other program starts again anyway.
 * No method rejects.
 */
export class PendingMark {
  readonly #places: Places;
  /** Where the mark is on disk. */
  #path: string | undefined;

  constructor(places: Places) {
    this.#places = places;
  }

  /**
   * Looks for the mark of an earlier run of the agent.
   *
   * @returns `undefined` if that run had no place for a mark
   */
  async load(): Promise<boolean | undefined> {
    const paths = await this.#paths();
    for (const path of paths) {
      if (!await isRegularFile(path)) continue;
      this.#path = path;
      return true;
    }
    if (this.#places.stateDirectory !== undefined) return false;
    const probe = `${paths[0]}.test`;
    await createEmpty(probe);
    return await Deno.remove(probe).then(() => false, () => undefined);
  }

  async set(): Promise<void> {
    if (this.#path !== undefined) return;
    for (const path of await this.#paths()) {
      if (!await createEmpty(path)) continue;
      this.#path = path;
      return;
    }
  }

  /** If the mark cannot be removed, the next call tries again. */
  async clear(): Promise<void> {
    if (this.#path === undefined) return;
    await Deno.remove(this.#path).catch(() => {});
    if (!await isRegularFile(this.#path)) this.#path = undefined;
  }

  async #paths(): Promise<string[]> {
    const bases = await basePaths(this.#places);
    return bases.map((base) => siblingPath(base, "pending"));
  }
}

/** @returns whether the file exists now */
async function createEmpty(path: string): Promise<boolean> {
  try {
    const options = { write: true, createNew: true, mode: PRIVATE_MODE };
    (await Deno.open(path, options)).close();
    return true;
  } catch {
    return await isRegularFile(path);
  }
}

type Refusal = readonly [key: string, reason: string];

/** The failed attempts to install a file, since the last success. No method rejects. */
export class Refusals {
  readonly #places: Places;
  #all: readonly Refusal[] = [];

  constructor(places: Places) {
    this.#places = places;
  }

  /** Reads those of an earlier run of the agent. A damaged file only costs another attempt. */
  async load(): Promise<void> {
    const path = await this.#path();
    if (!await isRegularFile(path)) return;
    try {
      const { refusals } = JSON.parse(await readTarget(path) ?? "");
      this.#all = (refusals as Refusal[]).map(([key, why]) => [key, `${why}`]);
    } catch {
      await Deno.remove(path).catch(() => {});
    }
  }

  get isEmpty(): boolean {
    return this.#all.length === 0;
  }

  /** The reason of each refusal with this key, the oldest first. */
  reasonsFor(key: string): readonly string[] {
    return this.#all.filter(([each]) => each === key).map(([, why]) => why);
  }

  async add(key: string, reason: string): Promise<void> {
    this.#all = [...this.#all, [key, reason] as const].slice(-REFUSALS_MAX);
    const bytes = utf8Bytes(JSON.stringify({ refusals: this.#all }));
    await replaceFile(await this.#path(), bytes, { mode: PRIVATE_MODE })
      .catch(() => {});
  }

  async clear(): Promise<void> {
    if (this.isEmpty) return;
    this.#all = [];
    await Deno.remove(await this.#path()).catch(() => {});
  }

  /** The agent's directory is preferred, because this file may stay for long. */
  async #path(): Promise<string> {
    const [target, fallback] = await basePaths(this.#places);
    return siblingPath(fallback ?? target, "refused");
  }
}
