/**
 * The purpose of a plug-in kind, which determines the members that it receives.
 *
 * | Purpose     | Receives                                                    | Example     |
 * | ----------- | ----------------------------------------------------------- | ----------- |
 * | `balancer`  | the server list by the traffic policy (`views/traffic.ts`)  | haproxy     |
 * | `list`      | the same, for a program that we know nothing about          | template    |
 * | `pool`      | stable membership (`pool.ts`)                               | twemproxy   |
 * | `monitor`   | the actual member states                                    | nagios      |
 * | `directory` | the same, plus retained members whose agent is down         | hosts       |
 * | `file`      | no members                                                  | config-sync |
 *
 * No plug-in runs before its agent has joined the cluster, and none is notified of failures that
 * the agent ignores while it is isolated.
 */

import type { RpcPlugin } from "../../../rpc/protocol.ts";
import type { Selector } from "../../../selection/selection.ts";
import { monotonicMs, wallMs } from "../../../system/clock.ts";
import type { ViewMember } from "../../../views/member.ts";
import {
  type Held,
  type Published,
  withRetained,
} from "../../../views/published.ts";
import { isHeld } from "../../../views/shown.ts";
import {
  isRetained,
  servicePortAt,
  type TrafficDecision,
  trafficOf,
} from "../../../views/traffic.ts";
import {
  FORCE_LEAVE_ADVICE,
  ISOLATED_REASON,
  namesText,
  retainedText,
  shrinkHoldOf,
} from "../../../views/traffic_text.ts";
import type { MemberStore } from "./member_store.ts";
import { poolCounts, poolOf, poolWarnings } from "./pool.ts";
import { listWarning } from "../findings.ts";

export type Purpose =
  | "balancer"
  | "list"
  | "pool"
  | "monitor"
  | "directory"
  | "file";

/** Whether drains, checks and failures decide which members the program sends requests to. */
export function followsTrafficPolicy(purpose: Purpose): boolean {
  return purpose === "balancer" || purpose === "list";
}

/** What a plug-in gets from one state of its view. */
export interface Listing {
  /** Sorted by name. */
  readonly members: readonly ViewMember[];
  /** How many members the status reports. */
  readonly count: number;
  /** Why the list is held; `undefined` if it reflects the current members. */
  readonly held: Held | undefined;
  /** For the status: where the program's members differ from what people expect. */
  readonly warnings: readonly string[];
  readonly pool?: RpcPlugin["pool"];
}

export interface PluginSubscriber {
  readonly purpose: Purpose;
  readonly selector: Selector;
  /** The `port` option; `undefined` if the kind has no such option. */
  readonly port: string | undefined;
  readonly memory: Pick<MemberStore, "update">;
}

const EMPTY_LISTING: Listing = {
  members: [],
  count: 0,
  held: undefined,
  warnings: [],
};

/** Returns the members for a plug-in. For pools and monitors, it updates `subscriber.memory`. */
export function listingOf(
  published: Published,
  subscriber: PluginSubscriber,
): Listing {
  const { purpose } = subscriber;
  const { held } = published;
  if (purpose === "file") return EMPTY_LISTING;
  if (held?.by === "cold") return { ...EMPTY_LISTING, held };
  switch (purpose) {
    case "balancer":
    case "list":
      return trafficListing(published, subscriber);
    case "pool":
      return poolListing(published, subscriber);
    case "monitor":
      return monitorListing(published, subscriber);
    case "directory":
      return directoryListing(published);
  }
}

function trafficListing(
  published: Published,
  { port }: PluginSubscriber,
): Listing {
  const members = withRetained(published);
  const traffic = trafficOf(
    members,
    port === undefined ? undefined : servicePortAt(port),
  );
  const retained = traffic.filter(isRetained);
  // The view evaluates its members by the `port` tag, so a list with another port has its own hold.
  const hasOwnHold = Boolean(port) &&
    (published.held?.by ?? "shrink") === "shrink";
  const held = hasOwnHold ? holdOf(traffic) : published.held;
  const text = hasOwnHold
    ? retainedText(retained, toWallMs)
    : published.retainedText;
  // The view's text also covers the per-role lists, which this plug-in may not use.
  const isRetaining = retained.length > 0 && text !== "" && text !== held?.text;
  return {
    members,
    count:
      published.members.filter(({ status, getsTraffic }) =>
        status !== "left" || getsTraffic
      ).length,
    held,
    warnings: [
      ...(isRetaining ? [`${listWarning(text)}. ${FORCE_LEAVE_ADVICE}`] : []),
      ...published.members.flatMap(({ name, flapping }) =>
        flapping === undefined ? [] : [`${namesText([name])} ${flapping}`]
      ),
    ],
  };
}

function holdOf(traffic: readonly TrafficDecision[]): Held | undefined {
  const hasHealthy = traffic.some(({ obstacle }) => obstacle === undefined);
  const held = traffic.filter((each) => isHeld(each, hasHealthy));
  return held.length === 0 ? undefined : shrinkHoldOf(held, toWallMs);
}

function toWallMs(ms: number): number {
  return Math.round(wallMs() - monotonicMs() + ms);
}

/** A pool keeps failed members anyway, so it needs no hold while the agent is cut off. */
function poolListing(
  published: Published,
  subscriber: PluginSubscriber,
): Listing {
  const { port = "", memory } = subscriber;
  const pool = poolOf(memory.update(published), port);
  const { members } = pool;
  const warnings = poolWarnings(pool);
  return {
    members,
    count: members.length,
    held: undefined,
    warnings,
    pool: poolCounts(pool, port),
  };
}

function monitorListing(
  published: Published,
  { selector, memory }: PluginSubscriber,
): Listing {
  const held = holdWhileIsolated(published);
  const current = held === undefined
    ? published.current
    : published.members.map(realMember)
      .filter(({ status }) => selector.hasStatus(status));
  const members = memory.update({ ...published, current });
  const count = members.filter(({ status }) => status !== "left").length;
  return { members, count, held, warnings: [] };
}

/**
 * Includes retained members, because removing their names while agents restart would cut clients
 * off from services that still run.
 */
function directoryListing(published: Published): Listing {
  const members = withRetained(published).map(realMember);
  const alive = members.filter(({ status }) => status === "alive");
  const retained = trafficOf(members).filter(isRetained)
    .filter(({ member }) => member.status !== "alive")
    .map(({ member }) => member.name);
  return {
    members,
    count: alive.length + retained.length,
    held: holdWhileIsolated(published),
    warnings: retained.length === 0 ? [] : [
      `Retains the names of ${namesText(retained)}: their agents are down, ` +
      `but too few other members are healthy. ${FORCE_LEAVE_ADVICE}`,
    ],
  };
}

function realMember(member: ViewMember): ViewMember {
  return member.actualState ?? member;
}

function holdWhileIsolated({ held }: Published): Held | undefined {
  return held?.by === "alone"
    ? { ...held, text: `ignores failures ${ISOLATED_REASON}` }
    : undefined;
}
