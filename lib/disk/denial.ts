/**
 * Explains "permission denied": for which user, and who owns the path with which mode. The reader is
 * often root, while the agent is not, so the bare words look wrong to them.
 *
 * HashiCorp's messages must keep their words in a pipe: see `withoutDenial` in `kit/wording.ts`.
 */

import {
  isSystemError,
  systemErrorText,
  usingFile,
} from "../system/system_error.ts";
import { inlineCommand, shellWord } from "../kit/shell_words.ts";
import { denialDetail, ownerText } from "../kit/wording.ts";
import { directoryOf } from "./paths.ts";

/** Whether the error, or one of its causes, is "permission denied". */
export function isDenial(error: unknown): boolean {
  return isSystemError(error, "EACCES") ||
    error instanceof Error && isDenial(error.cause);
}

/**
 * Returns `for the user serf: /etc/serf/keyring has the owner root:root and the mode 0600`. If this
 * user cannot reach the path, or it does not exist, the nearest directory is described instead.
 *
 * @param path the directory, if a file in it was to be created, replaced or removed
 * @returns `undefined` for any other error, and on Windows
 */
export function denialText(path: string, error: unknown): string | undefined {
  if (!isDenial(error) || Deno.build.os === "windows") return undefined;
  const found = nearestVisible(path);
  if (found === undefined) return `for ${ownUser()}`;
  const { at, info: { uid, gid, mode }, isMissing } = found;
  const owner = `${userName(uid)}:${groupName(gid) ?? gid}`;
  const bits = ((mode ?? 0) & 0o7777).toString(8).padStart(4, "0");
  const missing = isMissing ? `${path} does not exist, and ` : "";
  return denialDetail(ownUser(), missing + ownerText(at, owner, bits));
}

/** The path itself, or else the nearest directory above it that this user can see. */
export function nearestVisible(
  path: string,
): { at: string; info: Deno.FileInfo; isMissing: boolean } | undefined {
  let isMissing = false;
  for (let at = path;; at = directoryOf(at)) {
    try {
      return { at, info: Deno.statSync(at), isMissing };
    } catch (error) {
      isMissing = error instanceof Deno.errors.NotFound;
      if (directoryOf(at) === at) return undefined;
    }
  }
}

/**
 * The quoted command that gives this user's group just one right to a path: to read a file, or to
 * enter a directory.
 *
 * @returns `undefined` if the path is hidden, or another group would lose its access
 */
export function sharingCommand(path: string): string | undefined {
  const found = nearestVisible(path);
  if (found?.at !== path) return undefined;
  const { gid, mode, isDirectory } = found.info;
  const isOwn = gid === Deno.gid();
  if (!isOwn && gid !== 0 && ((mode ?? 0) & 0o070) !== 0) return undefined;
  const word = shellWord(path);
  const group = groupName(Deno.gid()) ?? Deno.gid();
  const chmod = `chmod g=${isDirectory ? "x" : "r"} ${word}`;
  return inlineCommand(isOwn ? chmod : `${chmod} && chgrp ${group} ${word}`);
}

/** The system's text for an error at a path, with `denialText` if that applies. */
export function pathErrorText(path: string, error: unknown): string {
  return withDenial(systemErrorText(error), path, error);
}

/** Appends `denialText` to a message that ends with the system's text. */
export function withDenial(text: string, path: string, error: unknown): string {
  const denial = denialText(path, error);
  return denial === undefined ? text : `${text} ${denial}`;
}

/**
 * Creates, replaces or removes a file for a command, like `usingFile`. A denial describes its
 * directory, and says what to do.
 *
 * @throws {Error} of the class `Failure`
 */
export async function changingFile<Result>(
  ...[operation, path, work, Failure]: Parameters<typeof usingFile<Result>>
): Promise<Result> {
  try {
    return await usingFile(operation, path, work, Failure);
  } catch (thrown) {
    const error = thrown as Error;
    const denial = denialText(directoryOf(path), error.cause);
    if (denial) error.message += ` ${denial}. Run the command as root`;
    throw error;
  }
}

function ownUser(): string {
  try {
    return `the user ${userName()}`;
  } catch {
    // A command may have dropped Deno's permission to ask.
    return "this user";
  }
}

/** The name of a user, by default of this process, or the id if /etc/passwd lacks it. */
export function userName(uid: number | null = Deno.uid()): string {
  return nameIn("/etc/passwd", uid) ?? `${uid}`;
}

export function groupName(gid: number | null): string | undefined {
  return nameIn("/etc/group", gid);
}

/** Looks up an id in a table whose lines begin with `NAME:PASSWORD:ID`. */
function nameIn(table: string, id: number | null): string | undefined {
  try {
    return Deno.readTextFileSync(table).split("\n")
      .map((line) => line.split(":"))
      .find((fields) => fields[2] === `${id}`)?.[0];
  } catch {
    return undefined;
  }
}
