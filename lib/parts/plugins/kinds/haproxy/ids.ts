/**
 * Gives each server a numeric `id` that depends only on the name of its member.
 *
 * With consistent hashing and `balance random`, HAProxy places a server on its hash ring by its id.
 * Left alone, it numbers servers in the order in which it learns of them, so keys would move at a
 * reload, and two load balancers would disagree. HAProxy 2.6 even puts all servers that are added
 * without an id on the same points.
 *
 * Source: HAProxy's lb_chash.c, and its fix 2ff861747.
 */

import { checksum } from "../../lists/servers.ts";

/** HAProxy multiplies an id by 4,096 in 32 bits, so ids this far apart get the same points. */
const RING_IDS = 2 ** 20;
/** Lower ids are left to HAProxy, which numbers hand-written servers from 1. */
export const FIRST_ID = 2 ** 16;

/**
 * Returns the id for each name. If two names have the same checksum, the name that sorts later gets
 * the next free id, so the result does not depend on the order of joining.
 *
 * The formula must never change, because that would move the keys of every user.
 *
 * @param taken the ids of hand-written servers
 */
export function serverIds(
  names: readonly string[],
  taken: readonly number[] = [],
): ReadonlyMap<string, number> {
  const used = new Set(taken.map((id) => id % RING_IDS));
  const count = RING_IDS - FIRST_ID;
  return new Map(
    names.toSorted().map((name) => {
      let offset = parseInt(checksum(name), 16) % count;
      while (used.has(FIRST_ID + offset)) offset = (offset + 1) % count;
      used.add(FIRST_ID + offset);
      return [name, FIRST_ID + offset];
    }),
  );
}

/**
 * The id of a replacement server, such as `web1:1`. HAProxy needs another id while the first server
 * exists. This id has the same points on the ring, so the member keeps its keys.
 *
 * @param suffix the number after the colon; 0 for the member's own name
 */
export function replacementId(id: number, suffix: number): number {
  return id + suffix * RING_IDS;
}
