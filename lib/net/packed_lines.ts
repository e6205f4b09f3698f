/**
 * Packs lines of the journal (`lib/parts/journal/disk.ts`), on disk and on the way to our clients.
 *
 *     4711 1798000000000 {"id":"1a2b3c4d-4711","at":"...","type":"packed","text":"...","data":"..."}
 *
 * `data` is what the lines were, compressed to about a tenth. The new line begins as the first
 * of them did. Releases that cannot unpack it take it for a record of an unknown type, and pass
 * over it.
 */

import { base64Bytes, concatBytes, utf8Bytes, utf8Text } from "../kit/bytes.ts";
import type { RpcEventPage } from "../control/protocol.ts";
import { yieldToSockets } from "./turns.ts";

const FORMAT = "deflate-raw";
/** The agent compresses so many bytes, or unpacks an eighth, in about a millisecond. */
const PIECE_BYTES = 65_536;
/** More is not unpacked. */
const BYTES_MAX = 67_108_864;
/** Length at which lines are packed that are not long themselves, characters. */
const GROUP_LENGTH = PIECE_BYTES;
/** Most records in a line, so that a page has room for all of them. */
export const GROUP_RECORDS_MAX = 512;
const HEAD = /^\d+ \d+ \{"id":"[^"]*","at":"[^"]*","type":/;
const PACKED =
  /^(?:\d+ \d+ )?\{"id":"[^"]*","at":"[^"]*","type":"packed","text":"(\d+) records?","data":"([^"]*)"\}$/;

/**
 * Makes one line of several, in pieces between which the agent does its other work.
 *
 * @param lines records, each line with its end
 */
export async function packLines(lines: string): Promise<string> {
  const [head] = HEAD.exec(lines) ?? [];
  if (head === undefined) return lines;
  const pieces = piecesOf(utf8Bytes(lines), PIECE_BYTES);
  const bytes = await through(new CompressionStream(FORMAT), pieces);
  const count = lines.split("\n").length - 1;
  const text = count === 1 ? "1 record" : `${count} records`;
  return `${head}"packed","text":"${text}","data":"${bytes.toBase64()}"}\n`;
}

/**
 * Packs the lines of a file, some hundred into one if no number is missing among them. What
 * is no record, or is packed already, stays as it is.
 *
 * @param parts lines without their ends
 */
export async function packFile(
  parts: AsyncIterable<readonly string[]>,
): Promise<string> {
  const packed: string[] = [];
  let group = "";
  let count = 0;
  /** Of the last record in the group. */
  let number = 0;
  const endGroup = async () => {
    if (group !== "") packed.push(await packLines(group));
    group = "";
    count = 0;
  };
  for await (const lines of parts) {
    for (const line of lines) {
      if (HEAD.test(line) && !PACKED.test(line)) {
        const isNext = parseInt(line) === number + 1;
        if (!isNext || count === GROUP_RECORDS_MAX) await endGroup();
        number = parseInt(line);
        group += `${line}\n`;
        count++;
        if (group.length >= GROUP_LENGTH) await endGroup();
      } else {
        await endGroup();
        packed.push(`${line}\n`);
      }
    }
  }
  await endGroup();
  return packed.join("");
}

/**
 * The lines that one holds, without their ends.
 *
 * @param line with or without its number and time
 * @returns `undefined` if it is not packed, none if it is damaged
 */
export function unpackLine(line: string): Promise<string[]> | undefined {
  const [, , data] = PACKED.exec(line) ?? [];
  return data === undefined ? undefined : linesIn(data);
}

/** How many records a line holds, whose numbers follow each other; 0 if it is not packed. */
export function packedCountOf(line: string): number {
  return Number(PACKED.exec(line)?.[1] ?? 0);
}

/** A page from an agent, with whole records. The disk may have damaged some, which are lost. */
export async function unpackPage(page: RpcEventPage): Promise<RpcEventPage> {
  const records: string[] = [];
  let { lost } = page;
  for (const json of page.records) {
    const lines = await unpackLine(json) ?? [json];
    const whole = lines.map((line) => line.slice(line.indexOf("{")))
      .filter(isWholeRecord);
    records.push(...whole);
    lost += Math.max(0, Math.max(1, packedCountOf(json)) - whole.length);
  }
  return { ...page, records, lost };
}

/** Whether the JSON of a record can be read, and has the fields that all records have. */
export function isWholeRecord(json: string): boolean {
  try {
    const { id, at, type } = JSON.parse(json);
    return [id, at, type].every((field) => typeof field === "string");
  } catch {
    return false;
  }
}

async function linesIn(data: string): Promise<string[]> {
  try {
    const pieces = piecesOf(base64Bytes(data), PIECE_BYTES / 8);
    const bytes = await through(new DecompressionStream(FORMAT), pieces);
    return utf8Text(bytes).trimEnd().split("\n");
  } catch {
    return [];
  }
}

async function through(
  stream: CompressionStream | DecompressionStream,
  pieces: AsyncIterable<Uint8Array<ArrayBuffer>>,
): Promise<Uint8Array> {
  const parts: Uint8Array[] = [];
  let length = 0;
  for await (const part of ReadableStream.from(pieces).pipeThrough(stream)) {
    parts.push(part);
    length += part.length;
    if (length > BYTES_MAX) throw new RangeError("The lines are too long");
  }
  return concatBytes(parts);
}

async function* piecesOf(
  bytes: Uint8Array,
  size: number,
): AsyncGenerator<Uint8Array<ArrayBuffer>> {
  for (let start = 0; start < bytes.length; start += size) {
    if (start > 0) await yieldToSockets();
    yield bytes.slice(start, start + size);
  }
}
