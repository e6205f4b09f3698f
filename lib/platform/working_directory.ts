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
 * Directories are tested by running `ls` in them, because an agent may have dropped its permission
 * to read files.
 */

/**
 * Empty directories of the system. Linux keeps the first for compatibility (`fs/proc/proc_tty.c`),
 * and not even root can write there. macOS has the second.
 */
const EMPTY_DIRECTORIES = ["/proc/tty/ldisc", "/var/empty", "/usr/share/empty"];

/** A program was not started, because the working directory is unusable. */
export class WorkingDirectoryError extends Error {
  override name = "WorkingDirectoryError";
}

interface Tools {
  /** Runs `ls -ldn` on the paths, in the directory; `undefined` if it does not start there. */
  list(directory: string, paths: readonly string[]): string | undefined;
  warn(text: string): void;
}

export class WorkingDirectory {
  readonly #tools: Tools;
  /** Its path at the start; unknown before `remember`, or if it was gone already. */
  #path: string | undefined;
  /** The users who may create it again, by their numbers. */
  readonly #owners = new Set([0]);
  #hasWarned = false;

  constructor(tools: Tools) {
    this.#tools = tools;
  }

  /** Notes the path and the owner. Needs the permission to read files. */
  remember(): void {
    try {
      this.#path ??= Deno.cwd();
      this.#owners.add(Deno.uid() ?? 0);
      this.#owners.add(Deno.statSync(".").uid ?? 0);
    } catch {
      // It is unusable already.
    }
  }

  /**
   * Finds another directory for a program that has failed to start in ours.
   *
   * @returns `undefined` if our directory was not the cause
   * @throws {WorkingDirectoryError} if the program's path is relative to the unusable directory, or
   * if the system has no empty one
   */
  replacementFor(program: string): string | undefined {
    // Windows does not remove a directory that is in use.
    if (Deno.build.os === "windows") return undefined;
    // If nothing starts in the root directory either, we lack something else, such as descriptors.
    if (this.#canEnter(".") || !this.#canEnter("/")) return undefined;
    const trouble = this.#trouble();
    if (trouble === undefined) {
      this.#hasWarned = false;
      return this.#path;
    }
    const text = ["working directory", this.#path, trouble]
      .filter((part) => part !== undefined).join(" ");
    const empty = EMPTY_DIRECTORIES.find((each) => this.#canEnter(each));
    if (empty !== undefined && !this.#hasWarned) {
      this.#hasWarned = true;
      this.#tools.warn(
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
  #trouble(): string | undefined {
    if (!isRemoved()) return "is not accessible to this user";
    const path = this.#path;
    // The path may now be a symbolic link, which has an owner too.
    const listing = path && this.#tools.list(path, [".", path]);
    if (!listing) return "was removed";
    const stranger = listing.trimEnd().split("\n")
      .map((line) => Number(line.split(/ +/)[2]))
      .find((owner) => !this.#owners.has(owner));
    return stranger === undefined
      ? undefined
      : `was replaced by one that belongs to user ${stranger}`;
  }

  #canEnter(directory: string): boolean {
    return this.#tools.list(directory, ["."]) !== undefined;
  }
}

function isRemoved(): boolean {
  try {
    Deno.cwd();
    return false;
  } catch (error) {
    return error instanceof Deno.errors.NotFound;
  }
}
