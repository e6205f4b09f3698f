/**
 * The side files of a plug-in's file: what the agent remembers about it across restarts.
 *
 *     .NAME.ID.serf.pending    empty; the other program may not have loaded the file yet
 *     .NAME.ID.serf.reload     the digest of the `reload` command that has loaded it
 *     .NAME.ID.serf.refused    the content that was rolled back (`refusals.ts`)
 *     .NAME.ID.serf.backup     the last good content, during a change (`backup.ts`)
 *     .NAME.ID.serf.absent     the same, if there was no file
 *     .NAME.ID.serf.old        what somebody had written before the agent came (`original_file.ts`)
 *
 * They are in the agent's state directory, because the other program may load every file of its own
 * directory. Only an agent without a state directory keeps them beside the file, without `ID`.
 * The last three are beside the snapshot if there is one, because `bodies_dir` may not last. The
 * names of `backup` and `absent` then begin like the snapshot's, so that they go with it in a restore.
 *
 * They are private, whatever the file's mode: its directory may be all that protects the file.
 */

import { equalBytes } from "../../../kit/bytes.ts";
import { replaceFile, targetOf } from "../../../disk/atomic_file.ts";
import { removeAndFlush } from "../../../disk/flush.ts";
import { directoryOf, fileNameOf, pathIn } from "../../../disk/paths.ts";
import { PRIVATE_MODE } from "./file_access.ts";
import {
  bytesOf,
  type FileContent,
  readTarget,
  readTargetBytes,
  siblingPath,
} from "./target_file.ts";

/** The kinds that an agent may find beside the file. */
const MOVABLE_KINDS = [
  "backup",
  "absent",
  "pending",
  "refused",
  "old",
] as const;
type SideKind = typeof MOVABLE_KINDS[number] | "reload";

/** The directories that a boot empties. */
const VOLATILE = /^(\/var\/run|\/run|\/tmp)\//;

/** Where the side files of a plug-in's file may be. */
export interface Places {
  readonly file: string;
  /** A directory of the agent that survives a restart. */
  readonly stateDirectory: string | undefined;
  readonly snapshotPath?: string | undefined;
}

/** The path at which a side file is written, and then any other at which it may still be. */
export async function sidePaths(
  { file, stateDirectory, snapshotPath }: Places,
  kind: SideKind,
): Promise<readonly [own: string, ...others: string[]]> {
  const target = await targetOf(file).catch(() => file);
  const beside = siblingPath(target, kind);
  if (stateDirectory === undefined) return [beside];
  // Files in different directories may have the same name.
  const id = (await digestOf(file)).slice(0, 16);
  const name = `${fileNameOf(target)}.${id}`;
  const inState = siblingPath(pathIn(stateDirectory, name), kind);
  const lasting = !snapshotPath ||
      VOLATILE.test(snapshotPath) && !VOLATILE.test(stateDirectory)
    ? inState
    : kind === "backup" || kind === "absent"
    ? `${snapshotPath}.${name}.serf.${kind}`
    : kind === "old"
    ? siblingPath(pathIn(directoryOf(snapshotPath), name), kind)
    : inState;
  return lasting === inState ? [inState, beside] : [lasting, beside, inState];
}

/** The path of a side file that exists, or `undefined`. */
export async function findSideFile(
  places: Places,
  kind: SideKind,
): Promise<string | undefined> {
  for (const path of await sidePaths(places, kind)) {
    if (await isRegularFile(path)) return path;
  }
  return undefined;
}

/**
 * Writes a side file, and flushes it.
 *
 * @throws {Error} the system's error
 */
export async function writeSideFile(
  path: string,
  content: FileContent,
): Promise<void> {
  // Others may write the directory, so a link is not followed.
  if (!await isRegularFile(path)) await Deno.remove(path).catch(() => {});
  await replaceFile(path, bytesOf(content), { mode: PRIVATE_MODE });
}

/**
 * Moves the side files that are beside the file into the state directory. One that cannot be moved,
 * as onto a full disk, stays in use where it is. Never rejects.
 */
export async function moveSideFiles(places: Places): Promise<void> {
  for (const kind of MOVABLE_KINDS) {
    const [own, beside] = await sidePaths(places, kind);
    if (beside === undefined || !await isRegularFile(beside)) continue;
    let copy: string | undefined;
    try {
      const content = await readTargetBytes(beside);
      if (content === undefined) continue;
      const present = await readTargetBytes(own);
      // The file in the state directory is the one in use, but either original may be the operator's.
      if (present === undefined) copy = own;
      else if (kind === "old" && !equalBytes(present, content)) {
        copy = `${own}.2`;
      }
      if (copy !== undefined) await writeSideFile(copy, content);
      await removeAndFlush(beside);
    } catch {
      // Of two backups, only one would be discarded.
      if (copy !== undefined && await isRegularFile(beside)) {
        await removeAndFlush(copy).catch(() => {});
      }
    }
  }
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
    this.#path = await findSideFile(this.#places, "pending");
    if (this.#path !== undefined) return true;
    if (this.#places.stateDirectory !== undefined) return false;
    const [path] = await sidePaths(this.#places, "pending");
    const probe = `${path}.test`;
    await createEmpty(probe);
    return await Deno.remove(probe).then(() => false, () => undefined);
  }

  async set(): Promise<void> {
    if (this.#path !== undefined) return;
    const [path] = await sidePaths(this.#places, "pending");
    if (await createEmpty(path)) this.#path = path;
  }

  /** If the mark cannot be removed, the next call tries again. */
  async clear(): Promise<void> {
    if (this.#path === undefined) return;
    await Deno.remove(this.#path).catch(() => {});
    if (!await isRegularFile(this.#path)) this.#path = undefined;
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

/** The digests of the reload commands by file, for an agent without a directory. */
const lastReloads = new Map<string, string>();

/**
 * Notices a change of the `reload` option. If the earlier command is not known, as after an upgrade,
 * it counts as unchanged. No method rejects.
 */
export class LastReload {
  readonly #places: Places;
  /** The current command as JSON. Only its digest is stored, because it may contain a secret. */
  readonly #command: string;
  #isSaved = false;

  constructor(places: Places, command: unknown) {
    this.#places = places;
    this.#command = JSON.stringify(command ?? null);
  }

  /** Whether there is a command, and the file was last loaded with another one, or with none. */
  async hasChanged(): Promise<boolean> {
    const last = await this.#read();
    this.#isSaved = last === await digestOf(this.#command);
    const hasChanged = last !== undefined && !this.#isSaved &&
      this.#command !== "null";
    // The new command may fail half-way, so a return to the last one is a change too.
    await (hasChanged ? this.#write("changed") : this.save());
    return hasChanged;
  }

  /** Notes that the current command has run. */
  async save(): Promise<void> {
    if (this.#isSaved) return;
    this.#isSaved = true;
    await this.#write(await digestOf(this.#command));
  }

  async #write(text: string): Promise<void> {
    const path = await this.#path();
    if (path === undefined) lastReloads.set(this.#places.file, text);
    else await writeSideFile(path, text).catch(() => {});
  }

  async #read(): Promise<string | undefined> {
    const path = await this.#path();
    if (path === undefined) return lastReloads.get(this.#places.file);
    if (!await isRegularFile(path)) return undefined;
    return await readTarget(path).catch(() => undefined);
  }

  /** This file is permanent, so it is never put into the other program's directory. */
  async #path(): Promise<string | undefined> {
    if (this.#places.stateDirectory === undefined) return undefined;
    const [path] = await sidePaths(this.#places, "reload");
    return path;
  }
}
