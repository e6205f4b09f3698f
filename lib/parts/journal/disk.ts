/**
 * The journal on a disk: lines that are only appended, in segments of limited size.
 *
 *     DIR/runs                        the runs of the agent (`runs.ts`)
 *     DIR/000000000001.jsonl          the format, then records 1, 2, ... one to a line
 *     DIR/000000004711.jsonl          the next segment, named by its first record
 *
 * A long record, such as one about thousands of members, is packed (`packed_lines.ts`), and so
 * is a finished segment, to about a sixth of its size. When there is no more room, the oldest
 * segment is deleted.
 *
 * A line that was not written completely, because the agent or the machine crashed, is cut off
 * at the next start. Damaged lines are skipped (`lines.ts`), and readers are told how many
 * records are missing. If another program deletes, replaces or shortens the newest segment, the
 * next record begins a new one.
 *
 * A record counts as written when the disk was tried, even if it has failed: those who follow
 * get it from memory. So a full disk does not keep an agent from starting. A crash of the
 * machine can delete records that were shown, about those of the last second; `runs.ts` says
 * how their readers continue.
 */

import { utf8Bytes } from "../../kit/bytes.ts";
import type { LogLevel } from "../../kit/log.ts";
import { replaceFile, writeAll } from "../../net/disk/atomic_file.ts";
import { changeOf } from "../../net/disk/file_change.ts";
import { pathIn } from "../../net/disk/paths.ts";
import { packFile, packLines } from "../../net/packed_lines.ts";
import { ignoreDiskFailure, systemErrorText } from "../../net/system_error.ts";
import {
  FORMAT_LINE,
  refuseNewer,
  setAside,
} from "../../net/disk/stored_format.ts";
import { checkUsable, checkWritable } from "../../net/disk/usable.ts";
import type { LoadedPart } from "../part.ts";
import {
  HEAD_LENGTH_MAX,
  highestNumberIn,
  nextHeadIn,
  type Position,
  RecordReader,
} from "./lines.ts";
import type { EventLogSettings } from "./part.ts";
import { MODE, Runs, type StoredRecord, textOfRuns } from "./runs.ts";

const SEGMENT_BYTES = 4_194_304;
/** A smaller log has smaller segments, so that only a part of it is deleted at a time. */
const SEGMENTS_MIN = 16;
/** Records that may wait for the disk. Beyond that, new ones are lost. */
const WAITING_MAX = 8_192;
/** A crash of the machine loses the records of this time, ms, and of a write to the disk. */
const SYNC_PAUSE_MS = 1_000;
const PACKED_LENGTH = 16_384;
/** How much is read at a time; also within how many bytes the search for a record ends. */
const BLOCK_BYTES = 32_768;

const NEWLINE = 0x0a;
const SEGMENT_NAME = /^(\d{12})\.jsonl$/;
/** One character for each byte. */
const LATIN_1 = new TextDecoder("latin1");
const TORN_RECORD = /^\d/;
/** A segment without records, perhaps with a torn line, or with NUL after a power failure. */
const EMPTY_SEGMENT = /^(?:format .*\n)*(?:[f\d][^\n]*|\0*)$/;

export const part: LoadedPart<EventLogSettings> = {
  failure: "Error opening the event log: ",
  readers: {
    // On a full disk, the agent starts, and tries again with each event.
    eventLog: ({ eventLog }) =>
      ignoreDiskFailure(() =>
        checkUsable(eventLog, async () => {
          await textOfRuns(eventLog);
          await checkWritable(eventLog);
        })
      ),
  },
};

export interface JournalDiskOptions {
  readonly folder: string;
  /** Size of all segments together, bytes. */
  readonly bytesMax: number;
  log(level: LogLevel, text: string): void;
}

export class JournalDisk {
  readonly #options: JournalDiskOptions;
  readonly #segmentBytes: number;
  /** The first record of each segment, oldest first. */
  readonly #segmentStarts: number[];
  /** The newest segment. Absent if the next record begins one. */
  #file: Deno.FsFile | undefined;
  #bytes = 0;
  #waiting: StoredRecord[] = [];
  #writing: Promise<void> | undefined;
  #syncTimer: ReturnType<typeof setTimeout> | undefined;
  #syncing: Promise<void> | undefined;
  /** Segments to which no record will be added, until they are packed. */
  readonly #finished: number[] = [];
  #compacting: Promise<void> | undefined;
  #isFull = false;
  /** Why the disk fails; it is logged once. */
  #errorText: string | undefined;
  /** Number of the newest record that readers may see. */
  written = 0;
  #onWritten: () => void = () => {};

