/**
 * The part of `SerfEngine` that the simulator uses.
 *
 * Tests can replace the engine: tests of the network use one of a few lines, tests of the
 * checkers use engines with a planted mistake.
 */

import type { SerfConfig } from "../serf/config.ts";
import type { SerfEngine, SwimView } from "../serf/engine.ts";
import type { Member } from "../serf/member/member.ts";
import type { EngineSeeds } from "../swim/core.ts";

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
  /** Engines of programs may lack it. */
  takeChangedMembers?(): ReadonlySet<string>;
  /** The same. */
  setSeeds?: SerfEngine["setSeeds"];
  /** The same. */
  watchReachability?: SerfEngine["watchReachability"];
  readonly swim:
    & Pick<SwimView, "member" | "members" | "queueDepth">
    & Partial<
      Pick<SwimView, "isLine" | "stalledInquiries" | "unreachableNames">
    >;
}

/** Makes the engine of one life of one node. */
export type EngineFactory = (
  config: SerfConfig,
  seeds: EngineSeeds,
) => SimEngine;
