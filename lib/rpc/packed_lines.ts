/**
 * Compresses records of the event log (`lib/parts/journal/disk.ts`), for the disk and for our
 * RPC clients. Several lines become one packed line:
 *
 *     4711 1798000000000 {"id":"1a2b3c4d-4711","at":"...","type":"packed","text":"...","data":"..."}
 *
 * `data` holds the original lines, deflated to about a tenth, in Base64. The packed line has
 * the number, time and id of the first of them. Releases that cannot unpack it take it for a
 * record of an unknown type, and skip it.
 */

import { concatBytes, utf8Bytes, utf8Text } from "../kit/bytes.ts";
import type { RpcEventPage } from "./protocol.ts";
import { yieldToSockets } from "../system/cooperative_scheduler.ts";

const FORMAT = "deflate-raw";
/** Compressing this many bytes, or unpacking an eighth of them, takes about a millisecond. */
const CHUNK_BYTES = 65_536;
/** Largest unpacked size of a line. A line that exceeds it counts as damaged. */
const BYTES_MAX = 67_108_864;
/** A group of lines is packed when it reaches this many characters. */
const GROUP_LENGTH = CHUNK_BYTES;
/**
 * The maximum number of records in a packed line, so that all of them fit into one page of
 * `readEvents`.
 */
export const GROUP_RECORDS_MAX = 512;
const HEAD = /^\d+ \d+ \{"id":"[^"]*","at":"[^"]*","type":/;
const PACKED =
  /^(?:\d+ \d+ )?\{"id":"[^"]*","at":"[^"]*","type":"packed","text":"(\d+) records?","data":"([^"]*)"\}$/;

/**
 * Packs several lines into one. It works in chunks, and yields to the sockets between them.
 *
 * @param lines records, each ending in a line break
 */
export async function packLines(lines: string): Promise<string> {
  const [head] = HEAD.exec(lines) ?? [];
  if (head === undefined) return lines;
  const chunks = chunksOf(utf8Bytes(lines), CHUNK_BYTES);
  const bytes = await through(new CompressionStream(FORMAT), chunks);
  const count = lines.split("\n").length - 1;
  const text = count === 1 ? "1 record" : `${count} records`;
  return `${head}"packed","text":"${text}","data":"${bytes.toBase64()}"}\n`;
}

/**
 * Packs the lines of a file, in groups of consecutively numbered records. Lines that are not
 * records, or are packed already, stay as they are.
 *
 * @param parts batches of lines without line breaks
 */
export async function packFile(
  parts: AsyncIterable<readonly string[]>,
): Promise<string> {
  const packed: string[] = [];
  let group = "";
  let count = 0;
  /** The sequence number of the last record in the group. */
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
 * Returns the lines inside a packed line, without line breaks.
 *
 * @param line with or without its number and time
 * @returns `undefined` if it is not packed, an empty list if it is damaged
 */
export function unpackLine(line: string): Promise<string[]> | undefined {
  const [, , data] = PACKED.exec(line) ?? [];
  return data === undefined ? undefined : linesIn(data);
}

/** How many consecutive records a packed line holds; 0 if it is not packed. */
export function packedCountOf(line: string): number {
  return Number(PACKED.exec(line)?.[1] ?? 0);
}

/** Unpacks a page of records from an agent. Damaged records are dropped and added to `lost`. */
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
    const chunks = chunksOf(Uint8Array.fromBase64(data), CHUNK_BYTES / 8);
    const bytes = await through(new DecompressionStream(FORMAT), chunks);
    return utf8Text(bytes).trimEnd().split("\n");
  } catch {
    return [];
  }
}

/** Pipes the chunks through the stream, and returns its whole output. */
async function through(
  stream: CompressionStream | DecompressionStream,
  chunks: AsyncIterable<Uint8Array<ArrayBuffer>>,
): Promise<Uint8Array> {
  const parts: Uint8Array[] = [];
  let length = 0;
  for await (const part of ReadableStream.from(chunks).pipeThrough(stream)) {
    parts.push(part);
    length += part.length;
    if (length > BYTES_MAX) throw new RangeError("The lines are too long");
  }
  return concatBytes(parts);
}

async function* chunksOf(
  bytes: Uint8Array,
  size: number,
): AsyncGenerator<Uint8Array<ArrayBuffer>> {
  for (let start = 0; start < bytes.length; start += size) {
    if (start > 0) await yieldToSockets();
    yield bytes.slice(start, start + size);
  }
}
