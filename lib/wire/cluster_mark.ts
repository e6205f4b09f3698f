/**
 * The cluster mark, which a node with a `cluster_name` appends to each packet.
 *
 *     compound message │ c1 │ CRC-32 of the name, 4 bytes
 *
 * memberlist ignores what follows the last part of a compound.
 * Unlike a label, the mark can therefore be used in a cluster in which not all members know it.
 * It prevents accidents, not attacks. `lib/swim/cluster_name/cluster_guard.ts` has the rules.
 */

import { concatBytes, utf8Bytes } from "../kit/bytes.ts";
import { transient } from "../kit/small_bytes.ts";
import { COMPOUND_PART_BYTES, encodeCompound } from "./compound.ts";
import { crc32 } from "./crc32.ts";
import { MessageType } from "./messages.ts";
import { uintAt } from "./msgpack_reader.ts";

const MARK_TYPE = 0xc1;
const MARK_BYTES = 5;
/** Space that the mark takes in a packet: a single message also becomes part of a compound. */
export const MARK_OVERHEAD_BYTES = MARK_BYTES + COMPOUND_PART_BYTES;

/** The mark of a cluster; `undefined` if the name is empty. */
export function clusterMarkOf(name: string): number | undefined {
  return name === "" ? undefined : crc32(utf8Bytes(name));
}

/**
 * Appends the mark. A single message is first wrapped in a compound.
 *
 * @param message a message or a compound, type byte included
 */
export function addClusterMark(message: Uint8Array, mark: number): Uint8Array {
  const compound = message[0] === MessageType.compound
    ? message
    : encodeCompound([message]);
  const bytes = [MARK_TYPE, mark >>> 24, mark >>> 16, mark >>> 8, mark];
  return concatBytes([compound, Uint8Array.from(bytes)], transient);
}

/**
 * Reads the mark behind a compound.
 *
 * @param end where the last part of the compound ends
 * @returns `undefined` if no mark follows
 */
export function readClusterMark(
  compound: Uint8Array,
  end: number,
): number | undefined {
  const hasMark = compound.length >= end + MARK_BYTES &&
    compound[end] === MARK_TYPE;
  return hasMark ? uintAt(compound, end + 1, 4) : undefined;
}
