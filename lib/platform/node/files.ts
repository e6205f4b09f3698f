/** Files with `node:fs`. */

import { constants, type Stats } from "node:fs";
import fs, { type FileHandle } from "node:fs/promises";
import { join, sep, win32 } from "node:path";
import type {
  FileInfo,
  OpenFile,
  OpenFileOptions,
  PathRules,
} from "../contract.ts";

export function windowsPaths(): PathRules | undefined {
  return sep === win32.sep ? win32 : undefined;
}

/** Node has no locks at all. */
export function hasMandatoryLocks(): boolean {
  return false;
}

export async function openFile(
  path: string,
  options: OpenFileOptions,
): Promise<OpenFile> {
  const { mode } = options;
  return new NodeFile(await fs.open(path, flagsOf(options), mode));
}

function flagsOf(options: OpenFileOptions): number {
  const { read, write, append, create, createNew } = options;
  const { O_APPEND, O_CREAT, O_EXCL, O_RDONLY, O_RDWR, O_WRONLY } = constants;
  const writes = write || append;
  return (writes ? read ? O_RDWR : O_WRONLY : O_RDONLY) |
    (append ? O_APPEND : 0) |
    (create || createNew ? O_CREAT : 0) |
    (createNew ? O_EXCL : 0);
}

class NodeFile implements OpenFile {
  readonly #file: FileHandle;

  constructor(file: FileHandle) {
    this.#file = file;
  }

  async write(bytes: Uint8Array): Promise<number> {
    return (await this.#file.write(bytes)).bytesWritten;
  }

  sync(): Promise<void> {
    return this.#file.sync();
  }

  syncData(): Promise<void> {
    return this.#file.datasync();
  }

  truncate(bytes: number): Promise<void> {
    return this.#file.truncate(bytes);
  }

  async stat(): Promise<FileInfo> {
    return infoOf(await this.#file.stat());
  }

  tryLock(): Promise<boolean> {
    return Promise.resolve(true);
  }

  close(): void {
    // The kernel already has all written data, so we need not wait for the close.
    this.#file.close().catch(() => {});
  }

  [Symbol.dispose](): void {
    this.close();
  }
}

function infoOf(stats: Stats): FileInfo {
  const { size, mode, dev, ino } = stats;
  return { isFile: stats.isFile(), size, mode, dev, ino };
}

export async function readFile(path: string): Promise<Uint8Array> {
  const { buffer, byteOffset, length } = await fs.readFile(path);
  return new Uint8Array(buffer, byteOffset, length);
}

export const { readlink: readLink, realpath: realPath } = fs;
export const { rename, unlink: removeFile } = fs;

export async function stat(path: string): Promise<FileInfo> {
  return infoOf(await fs.stat(path));
}

export async function makeTempFile(
  directory: string,
  prefix: string,
): Promise<string> {
  const path = join(directory, prefix + crypto.randomUUID());
  await fs.writeFile(path, "", { flag: "wx", mode: 0o600 });
  return path;
}
