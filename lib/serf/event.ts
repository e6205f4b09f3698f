/** The events that reach the application. */

import type { Member } from "./member/member.ts";

/** What can happen to members. */
export type MemberEventType =
  | "member-join"
  | "member-leave"
  | "member-failed"
  | "member-update"
  | "member-reap";

/** Something happened to members. Only a coalesced event has more than one. */
export interface MemberEvent {
  readonly type: MemberEventType;
  readonly members: readonly Member[];
}

/** A custom event, from us or another member. */
export interface UserEvent {
  readonly type: "user";
  /** Lamport time of the event clock; unsigned 64 bits. */
  readonly ltime: bigint;
  readonly name: string;
  readonly payload: Uint8Array;
  /** Whether receivers may keep only the newest event of this name. */
  readonly coalesce: boolean;
}

/**
 * A query from another member or from this node. Answer it with `respond`.
 *
 * It holds everything that a response needs, so the engine does not have to remember it.
 */
export interface QueryEvent {
  readonly type: "query";
  /** Lamport time of the query clock; unsigned 64 bits. */
  readonly ltime: bigint;
  /** Distinguishes queries of the same time; unsigned 32 bits. */
  readonly id: number;
  readonly name: string;
  readonly payload: Uint8Array;
  /** The name of the originator; empty from very old Serf versions. */
  readonly sourceNode: string;
  /** Where responses go: address bytes as received, and a port. */
  readonly sourceAddr: Uint8Array;
  readonly sourcePort: number;
  /** How many members relay a copy of each response, 0 to 255. */
  readonly relayFactor: number;
  /** When the query ends, ms on the clock of the engine. Later responses are refused. */
  readonly deadlineMs: number;
  /** Present if the originator also wants failures to be reported; see `SerfEngine.report`. */
  readonly wantsResult?: true;
  /**
   * Present if a script must get the payload without an added newline.
   *
   * @internal
   */
  readonly isVerbatim?: true;
  /**
   * Present if the payload is a file.
   *
   * @internal
   */
  readonly isFile?: true;
}

/** Everything that reaches the application. */
export type SerfEvent = MemberEvent | UserEvent | QueryEvent;

/** Whether an event is about members. */
export function isMemberEvent(event: SerfEvent): event is MemberEvent {
  return event.type !== "user" && event.type !== "query";
}
