/**
 * Gives a new file the access of the file that it replaces, so that the same users can read it.
 *
 * Only root can give a file to another owner, and other users only to a group that they belong to.
 * The owner or the group may therefore change, but only if that changes no reader:
 *
 * | changes   | is harmless if                                            |
 * | --------- | --------------------------------------------------------- |
 * | the owner | it was root, or all users can read the file               |
 * | the group | it can read the file exactly if all other users can       |
 *
 * With an ACL, the group's permission bits are its mask, which limits all named users and groups.
 */

import {
  modeOf,
  pathWithoutLinks,
  statIfThere,
} from "../../../disk/path_info.ts";
import { directoryOf } from "../../../disk/paths.ts";
import { failureText, runProgram } from "../../../process/program.ts";
import { systemTool } from "../../../platform/children.ts";

/** The permissions of a new file for all users, and for its owner alone. */
export const PUBLIC_MODE = 0o644;
export const PRIVATE_MODE = 0o600;
export const GROUP_READ = 0o040;
export const OTHERS_READ = 0o004;
/** A user is refused by the bits of the group even if those of the others would allow it. */
const ALL_READ = 0o044;
const ALL_SEARCH = 0o011;
const COPY_MS_MAX = 10_000;

/**
 * Copies the owner, group, permissions and ACL of a file. The ACL is copied only on Linux, and
 * Windows copies nothing: the new file keeps what it has inherited from its directory.
 *
 * @param to a file of this user. If the result is false, no new user can read it
 * @returns whether the same users can read both files; `undefined` if `from` does not exist
 */
export async function copyAccess(
  from: string,
  to: string,
): Promise<boolean | undefined> {
  const model = await statIfThere(from);
  if (model === undefined) return undefined;
  if (Deno.build.os === "windows") return true;
  let mode = (model.mode ?? 0) & 0o777;
  const { uid, gid } = await copyOwner(model, to);
  const groupReads = (mode & GROUP_READ) !== 0;
  const othersRead = (mode & OTHERS_READ) !== 0;
  const allRead = groupReads && othersRead;
  if (uid !== model.uid && model.uid !== 0 && !allRead) return false;
  if (gid !== model.gid) {
    if (groupReads !== othersRead) return false;
    // The new group gets no more than all users have.
    mode &= ~0o070 | mode << 3;
  }
  if (!await copyAcl(from, to)) return false;
  await Deno.chmod(to, mode);
  return true;
}

/**
 * Whether the modes of a file and of the directories above it let every user read it. It is false
 * if the agent cannot tell, as on Windows.
 *
 * @param newMode the mode that the file gets if it is missing
 */
export async function isPublic(
  file: string,
  newMode: number = PUBLIC_MODE,
): Promise<boolean> {
  if (Deno.build.os === "windows") return false;
  let path = await pathWithoutLinks(file);
  if (((await modeOf(path) ?? newMode) & ALL_READ) !== ALL_READ) return false;
  while (directoryOf(path) !== path) {
    path = directoryOf(path);
    // A missing directory is created for all users. If it is only hidden, one above it is private.
    const mode = await modeOf(path) ?? ALL_SEARCH;
    if ((mode & ALL_SEARCH) !== ALL_SEARCH) return false;
  }
  return true;
}

/** Copies the owner and the group as far as that is allowed, and returns the result. */
async function copyOwner(
  from: Deno.FileInfo,
  to: string,
): Promise<Deno.FileInfo> {
  const before = await Deno.stat(to);
  if (from.uid === before.uid && from.gid === before.gid) return before;
  await Deno.chown(to, from.uid, from.gid)
    .catch(() => Deno.chown(to, null, from.gid))
    .catch(() => {});
  return await Deno.stat(to);
}

/**
 * Replaces the ACL, including one from the directory's default. The runtime has no call for that,
 * so it needs GNU's `cp` on Linux.
 *
 * @returns false if `cp` has failed, for example on a full disk, or could not be started
 */
async function copyAcl(from: string, to: string): Promise<boolean> {
  if (Deno.build.os !== "linux") return true;
  const paths = await Promise.all([Deno.realPath(from), Deno.realPath(to)]);
  const { end } = await runProgram(
    systemTool("cp", ["--attributes-only", "--preserve=mode", ...paths]),
    { timeoutMs: COPY_MS_MAX },
  );
  const failure = failureText(end);
  copyFailure ??= failure;
  return failure === undefined;
}

/** How `cp` has failed for the first time. That concerns all plug-ins, and is reported once. */
let copyFailure: string | undefined;
let isCopyFailureReported = false;

/** Returns a sentence to append to an error if `cp` has failed, and otherwise nothing. */
export function copyAdvice(): string {
  return copyFailure === undefined
    ? ""
    : `, or install GNU's cp, which copies the ACL (${copyFailure})`;
}

/** Returns a warning if `cp` has failed, but only to the first caller. */
export function takeCopyWarning(): string | undefined {
  if (copyFailure === undefined || isCopyFailureReported) return undefined;
  isCopyFailureReported = true;
  return `Cannot copy a file's ACL with GNU's cp: ${copyFailure}. While that fails, ` +
    "plug-ins overwrite their files in place, so a program may read half a file";
}
