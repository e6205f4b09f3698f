/**
 * Reads what `deno compile` has put into an executable.
 *
 * The data is a series of sections, each prefixed with its length in 8 bytes, little-endian:
 *
 *     "d3n0l4nd"  metadata as JSON  npm packages  (tables of remote modules)
 *                 list of files as JSON  contents of the files  "d3n0l4nd"
 *
 * Source: Deno, `cli/standalone/binary.rs` (serialize_binary_data_section) and
 * `cli/lib/standalone/virtual_fs.rs`.
 */

import { Buffer } from "node:buffer";

const MAGIC = "d3n0l4nd";
const LENGTH_BYTES = 8;
/** How the two pieces of JSON begin. */
const METADATA_START = '{"argv":';
const LIST_START = '[{"File":';

export interface Embedded {
  /** The name of the file where the program starts. */
  readonly entry: string;
  readonly files: ReadonlyMap<string, Uint8Array>;
  /** Its permissions and other settings, as flags of `deno run`. */
  readonly flags: readonly string[];
}

interface Metadata {
  readonly entrypoint_key: string;
  readonly code_cache_key: number | null;
  readonly permissions: Readonly<Record<string, unknown>>;
  readonly v8_flags: readonly string[];
  readonly unstable_config: { readonly features: readonly string[] };
}

interface ListEntry {
  /** The file's name, and its offset and length in the contents. */
  readonly File?: {
    readonly n: string;
    readonly o: readonly [offset: number, length: number];
  };
}

/**
 * Whether a file contains the start of this data. The file may be built for any
 * system.
 */
export function isCompiled(executable: Uint8Array): boolean {
  const { buffer, byteOffset, length } = executable;
  const bytes = Buffer.from(buffer, byteOffset, length);
  const end = bytes.lastIndexOf(METADATA_START) - LENGTH_BYTES;
  return end >= MAGIC.length &&
    bytes.toString("latin1", end - MAGIC.length, end) === MAGIC;
}

/**
 * Extracts the files and flags from a compiled executable.
 *
 * @throws {Error} if this is not an output of `deno compile`, or if its format
 *   has changed
 */
export function readEmbedded(executable: Uint8Array): Embedded {
  const { buffer, byteOffset, length } = executable;
  const bytes = Buffer.from(buffer, byteOffset, length);
  const pieceAt = (at: number): Buffer => {
    if (at < LENGTH_BYTES) throw new Error("The file has no embedded program");
    const size = Number(bytes.readBigUInt64LE(at - LENGTH_BYTES));
    return bytes.subarray(at, at + size);
  };
  const metadataAt = bytes.lastIndexOf(METADATA_START);
  const metadata: Metadata = JSON.parse(pieceAt(metadataAt).toString());
  const listAt = bytes.indexOf(LIST_START, metadataAt);
  const list = pieceAt(listAt);
  const contents = pieceAt(listAt + list.length + LENGTH_BYTES);
  const files = new Map<string, Uint8Array>();
  for (const { File: file } of JSON.parse(list.toString()) as ListEntry[]) {
    if (file === undefined) {
      throw new Error("The program has a directory or a link");
    }
    const [offset, size] = file.o;
    files.set(file.n, contents.subarray(offset, offset + size));
  }
  return { entry: metadata.entrypoint_key, files, flags: flagsOf(metadata) };
}

function flagsOf(metadata: Metadata): string[] {
  const permissions = Object.entries(metadata.permissions)
    .flatMap(([name, values]) => {
      if (!Array.isArray(values)) return [];
      const flag = `--${name.replace("_", "-")}`;
      return values.length === 0 ? flag : `${flag}=${values.join()}`;
    });
  // The first element is a placeholder for the program's name.
  const [, ...engine] = metadata.v8_flags;
  return [
    ...permissions,
    ...metadata.permissions["prompt"] === true ? [] : ["--no-prompt"],
    ...metadata.unstable_config.features.map((name) => `--unstable-${name}`),
    ...metadata.code_cache_key === null ? ["--no-code-cache"] : [],
    `--v8-flags=${engine.join()}`,
  ];
}
