/**
 * Links between user events. When a member sends two events in quick succession, the second one
 * carries a link to the first, so that receivers can notice that they missed it. See
 * `user_events.ts`.
 */

import { hashOf, utf8Bytes } from "../../kit/bytes.ts";

/** The event that a link points to. */
export interface LinkedEvent {
  readonly ltime: bigint;
  /** The low 16 bits of its id. */
  readonly hash: number;
}

/** The number of distinct hashes in a link, 2^16. */
export const LINK_HASH = 0x1_0000;
const DISTANCE_MAX = 0xffffn;

/** A 32-bit hash of name and payload, by which members compare their events. */
export function eventId(name: string, payload: Uint8Array): number {
  return hashOf(payload, hashOf(utf8Bytes(name)));
}

/** A key for tables of events. Only the low 16 bits of the hash are used, as in a link. */
export function linkKey({ ltime, hash }: LinkedEvent): string {
  return `${ltime}:${hash % LINK_HASH}`;
}

/**
 * Encodes a link to an earlier event: the distance in Lamport time, times 2^16, plus 16 bits of the
 * event's id. Two events with the same time collide with a chance of one in 65,536; the only harm
 * is that the later event does not wait.
 *
 * @param ltime the time of the earlier event
 * @param id its `eventId`
 * @param fromTime the time of the event that carries the link
 * @returns `undefined` if the event is not earlier, or is too far back
 */
export function linkTo(
  ltime: bigint,
  id: number,
  fromTime: bigint,
): number | undefined {
  const distance = fromTime - ltime;
  if (distance < 1n || distance > DISTANCE_MAX) return undefined;
  return Number(distance) * LINK_HASH + id % LINK_HASH;
}

/** Decodes the link in an event with the time `ltime`; `undefined` if it is absent or invalid. */
export function linkedEvent(
  ltime: bigint,
  link: number | undefined,
): LinkedEvent | undefined {
  if (link === undefined) return undefined;
  const distance = BigInt(Math.floor(link / LINK_HASH));
  if (distance === 0n || distance > ltime) return undefined;
  return { ltime: ltime - distance, hash: link % LINK_HASH };
}
