/** Divides the names of members among queries, which may have 1,024 bytes each. */

import { utf8Bytes } from "./bytes.ts";

/** The space for names in a query, alongside its payload, bytes. */
export const NAMES_BYTES = 800;

/**
 * Splits names into groups that take at most `bytesMax` as JSON. Each group has at least one name.
 */
export function groupsOf(
  names: readonly string[],
  bytesMax = NAMES_BYTES,
): string[][] {
  const groups: string[][] = [];
  let room = 0;
  for (const name of names) {
    const length = utf8Bytes(JSON.stringify(name)).length + 1;
    if (length > room) {
      groups.push([]);
      room = bytesMax;
    }
    groups.at(-1)?.push(name);
    room -= length;
  }
  return groups;
}
