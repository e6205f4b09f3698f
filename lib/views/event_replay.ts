/**
 * Replays into a view engine the member events from before the first view was opened.
 *
 * Most agents have no views until a client requests one, often because of an incident. That view
 * must agree with the views that were open all along: a server that was healthy has its priority
 * tier, and a flapping member stays excluded.
 */

import type { MemberEvent } from "../serf/event.ts";
import type { Member } from "../serf/member/member.ts";
import type { MemberChange, ViewEngine } from "./engine.ts";
import {
  acceptsTraffic,
  asHealthy,
  isDraining,
  type ViewMember,
  viewMember,
} from "./member.ts";

export interface PastEvent extends MemberEvent {
  /**
   * When it happened, on the caller's clock. It is never earlier than the
   * previous event.
   */
  readonly atMs: number;
}

/**
 * Replays the events about members that have had an outage; if there are none, it does nothing.
 * Call it before the engine gets the current members for the first time.
 */
export function replayEvents(
  engine: ViewEngine,
  present: readonly MemberChange[],
  events: readonly PastEvent[],
): void {
  const known = new Map(present);
  const affected = new Set(
    events.flatMap(({ members }) => members).filter((member) => {
      const current = known.get(member.name);
      // A restored member went away before our start, however late its event came.
      return current !== undefined && !current.isRestored &&
        (isUnhealthy(member) || isUnhealthy(current));
    }).map(({ name }) => name),
  );
  const [first] = events;
  if (first === undefined || affected.size === 0) return;
  const steps = events.map(({ type, atMs, members }) => ({
    type,
    atMs,
    members: members.filter(({ name }) => affected.has(name))
      .map((member) => viewMember(member, engine.memberStates.wallMs(atMs))),
  }));
  const before = new Map<string, ViewMember>();
  for (const { type, members } of steps) {
    for (const member of members) {
      if (before.has(member.name)) continue;
      const isNew = type === "member-join";
      // We assume that the member was healthy before the first event about it.
      before.set(member.name, isNew ? member : asHealthy(member));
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

function isUnhealthy(member: Member): boolean {
  return member.status !== "alive" ||
    !isDraining(member.tags) &&
      !acceptsTraffic(viewMember(member, 0));
}
