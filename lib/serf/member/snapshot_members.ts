/**
 * The members that a node knew before its restart, and has had no contact with since.
 *
 * A state exchange brings only live members, so a restarted node would forget the members that are
 * down. Once it has tried to rejoin, the member table therefore lists the rest of its snapshot as
 * failed or left. They can be selected, forced to leave and reaped like other members. They cause
 * no events, because this process has not reported their join, and the SWIM layer does not know
 * them.
 */

import { formatIp, parseIp, splitHostPort } from "../../kit/address.ts";
import type { Member } from "./member.ts";

/** A member known only from the snapshot. */
export interface RestoredMember {
  /** Its status is `failed` or `left`. */
  readonly member: Member;
  /** When it failed or left; the time of our start if it was alive when we stopped, ms. */
  readonly goneMs: number;
}

/** The snapshot operations that the member table uses. */
export interface SnapshotMembers {
  /**
   * Like `MemberTable.awaySince`. If a member is also in the member table, the table takes
   * precedence.
   */
  awaySince(): Iterable<[string, number]>;
  /** The members of the snapshot that the member table does not have, as they are listed. */
  membersExcept(
    known: { has(name: string): boolean },
  ): Iterable<RestoredMember>;
  /** Removes a member that is not expected back, because it was reaped or forced to leave. */
  remove(name: string): void;
  /** Notes that a peer lists a member as left, which is newer than what the snapshot says. */
  leftElsewhere(name: string): void;
}

/** Parses an address of a snapshot; `undefined` if the text is not `ip:port`. */
export function parseAddress(
  text: string,
): Pick<Member, "addr" | "ip" | "port"> | undefined {
  try {
    const { host, port } = splitHostPort(text);
    const addr = parseIp(host);
    if (port === 0 || addr === undefined) return undefined;
    return { addr, ip: formatIp(addr), port };
  } catch (error) {
    if (error instanceof SyntaxError) return undefined;
    throw error;
  }
}
