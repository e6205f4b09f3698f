/**
 * Follows the system calls of programs with `strace`, and says what a power cut would lose.
 *
 * It assumes only what fsync(2) promises: a flush of a file stores its content, and a flush of a
 * directory stores the names in it. So unlike a real disk, it does not depend on the flushes of
 * other programs. It takes directories, owners and modes for stored.
 */

import assert from "node:assert/strict";
import { readdirSync } from "node:fs";
import { dirname, join, relative, resolve } from "node:path";

const FLUSHES = "fsync,fdatasync";
const CHANGES = "/^(open|rename|unlink|p?write|f?truncate|copy_file_range)";
/** A flush begins this late, so that a command that does not wait for it ends first. */
const FLUSH_DELAY = "200ms";

/** A descriptor with its path, a path in quotes, or a directory with a path in it. */
const PATH_ARGUMENT = /\w+<([^>]*)>(?:, "([^"]*)")?|"([^"]+)"/g;

export interface Loss {
  /** Relative to the traced directory. */
  readonly path: string;
  /** `old content` means that a file that was not flushed has replaced this one. */
  readonly what: "content" | "name" | "removal" | "old content";
}

export class DiskTrace {
  /** Starts a traced program, which keeps its process id. It must use absolute paths. */
  readonly through: readonly string[];
  readonly #directory: string;
  readonly #logFile: string;
  readonly #firstFiles: readonly string[];

  /** @param directory its present files count as flushed. The log is written next to it */
  constructor(directory: string) {
    this.#directory = directory;
    this.#logFile = `${directory}.trace`;
    this.#firstFiles = readdirSync(directory, { recursive: true })
      .map((name) => join(directory, `${name}`));
    this.through = [
      ...["strace", "--daemonize", "--follow-forks", "--seccomp-bpf"],
      ...["--successful-only", "--decode-fds=path", "--string-limit=0"],
      ...[`--output=${this.#logFile}`, "--output-append-mode"],
      `--trace=${CHANGES},${FLUSHES}`,
      `--inject=${FLUSHES}:delay_enter=${FLUSH_DELAY}`,
    ];
  }

  losses(): Loss[] {
    const disk = new Disk(this.#firstFiles);
    // The last line is empty or unfinished.
    const lines = Deno.readTextFileSync(this.#logFile).split("\n").slice(0, -1)
      .filter((line) => line.includes(this.#directory));
    assert.notEqual(lines.length, 0, "nothing was traced");
    for (const line of lines) {
      const [, call = "", args = ""] = /^\d+ +(\w+)\((.*)/.exec(line) ?? [];
      const [first = "", second = ""] = args.matchAll(PATH_ARGUMENT)
        .map(([, base = "/", name, path]) => resolve(base, name ?? path ?? ""));
      if (call.startsWith("open")) {
        if (args.includes("O_CREAT")) disk.create(first);
        if (args.includes("O_TRUNC")) disk.write(first);
      } else if (call.startsWith("rename")) disk.rename(first, second);
      else if (call.startsWith("unlink")) disk.remove(first);
      else if (call.endsWith("sync")) disk.flush(first);
      else disk.write(call === "copy_file_range" ? second : first);
    }
    return disk.losses()
      .map(({ path, what }) => ({
        path: relative(this.#directory, path),
        what,
      }))
      .filter(({ path }) => !path.startsWith(".."));
  }
}

class Disk {
  readonly #files: Set<string>;
  /** The files that existed at the last flush of their directory. */
  readonly #storedNames: Set<string>;
  readonly #newNames = new Set<string>();
  readonly #newContents = new Set<string>();
  readonly #replacedEarly = new Set<string>();

  constructor(files: readonly string[]) {
    this.#files = new Set(files);
    this.#storedNames = new Set(files);
  }

  create(path: string): void {
    if (this.#files.has(path)) return;
    this.#files.add(path);
    this.#newNames.add(path);
    this.write(path);
  }

  write(path: string): void {
    this.#newContents.add(path);
  }

  rename(from: string, to: string): void {
    if (this.#newContents.has(from)) {
      if (this.#files.has(to)) this.#replacedEarly.add(to);
      this.write(to);
    } else this.#newContents.delete(to);
    this.remove(from);
    this.#files.add(to);
    this.#newNames.add(to);
  }

  remove(path: string): void {
    this.#files.delete(path);
    this.#newNames.delete(path);
    this.#newContents.delete(path);
  }

  flush(path: string): void {
    this.#newContents.delete(path);
    for (const file of this.#files.union(this.#storedNames)) {
      if (dirname(file) !== path) continue;
      this.#newNames.delete(file);
      if (this.#files.has(file)) this.#storedNames.add(file);
      else this.#storedNames.delete(file);
    }
  }

  losses(): Loss[] {
    const all = (what: Loss["what"], paths: ReadonlySet<string>): Loss[] =>
      [...paths].map((path) => ({ path, what }));
    return [
      ...all("content", this.#newContents),
      ...all("name", this.#newNames),
      ...all("removal", this.#storedNames.difference(this.#files)),
      ...all("old content", this.#replacedEarly),
    ];
  }
}