  /**
   * Opens a journal, or begins one. Creates the folder if it is missing.
   *
   * @throws {NewerFileError} for the journal of a newer release
   * @throws {Error} the system's error, unless the disk is full
   */
  static async open(options: JournalDiskOptions): Promise<JournalDisk> {
    const { folder, log } = options;
    const runs = await Runs.open(folder, (text) => log("WARN", text));
    const segmentStarts: number[] = [];
    await ignoreDiskFailure(async () => {
      await Deno.mkdir(folder, { recursive: true, mode: 0o700 });
      for await (const { name } of Deno.readDir(folder)) {
        const [, first] = SEGMENT_NAME.exec(name) ?? [];
        if (first !== undefined) segmentStarts.push(Number(first));
      }
    });
    segmentStarts.sort((a, b) => a - b);
    const disk = new JournalDisk(options, segmentStarts, runs);
    disk.written = await disk.#repair();
    await runs.begin(disk.written + 1, () => disk.#readFrom(0, () => false));
    return disk;
  }

  private constructor(
    options: JournalDiskOptions,
    segmentStarts: number[],
    readonly runs: Runs,
  ) {
    this.#options = options;
    this.#segmentBytes = Math.min(
      SEGMENT_BYTES,
      options.bytesMax / SEGMENTS_MIN,
    );
    this.#segmentStarts = segmentStarts;
  }

  /** Number of the oldest record that is kept; 1 if there is none. */
  get oldest(): number {
    return this.#segmentStarts[0] ?? 1;
  }

  /** Calls the listener, of which there is one, when records were written. */
  onWritten(listener: () => void): void {
    this.#onWritten = listener;
  }

