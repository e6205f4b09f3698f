/**
 * The file system of a virtual machine, in memory.
 *
 * It has files, directories, permission bits and locks. It has no links, all files belong to root,
 * and what was written is never lost. Relative paths begin at the root directory.
 */

import { posix } from "node:path";
import { EMPTY_BYTES, utf8Bytes, utf8Text } from "../../../lib/kit/bytes.ts";
import { closedError, systemError } from "./errors.ts";

/** A full disk still has room in the last block of each file, bytes. */
const BLOCK_BYTES = 4_096;

interface Inode {
  readonly number: number;
  /** `undefined` for a file. */
  readonly entries: Map<string, Inode> | undefined;
  bytes: Uint8Array;
  mode: number;
  /** Whether the lock of each handle is exclusive. */
  readonly locks: Map<OpenFile, boolean>;
}

export type FileInfo = Pick<
  Deno.FileInfo,
  | "isFile"
  | "isDirectory"
  | "isSymlink"
  | "size"
  | "mode"
  | "dev"
  | "ino"
  | "uid"
  | "gid"
>;

export class VirtualDisk {
  /** The directory whose files cannot grow, because its file system is full. */
  fullDirectory: string | undefined;
  /** How long it takes to flush a file, ms. */
  flushMs = 2;
  /** For each of these, the next read of a file or a directory whose path matches it fails. */
  readonly misreads: Set<RegExp> = new Set();
  #inodeCount = 0;
  readonly #root = this.#newInode(0o755, true);

  /** Returns `undefined` if there is no such file. */
  readText(path: string): string | undefined {
    const inode = this.#find(path);
    return inode && utf8Text(inode.bytes);
  }

  /** Creates or replaces a file, and creates its directories. */
  writeText(path: string, text: string, mode = 0o644): void {
    this.mkdir(posix.dirname(path), { recursive: true });
    this.write(path, utf8Bytes(text), { mode });
  }

  read(path: string): Uint8Array {
    const { entries, bytes } = this.#get(path);
    if (entries !== undefined) throw systemError("EISDIR");
    return bytes.slice();
  }

  write(
    path: string,
    bytes: Uint8Array,
    options: Deno.WriteFileOptions = {},
  ): void {
    const truncate = !options.append;
    this.open(path, { create: true, write: true, truncate, ...options })
      .write(bytes);
  }

  open(path: string, options: Deno.OpenOptions = {}): OpenFile {
    const { create, createNew, truncate, append = false, mode = 0o644 } =
      options;
    const inode = createNew || create && this.#find(path) === undefined
      ? this.#add(path, this.#newInode(mode, false))
      : this.#get(path);
    if (truncate) inode.bytes = EMPTY_BYTES;
    const isFull = () =>
      this.fullDirectory !== undefined &&
      posix.resolve("/", path).startsWith(`${this.fullDirectory}/`);
    return new OpenFile(inode, append, isFull);
  }

  /** Call it before a process reads at this path. */
  checkRead(path: string): void {
    for (const pattern of this.misreads) {
      if (!pattern.test(path)) continue;
      this.misreads.delete(pattern);
      throw systemError("EIO");
    }
  }

