/**
 * The part of `SerfEngine` that the simulator uses.
 *
 * Tests can replace the engine: network tests use a minimal fake, and tests of the checkers use
 * engines with a deliberate bug.
 */

import type { SerfConfig } from "../serf/config.ts";
import type { SerfEngine, SwimView } from "../serf/engine.ts";
import type { Member } from "../serf/member/member.ts";
import type { EngineDependencies } from "../swim/protocol/core.ts";

/** An engine that the simulator can run. Times are virtual ms. */
export interface SimEngine extends
  Pick<
    SerfEngine,
    | "changeKeys"
    | "coordinate"
    | "drain"
    | "forceLeave"
    | "handleDialFailed"
    | "handleDialed"
    | "handlePacket"
    | "handleStreamClosed"
    | "handleStreamData"
    | "handleStreamOpened"
    | "handleTimeout"
    | "join"
    | "keyringSaved"
    | "leave"
    | "localMember"
    | "nextDeadlineMs"
    | "query"
    | "respond"
    | "setTags"
    | "start"
    | "state"
    | "stats"
    | "userEvent"
  > {
  members(): readonly Member[];
  /** This method and the next three are optional, so that custom engines need not have them. */
  takeChangedMembers?(): ReadonlySet<string>;
  metMember?: SerfEngine["metMember"];
  setSeeds?: SerfEngine["setSeeds"];
  watchReachability?: SerfEngine["watchReachability"];
  readonly swim:
    & Pick<SwimView, "member" | "members" | "queueDepth">
    & Partial<
      Pick<
        SwimView,
        "hearsNobody" | "isLine" | "stalledInquiries" | "unreachableNames"
      >
    >;
}

/** Makes the engine of a node, each time the node starts. */
export type EngineFactory = (
  config: SerfConfig,
  dependencies: EngineDependencies,
) => SimEngine;

/** The members of an engine, except members known only from its snapshot. */
export function metMembers(engine: SimEngine): readonly Member[] {
  const members = engine.members();
  if (engine.metMember === undefined) return members;
  return members.filter(({ name }) => engine.metMember?.(name));
}