  async close(): Promise<void> {
    await this.#writing;
    await this.#compacting;
    clearTimeout(this.#syncTimer);
    await this.#syncing;
    await this.#sync();
    this.#closeSegment();
  }

  // --- Writing --------------------------------------------------------------

  /** Writes a record soon. Its number follows that of the last one. */
  write(record: StoredRecord): void {
    if (this.#waiting.length >= WAITING_MAX) {
      if (!this.#isFull) this.#logLoss("the disk is too slow");
      this.#isFull = true;
      return;
    }
    this.#isFull = false;
    this.#waiting.push(record);
    this.#writing ??= this.#writeAll();
  }

  async #writeAll(): Promise<void> {
    // Records that come in the meantime are written together.
    await undefined;
    while (this.#waiting.length > 0) {
      const records = this.#waiting;
      this.#waiting = [];
      try {
        await this.#append(records);
        this.#logDiskState(undefined);
      } catch (error) {
        // The next records go to a new segment, since a part of these may be in this one.
        this.#closeSegment();
        this.#logDiskState(error);
      }
      this.written = records.at(-1)?.number ?? this.written;
      this.#onWritten();
    }
    this.#writing = undefined;
    this.#syncTimer ??= setTimeout(() => {
      this.#syncTimer = undefined;
      this.#syncing = this.#sync();
    }, SYNC_PAUSE_MS);
  }

  async #append(records: readonly StoredRecord[]): Promise<void> {
    await this.#leaveChangedSegment();
    if (this.#file === undefined || this.#bytes >= this.#segmentBytes) {
      await this.#beginSegment(records[0]?.number ?? 0);
    }
    const lines: string[] = [];
    for (const record of records) {
      await record.prepare?.();
      const line = `${record.number} ${record.atMs} ${record.json}\n`;
      lines.push(line.length < PACKED_LENGTH ? line : await packLines(line));
    }
    const bytes = utf8Bytes(lines.join(""));
    await writeAll(this.#file as Deno.FsFile, bytes);
    this.#bytes += bytes.length;
  }

  /** Closes the newest segment if records that we add to it could not be read again. */
  async #leaveChangedSegment(): Promise<void> {
    const first = this.#segmentStarts.at(-1);
    if (this.#file === undefined || first === undefined) return;
    const isOurSize = (size: number): boolean => size >= this.#bytes;
    const change = await changeOf(this.#pathOf(first), this.#file, isOurSize);
    if (change === undefined) return;
    this.#options.log("WARN", `${change}. New events go to a new file`);
    this.#closeSegment();
  }

  async #beginSegment(first: number): Promise<void> {
    const finished = this.#file && this.#segmentStarts.at(-1);
    await this.#file?.syncData();
    this.#closeSegment();
    await Deno.mkdir(this.#options.folder, { recursive: true, mode: 0o700 });
    const options = { append: true, create: true, mode: MODE };
    const path = this.#pathOf(first);
    this.#file = await Deno.open(path, options);
    try {
      await writeAll(this.#file, utf8Bytes(FORMAT_LINE));
    } catch (error) {
      // An empty one for each record would count as a segment at the next start.
      await Deno.remove(path).catch(() => {});
      throw error;
    }
    this.#bytes = FORMAT_LINE.length;
    if (this.#segmentStarts.at(-1) !== first) this.#segmentStarts.push(first);
    if (finished !== undefined) this.#finished.push(finished);
    this.#compacting ??= this.#compact();
  }

  /** Packs what is finished. Only then it shows how much room there is. */
  async #compact(): Promise<void> {
    do {
      for (let first; (first = this.#finished.shift()) !== undefined;) {
        await this.#pack(first);
      }
      await this.#deleteOldest();
    } while (this.#finished.length > 0);
    this.#compacting = undefined;
  }

  /** Deletes the oldest segments if the newest could not grow otherwise. */
  async #deleteOldest(): Promise<void> {
    let bytes = this.#segmentBytes;
    let surplus = this.#segmentStarts.length - 1;
    for (; surplus > 0; surplus--) {
      const path = this.#pathOf(this.#segmentStarts[surplus - 1] as number);
      const stat = await Deno.stat(path).catch(() => undefined);
      bytes += stat?.size ?? 0;
      if (bytes > this.#options.bytesMax) break;
    }
    for (const first of this.#segmentStarts.splice(0, surplus)) {
      await Deno.remove(this.#pathOf(first)).catch(() => {});
    }
  }

  async #pack(first: number): Promise<void> {
    const path = this.#pathOf(first);
    try {
      const text = await packFile(linesIn(await Deno.open(path), () => false));
      await replaceFile(path, utf8Bytes(text), { mode: MODE });
    } catch {
      // It can be read as it is.
    }
  }

  #closeSegment(): void {
    this.#file?.close();
    this.#file = undefined;
  }

  /** Flushes what was written, so that it survives a crash of the machine. */
  async #sync(): Promise<void> {
    try {
      await this.#file?.syncData();
      if (await this.runs.restore()) {
        const { folder } = this.#options;
        this.#logLoss(`${folder} was deleted. A new log begins there`);
      }
    } catch (error) {
      this.#logDiskState(error);
    }
  }

  #logLoss(why: string): void {
    this.#options.log("ERR", `Events are lost: ${why}`);
  }

  /** Logs when the disk begins to fail, and when it works again. */
  #logDiskState(error: unknown): void {
    const errorText = error === undefined ? undefined : systemErrorText(error);
    if (errorText === this.#errorText) return;
    this.#errorText = errorText;
    const { log } = this.#options;
    if (errorText === undefined) log("INFO", "Events are kept on disk again");
    else log("ERR", `The newest events are only in memory: ${errorText}`);
  }

  /** Cuts off an incomplete line. @returns the number of the newest record */
  async #repair(): Promise<number> {
    const { log } = this.#options;
    const last = this.#segmentStarts.at(-1);
    if (last === undefined) return 0;
    const path = this.#pathOf(last);
    const bytes = await Deno.readFile(path);
    const end = bytes.lastIndexOf(NEWLINE) + 1;
    const text = new TextDecoder().decode(bytes);
    refuseNewer(path, text, "its folder");
    const whole = text.slice(0, text.lastIndexOf("\n") + 1);
    const newest = highestNumberIn(whole.split("\n"));
    if (newest === undefined && !EMPTY_SEGMENT.test(text)) {
      this.#segmentStarts.pop();
      log(
        "WARN",
        `${path} has no event that can be read. It was renamed to ` +
          `${await setAside(path)}, and a new file begins`,
      );
    } else {
      if (end < bytes.length) await Deno.truncate(path, end);
      if (TORN_RECORD.test(text.slice(whole.length))) {
        log(
          "WARN",
          `The last event in ${path} was not written completely, and is gone`,
        );
      }
      this.#file = await Deno.open(path, { append: true });
      this.#bytes = end;
    }
    // An empty segment is named by the record that would have been its first.
    return newest ?? last - 1;
  }

  // --- Reading --------------------------------------------------------------

  /**
   * The records from a number on that can be read, oldest first.
   *
   * @param options `end`: the number after the last one that is wanted, but for those packed
   * with it; `lengthMax`: the last one reaches this length, characters; `packedMax`: leaves
   * lines packed that hold so many records at most
   * @throws {Error} the system's error
   */
  async read(
    from: number,
    { end, max, lengthMax, packedMax }: {
      readonly end: number;
      readonly max: number;
      readonly lengthMax: number;
      readonly packedMax: number;
    },
  ): Promise<StoredRecord[]> {
    const start = this.#segmentStarts.findLastIndex((first) => first <= from);
    const found: StoredRecord[] = [];
    let count = 0;
    let left = lengthMax;
    const isBefore = ({ number }: Position) => number < from;
    const pages = this.#readFrom(
      Math.max(0, start),
      isBefore,
      Math.min(packedMax, max),
    );
    for await (const records of pages) {
      for (const record of records) {
        count += record.count ?? 1;
        if (record.number >= end || count > max) return found;
        found.push(record);
        left -= record.json.length;
        if (count === max || left <= 0) return found;
      }
    }
    return found;
  }

  /** The first record since a time, ms since 1970; `undefined` if there is none. */
  async firstSince(ms: number): Promise<StoredRecord | undefined> {
    const isBefore = ({ atMs }: Position) => atMs < ms;
    const start = await this.#lastSegmentBefore(isBefore);
    for await (const [first] of this.#readFrom(start, isBefore)) {
      if (first !== undefined) return first;
    }
    return undefined;
  }

  /** Index of the last segment whose first record is before the wanted ones, or 0. */
  async #lastSegmentBefore(
    isBefore: (record: Position) => boolean,
  ): Promise<number> {
    const segmentStarts = [...this.#segmentStarts];
    let low = 0;
    for (let high = segmentStarts.length; high - low > 1;) {
      const middle = Math.floor((low + high) / 2);
      using file = await this.#open(segmentStarts[middle] as number);
      const record = file && await nextRecord(file, 0, Infinity);
      if (record !== undefined && isBefore(record)) low = middle;
      else high = middle;
    }
    // The oldest may have been deleted in the meantime.
    return Math.max(
      0,
      this.#segmentStarts.indexOf(segmentStarts[low] as number),
    );
  }

  /**
   * Reads some hundred records at a time.
   *
   * @param start index of the first segment
   * @param isBefore whether a record comes before those that are wanted
   * @param packedMax leaves lines packed that hold so many records at most
   */
  async *#readFrom(
    start: number,
    isBefore: (record: Position) => boolean,
    packedMax = 0,
  ): AsyncGenerator<readonly StoredRecord[]> {
    const reader = new RecordReader(isBefore, packedMax);
    for (const first of this.#segmentStarts.slice(start)) {
      const file = await this.#open(first);
      if (file === undefined) continue;
      for await (const lines of linesIn(file, isBefore)) {
        yield await reader.read(lines);
      }
    }
  }

  /** Opens a segment; `undefined` if it was the oldest, and has just been deleted. */
  async #open(first: number): Promise<Deno.FsFile | undefined> {
    try {
      return await Deno.open(this.#pathOf(first));
    } catch (error) {
      if (error instanceof Deno.errors.NotFound) return undefined;
      throw error;
    }
  }

  #pathOf(first: number): string {
    const name = String(first).padStart(12, "0");
    return pathIn(this.#options.folder, `${name}.jsonl`);
  }
}

