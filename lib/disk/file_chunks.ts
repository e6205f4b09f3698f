/** Reads files a piece at a time, so that a large file needs no large buffer. */

import { equalBytes } from "../kit/bytes.ts";

const COMPARED_BYTES = 65_536;

/** Yields the remainder of a file. The chunks share a buffer, so use each before reading on. */
export async function* chunksOf(
  file: Deno.FsFile,
  bytesMax: number,
): AsyncGenerator<Uint8Array> {
  const buffer = new Uint8Array(bytesMax);
  while (true) {
    const count = await file.read(buffer);
    if (count === null) return;
    yield buffer.subarray(0, count);
  }
}

/**
 * Reads a whole file, and returns `known` itself if the file has that content. A new copy at each
 * periodic check would stay in memory until the next full garbage collection.
 *
 * @throws {Error} a system error
 */
export async function readUnlessKnown(
  path: string,
  known: Uint8Array | undefined,
): Promise<Uint8Array> {
  const isKnown = known !== undefined && await hasContent(path, known);
  return isKnown ? known : await Deno.readFile(path);
}

async function hasContent(path: string, content: Uint8Array): Promise<boolean> {
  using file = await Deno.open(path);
  let offset = 0;
  for await (const chunk of chunksOf(file, COMPARED_BYTES)) {
    const expected = content.subarray(offset, offset + chunk.length);
    if (!equalBytes(chunk, expected)) return false;
    offset += chunk.length;
  }
  return offset === content.length;
}