  stat(path: string): FileInfo {
    return infoOf(this.#get(path));
  }

  realPath(path: string): string {
    this.#get(path);
    return posix.resolve("/", path);
  }

  list(path: string): (FileInfo & { readonly name: string })[] {
    return [...this.#entriesOf(path)]
      .map(([name, inode]) => ({ name, ...infoOf(inode) }));
  }

  chmod(path: string, mode: number): void {
    this.#get(path).mode = mode;
  }

  mkdir(
    path: string,
    { recursive = false, mode = 0o755 }: Deno.MkdirOptions = {},
  ): void {
    if (recursive && this.#find(path)?.entries !== undefined) return;
    if (recursive) this.mkdir(posix.dirname(path), { recursive, mode });
    this.#add(path, this.#newInode(mode, true));
  }

  rename(from: string, to: string): void {
    const inode = this.#get(from);
    const entries = this.#entriesOf(posix.dirname(to));
    if (!inode.entries && this.#find(to)?.entries) throw systemError("EISDIR");
    this.remove(from, { recursive: true });
    entries.set(posix.basename(to), inode);
  }

  remove(path: string, { recursive }: Deno.RemoveOptions = {}): void {
    const { entries } = this.#get(path);
    if (entries?.size && !recursive) throw systemError("ENOTEMPTY");
    this.#entriesOf(posix.dirname(path)).delete(posix.basename(path));
  }

  #newInode(mode: number, isDirectory: boolean): Inode {
    return {
      number: ++this.#inodeCount,
      entries: isDirectory ? new Map() : undefined,
      bytes: EMPTY_BYTES,
      mode,
      locks: new Map(),
    };
  }

  #add(path: string, inode: Inode): Inode {
    if (this.#find(path) !== undefined) throw systemError("EEXIST");
    this.#entriesOf(posix.dirname(path)).set(posix.basename(path), inode);
    return inode;
  }

  #find(path: string): Inode | undefined {
    let inode: Inode | undefined = this.#root;
    for (const name of posix.resolve("/", path).split("/")) {
      if (name !== "") inode = inode?.entries?.get(name);
    }
    return inode;
  }

  #get(path: string): Inode {
    const inode = this.#find(path);
    if (inode === undefined) throw systemError("ENOENT");
    return inode;
  }

  #entriesOf(path: string): Map<string, Inode> {
    const { entries } = this.#get(path);
    if (entries === undefined) throw systemError("ENOTDIR");
    return entries;
  }
}

/** A handle of a file. Its methods are the synchronous forms of those of `Deno.FsFile`. */
export class OpenFile {
  #inode: Inode | undefined;
  #offset = 0;

  constructor(
    inode: Inode,
    private readonly isAppending: boolean,
    private readonly isDiskFull: () => boolean,
  ) {
    this.#inode = inode;
  }

  get #file(): Inode {
    if (this.#inode === undefined) throw closedError();
    return this.#inode;
  }

  read(into: Uint8Array): number | null {
    const bytes = this.#file.bytes.subarray(this.#offset)
      .subarray(0, into.length);
    into.set(bytes);
    this.#offset += bytes.length;
    return bytes.length === 0 && into.length > 0 ? null : bytes.length;
  }

  write(bytes: Uint8Array): number {
    const { length } = this.#file.bytes;
    const from = this.isAppending ? length : this.#offset;
    const end = from + bytes.length;
    if (this.isDiskFull() && blocksOf(end) > blocksOf(length)) {
      throw systemError("ENOSPC");
    }
    if (end > length) this.truncate(end);
    this.#file.bytes.set(bytes, from);
    this.#offset = end;
    return bytes.length;
  }

  seek(offset: number, whence: Deno.SeekMode): number {
    const origins = [0, this.#offset, this.#file.bytes.length];
    return this.#offset = (origins[whence] ?? 0) + offset;
  }

  truncate(length = 0): void {
    const bytes = new Uint8Array(length);
    bytes.set(this.#file.bytes.subarray(0, length));
    this.#file.bytes = bytes;
  }

  stat(): FileInfo {
    return infoOf(this.#file);
  }

  tryLock(isExclusive = false): boolean {
    const { locks } = this.#file;
    for (const [holder, holdsExclusively] of locks) {
      if (holder !== this && (isExclusive || holdsExclusively)) return false;
    }
    locks.set(this, isExclusive);
    return true;
  }

  unlock(): void {
    this.#inode?.locks.delete(this);
  }

  close(): void {
    this.unlock();
    this.#inode = undefined;
  }
}

function blocksOf(bytes: number): number {
  return Math.ceil(bytes / BLOCK_BYTES);
}

function infoOf({ number, entries, bytes, mode }: Inode): FileInfo {
  const isFile = entries === undefined;
  return {
    isFile,
    isDirectory: !isFile,
    isSymlink: false,
    size: bytes.length,
    mode: mode | (isFile ? 0o100000 : 0o040000),
    dev: 1,
    ino: number,
    uid: 0,
    gid: 0,
  };
}