/** Reads a segment from about the first wanted record on, and closes it. */
async function* linesIn(
  opened: Deno.FsFile,
  isBefore: (record: Position) => boolean,
): AsyncGenerator<readonly string[]> {
  using file = opened;
  await file.seek(await seekOffsetOf(file, isBefore), Deno.SeekMode.Start);
  const block = new Uint8Array(BLOCK_BYTES);
  const decoder = new TextDecoder();
  let remainder = "";
  for (let count; (count = await file.read(block)) !== null;) {
    const text = decoder.decode(block.subarray(0, count), { stream: true });
    remainder += text;
    // A line can be much longer than what is read at a time.
    if (!text.includes("\n")) continue;
    const lines = remainder.split("\n");
    remainder = lines.pop() ?? "";
    yield lines;
  }
}

/**
 * The beginning of a line before the first wanted record, and close to it if lines are short.
 * Readers take a page at a time, and reading all before it would take longer with each page.
 */
async function seekOffsetOf(
  file: Deno.FsFile,
  isBefore: (record: Position) => boolean,
): Promise<number> {
  let low = 0;
  let high = (await file.stat()).size;
  while (high - low > BLOCK_BYTES) {
    const middle = Math.floor((low + high) / 2);
    const record = await nextRecord(file, middle, high);
    if (record !== undefined && isBefore(record)) low = record.start;
    else high = middle;
  }
  return low;
}

/** The first record whose line begins in a part of a file, however long the line is. */
async function nextRecord(
  file: Deno.FsFile,
  from: number,
  to: number,
): Promise<Position & { readonly start: number } | undefined> {
  const block = new Uint8Array(BLOCK_BYTES);
  while (from < to) {
    await file.seek(from, Deno.SeekMode.Start);
    const count = await file.read(block) ?? 0;
    const text = LATIN_1.decode(block.subarray(0, count));
    // A file begins with a line.
    const end = from === 0 ? "\n" : "";
    const head = nextHeadIn(end + text);
    if (head !== undefined) {
      return { ...head, start: from + head.start - end.length };
    }
    if (count < block.length) return undefined;
    // The beginning of a line may be cut off.
    from += count - HEAD_LENGTH_MAX;
  }
  return undefined;
}
