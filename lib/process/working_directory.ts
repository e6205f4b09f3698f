/**
 * Chooses where programs run if our own working directory is unusable. Deno enters it by its path
 * for each child, which fails once it is removed, or if our user may not enter it.
 *
 * | Our directory                               | Programs run in                        |
 * | ------------------------------------------- | -------------------------------------- |
 * | was removed, and its path exists again      | the new directory                      |
 * | is gone, or cannot be entered               | an empty directory, after a warning    |
 *
 * So a script with absolute paths keeps working, and a relative path never names another file.
 *
 * A new directory counts only if it belongs to root, to us or to the owner of the old one. In /tmp,
 * any user could create it, and choose the scripts that we run.
 *
 * Directories are tested by running `sh` or `ls` in them, because an agent may have dropped its
 * permission to read files.
 */

import { runSystemTool, warnOfChild } from "../platform/children.ts";

/**
 * Empty directories of the system. Linux keeps the first for compatibility (`fs/proc/proc_tty.c`),
 * and not even root can write there. macOS has the second.
 */
const EMPTY_DIRECTORIES = ["/proc/tty/ldisc", "/var/empty", "/usr/share/empty"];
/** By its path, because a `PATH` with "." would find a stranger's program in the tested directory. */
const LS = "/bin/ls";
/** NixOS has no other program in /bin. */
const SH = "/bin/sh";

/** A program was not started, because the working directory is unusable. */
export class WorkingDirectoryError extends Error {
  override name = "WorkingDirectoryError";
}

/** The directory's path at the start; unknown unless it was remembered. */
let originalPath: string | undefined;
/** The users who may create it again, by their numbers. */
const owners = new Set([0]);
let hasWarned = false;

/** Notes the directory's path and owner. Call it at the start, while files may be read. */
export function rememberWorkingDirectory(): void {
  try {
    originalPath = Deno.cwd();
    owners.add(Deno.uid() ?? 0);
    owners.add(Deno.statSync(".").uid ?? 0);
  } catch {
    // It is unusable already.
  }
}

/** The directory's present path, or the path at the start if it was removed. */
export function workingDirectory(): string | undefined {
  try {
    return Deno.cwd();
  } catch {
    return originalPath;
  }
}

/** Whether this process is an agent that still has the directory in which it was started. */
export function hasOriginalDirectory(): boolean {
  return originalPath !== undefined && !isRemoved();
}

/**
 * Finds another directory for a program that has failed to start in ours.
 *
 * @returns `undefined` if our directory was not the cause
 * @throws {WorkingDirectoryError} if the program's path is relative to the unusable directory, or
 * if the system has no empty one
 */
export function otherDirectoryFor(program: string): string | undefined {
  // Windows does not remove a directory that is in use.
  if (Deno.build.os === "windows") return undefined;
  // If nothing starts in the root directory either, we lack something else, such as descriptors.
  if (canEnter(".") || !canEnter("/")) return undefined;
  const trouble = whyUnusable(originalPath);
  if (trouble === undefined) {
    hasWarned = false;
    return originalPath;
  }
  const text = ["working directory", originalPath, trouble]
    .filter((part) => part !== undefined).join(" ");
  const empty = EMPTY_DIRECTORIES.find(canEnter);
  if (empty !== undefined && !hasWarned) {
    hasWarned = true;
    warnOfChild(
      `The ${text}. Programs run in the empty directory ${empty} instead, ` +
        "where relative paths fail",
    );
  }
  if (empty === undefined || program.indexOf("/") > 0) {
    throw new WorkingDirectoryError(`the ${text}`);
  }
  return empty;
}

/** Why the original path cannot be used; `undefined` if it can. */
function whyUnusable(path: string | undefined): string | undefined {
  if (!isRemoved()) return "is not accessible to this user";
  // The path may now be a symbolic link, which has an owner too.
  const listing = path && runSystemTool(LS, ["-ldnq", ".", path], path);
  if (!listing) return "was removed";
  const stranger = listing.trimEnd().split("\n")
    .map((line) => Number(line.split(/ +/)[2]))
    .find((owner) => !owners.has(owner));
  return stranger === undefined
    ? undefined
    : `was replaced by one that belongs to user ${stranger}`;
}

function canEnter(directory: string): boolean {
  return runSystemTool(SH, ["-c", ":"], directory) !== undefined;
}

function isRemoved(): boolean {
  try {
    Deno.cwd();
    return false;
  } catch (error) {
    return error instanceof Deno.errors.NotFound;
  }
}
