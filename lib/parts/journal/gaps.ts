/**
 * What a reader gets after it has missed events, from `/v1/events` and from `serf events`: a `gap`
 * record with a reason, and then a `snapshot` of the members as they are now. The remaining events
 * follow, so a program that applies the records in order ends with the current state.
 */

import type { Member } from "../../serf/member/member.ts";
import { eventMemberJson } from "../../views/member_json.ts";

/** A record without its `id`, which depends on how the reader resumes. */
export interface GapRecord {
  readonly type: "gap" | "snapshot";
  readonly fields: Readonly<Record<string, unknown>>;
}

/** An agent records nothing while it is down, even with an event log on disk. */
export const RESTART_GAP: GapRecord = {
  type: "gap",
  fields: { reason: "The agent was restarted" },
};

/** @param range the ids of the first and the last missing record, if they are known */
export function lossGap(
  lost: number,
  range?: { readonly from: string; readonly to: string },
): GapRecord {
  const reason = "The client was too slow or disconnected for too long";
  return { type: "gap", fields: { reason, lost, ...range } };
}

export function snapshotOf(members: readonly Member[]): GapRecord {
  return {
    type: "snapshot",
    fields: { members: members.map(eventMemberJson) },
  };
}
