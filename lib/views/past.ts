/**
 * Tells a view engine what has happened before the first view was opened.
 *
 * Most agents have no views until somebody looks, often because of an incident. What they see
 * then must be what others see who have followed the cluster: a list that is held stays held,
 * a member that flaps stays out, and the last servers of a list keep their traffic.
 */

import type { MemberEvent } from "../serf/event.ts";
import type { Member } from "../serf/member/member.ts";
import type { MemberChange, ViewEngine } from "./engine.ts";
import {
  acceptsTraffic,
  asWorking,
  isDraining,
  type ViewMember,
  viewMember,
} from "./member.ts";

export interface PastEvent extends MemberEvent {
  /** On the clock of the caller, never before that of the event before. */
  readonly atMs: number;
}

/**
 * Call before the engine gets the present members for the first time. If no member has
 * stopped working, it does nothing.
 */
export function replayPast(
  engine: ViewEngine,
  present: readonly MemberChange[],
  events: readonly PastEvent[],
): void {
  const known = new Map(present);
  const lost = new Set(
    events.flatMap(({ members }) => members).filter((member) => {
      const now = known.get(member.name);
      return now !== undefined && (hasStopped(member) || hasStopped(now));
    }).map(({ name }) => name),
  );
  const [first] = events;
  if (first === undefined || lost.size === 0) return;
  const steps = events.map(({ type, atMs, members }) => ({
    type,
    atMs,
    members: members.filter(({ name }) => lost.has(name))
      .map((member) => viewMember(member, engine.census.wallMs(atMs))),
  }));
  const before = new Map<string, ViewMember>();
  for (const { type, members } of steps) {
    for (const member of members) {
      if (before.has(member.name)) continue;
      const isNew = type === "member-join";
      // As far as we know, it has worked until the first event about it.
      before.set(member.name, isNew ? member : asWorking(member));
    }
  }
  engine.handleMembers(
    present.map(([name, member]) => [name, before.get(name) ?? member]),
    first.atMs,
  );
  for (const { atMs, members } of steps) {
    engine.handleMembers(members.map((each) => [each.name, each]), atMs);
  }
}

function hasStopped(member: Member): boolean {
  return member.status !== "alive" ||
    !isDraining(member.tags) &&
      !acceptsTraffic(viewMember(member, 0));
}
