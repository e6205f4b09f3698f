/**
 * The traffic policy, which decides which servers get traffic. `docs/reference/traffic.md` states
 * it for operators. Plug-ins, DNS, the Consul API, `serf why` and rollouts pass in their members,
 * and only translate the result into their format.
 *
 * The policy is a pure function of the member states. It reads no clock and does not depend on
 * earlier results. `member_states.ts` and `eviction.ts` maintain the outage records, and `port_probes.ts` probes
 * the ports. Servers are ranked in priority tiers:
 *
 * | Tier | Server state                                                 |
 * | ---- | ------------------------------------------------------------ |
 * | A    | healthy                                                      |
 * | B    | its agent is down, but its port responds; or it is flapping  |
 * | C    | a check is critical, but its port responds                   |
 *
 * 1. A server list contains the best non-empty tier. While it contains fewer than half of all
 *    servers that have a tier, the next tier is added. Backups serve only if a backup is in a
 *    better tier than every regular server.
 * 2. A server stays in tier B or C for `views.hold`. While no server is healthy, that timer is
 *    paused at the moment when the last server became unhealthy.
 * 3. If no server has a tier, traffic goes to the live servers whose ports respond, even if they
 *    were never healthy. If there are none, it goes to the last-known-good servers, whose outages
 *    began within `views.shrink_window` of the most recent outage.
 *
 * An unhealthy server that gets traffic is "retained". A member that has left has a tier only
 * while no server is healthy, and only if it is a last-known-good server.
 *
 * An isolated agent ignores failures altogether (`engine.ts`).
 *
 * Source: Envoy's panic threshold, applied only to servers whose ports respond.
 */

import {
  acceptsTraffic,
  countsAsResponsive,
  isAgentDown,
  isLeaving,
  observedOutageOf,
  type Outage,
  ownHealthOf,
  portStateOf,
  roleOfMember,
  type ViewMember,
} from "./member.ts";

/** A reason against giving a member traffic. The first that applies is reported. */
export type Obstacle =
  /** It has failed, is leaving or has left. */
  | "gone"
  | "drain"
  | "unreachable"
  | "check"
  /** It has no port, while the subscriber needs ports and others have one. */
  | "port"
  | "weight"
  | "flapping";

export type PriorityTier = "A" | "B" | "C";

/** Why a server list retains a server in spite of an obstacle. */
export type RetentionCause = "tooFewHealthy" | "noneHealthy" | "lastServer";

/** The service of a member that a subscriber is interested in. */
export interface ServicePort {
  /**
   * The NAME of a `port.NAME` tag, whose checks then count too; "" for the member
   * as a whole.
   */
  readonly service: string;
  readonly port: number | undefined;
}

/** The decision about one member of a list, with its reasons. */
export interface TrafficDecision {
  readonly member: ViewMember;
  /**
   * `standby` is a backup that is not needed now. Programs that support backups
   * list it as such, and all others leave it out.
   */
  readonly state: "active" | "standby" | "out";
  /** `undefined` for a healthy server. */
  readonly obstacle: Obstacle | undefined;
  readonly tier: PriorityTier | undefined;
  /** Set if it is active in spite of its obstacle. */
  readonly need: RetentionCause | undefined;
  /**
   * The service port; `undefined` if the member has none, or the subscriber does
   * not use ports.
   */
  readonly port: number | undefined;
}

/** A member with the inputs of the traffic policy. */
interface Candidate {
  readonly member: ViewMember;
  readonly port: number | undefined;
  readonly obstacle: Obstacle | undefined;
  /** Whether its tags allow traffic, whatever its status and checks say. */
  readonly isAllowed: boolean;
  readonly isBackup: boolean;
  readonly isCritical: boolean;
  readonly isAgentDown: boolean;
  readonly hasLeft: boolean;
  /** Absent unless it was seen healthy before the outage. */
  readonly outage: Outage | undefined;
  /** Whether it has an outage record of any kind, and the list's port counts as responsive. */
  readonly answers: boolean;
  tier: PriorityTier | undefined;
  isActive: boolean;
}

const ADDRESS_ONLY: ServicePort = { service: "", port: undefined };
const TIERS: readonly PriorityTier[] = ["A", "B", "C"];

/**
 * Decides which of a group of interchangeable members get traffic.
 *
 * @param members the members, in any status
 * @param servicePortOf returns a member's service and port; omit it for a subscriber that
 *   passes on only addresses
 * @returns an entry for each member, in the same order
 */
export function trafficOf(
  members: readonly ViewMember[],
  servicePortOf: (member: ViewMember) => ServicePort = () => ADDRESS_ONLY,
): TrafficDecision[] {
  const servicePorts = members.map(servicePortOf);
  const needsPort = servicePorts.some(({ port }) => port !== undefined);
  const all = members.map((member, i) =>
    candidateOf(member, servicePorts[i] as ServicePort, needsPort)
  );
  const allowed = all.filter(({ isAllowed }) => isAllowed);
  const isAnyHealthy = allowed.some((each) =>
    !each.isAgentDown && !each.isCritical
  );
  // Drained members count here. Otherwise draining the last server would bring back members whose
  // outages began long ago.
  const lastMs = isAnyHealthy ? undefined : all.reduce(
    (ms, { outage }) => Math.max(ms, outage?.atMs ?? -Infinity),
    -Infinity,
  );
  for (const each of allowed) each.tier = tierOf(each, lastMs);
  const { chosen, need } = choose(allowed, lastMs);
  for (const each of chosen) each.isActive = true;
  return all.map((each): TrafficDecision => {
    const { member, obstacle, tier, port, isActive } = each;
    const standsBy = each.isBackup && tier === "A";
    const state = isActive ? "active" : standsBy ? "standby" : "out";
    const isRetained = isActive && obstacle !== undefined;
    return {
      member,
      state,
      obstacle,
      tier,
      need: isRetained ? need : undefined,
      port,
    };
  });
}

/**
 * Assigns a server's priority tier, with the policy's time limit for tiers B and C.
 *
 * @param lastMs when the most recent outage began; `undefined` while any server is healthy
 */
function tierOf(
  { obstacle, isCritical, hasLeft, outage, answers }: Candidate,
  lastMs: number | undefined,
): PriorityTier | undefined {
  if (obstacle === undefined) return "A";
  if (obstacle === "flapping") return "B";
  if (outage === undefined || !answers) return undefined;
  const { viewHoldMs, viewShrinkWindowMs } = outage.rules;
  const isInTime = lastMs === undefined
    ? !hasLeft && !outage.isExpired
    : outage.atMs >= lastMs - (hasLeft ? viewShrinkWindowMs : viewHoldMs);
  if (!isInTime) return undefined;
  return isCritical ? "C" : "B";
}

/** Chooses the servers that get traffic, by points 1 and 3 of the policy. */
function choose(
  allowed: readonly Candidate[],
  lastMs: number | undefined,
): { readonly chosen: readonly Candidate[]; readonly need: RetentionCause } {
  const best = TIERS.find((tier) => allowed.some((each) => each.tier === tier));
  if (best !== undefined) {
    const need = lastMs === undefined ? "tooFewHealthy" : "noneHealthy";
    const isBackup = !allowed.some((each) =>
      each.tier === best && !each.isBackup
    );
    const tiered = allowed.filter((each) =>
      each.tier !== undefined && each.isBackup === isBackup
    );
    return { chosen: bestTiers(tiered), need };
  }
  const live = allowed.filter(({ isAgentDown, answers }) =>
    !isAgentDown && answers
  );
  if (live.length > 0) {
    return { chosen: regularFirst(live), need: "noneHealthy" };
  }
  const last = allowed.filter(({ outage, hasLeft }) =>
    outage !== undefined && !(hasLeft && outage.isExpired) &&
    outage.atMs >= (lastMs ?? Infinity) - outage.rules.viewShrinkWindowMs
  );
  return { chosen: regularFirst(last), need: "lastServer" };
}

/** Adds tiers, best first, until at most `views.shrink_percent` of the servers are excluded. */
function bestTiers(tiered: readonly Candidate[]): readonly Candidate[] {
  // Every server below tier A has an outage record, and all records share the same settings.
  const rules = tiered.find(({ outage }) => outage !== undefined)?.outage
    ?.rules;
  const leftOutMax = tiered.length * (rules?.viewShrinkPercent ?? 100) / 100;
  let chosen: readonly Candidate[] = [];
  for (const tier of TIERS) {
    chosen = chosen.concat(tiered.filter((each) => each.tier === tier));
    if (chosen.length > 0 && tiered.length - chosen.length <= leftOutMax) break;
  }
  return chosen;
}

function regularFirst(servers: readonly Candidate[]): readonly Candidate[] {
  const regular = servers.filter(({ isBackup }) => !isBackup);
  return regular.length > 0 ? regular : servers;
}

function candidateOf(
  member: ViewMember,
  { service, port }: ServicePort,
  needsPort: boolean,
): Candidate {
  const actualState = member.actualState ?? member;
  const { isDraining, isBackup, weight } = actualState.service;
  const isCritical = ownHealthOf(actualState, service).state === "critical";
  const lacksPort = needsPort && port === undefined;
  const { lastFailure } = actualState;
  const isFlapping = lastFailure !== undefined &&
    !acceptsTraffic(lastFailure, service);
  return {
    member,
    port,
    obstacle: obstacleOf(actualState, isCritical, lacksPort) ??
      (isFlapping ? "flapping" : undefined),
    isAllowed: !isDraining && !lacksPort && weight > 0,
    isBackup,
    isCritical,
    isAgentDown: isAgentDown(actualState),
    hasLeft: isLeaving(actualState),
    // A member without a port was never a server of this list.
    outage: lacksPort
      ? undefined
      : observedOutageOf(actualState) ?? lastFailure?.outage,
    answers: (actualState.outage ?? lastFailure?.outage) !== undefined &&
      countsAsResponsive(portStateOf(actualState, port)),
    tier: undefined,
    isActive: false,
  };
}

function obstacleOf(
  { status, service, isUnreachable }: ViewMember,
  isCritical: boolean,
  lacksPort: boolean,
): Obstacle | undefined {
  if (status !== "alive") return "gone";
  if (service.isDraining) return "drain";
  if (isUnreachable) return "unreachable";
  if (isCritical) return "check";
  if (lacksPort) return "port";
  return service.weight === 0 ? "weight" : undefined;
}

/** Whether a member gets traffic although it is not healthy. */
export function isRetained({ need }: TrafficDecision): boolean {
  return need !== undefined;
}

/**
 * Turns a subscriber's `port` option into the function `servicePortOf` for `trafficOf`.
 *
 * @param port a number for all members, the NAME of a `port.NAME` tag, or ""
 *   for the `port` tag
 */
export function servicePortAt(
  port: string,
): (member: ViewMember) => ServicePort {
  if (port === "") {
    return ({ service }) => ({ service: "", port: service.port });
  }
  if (/^\d+$/.test(port)) return () => ({ service: "", port: Number(port) });
  return ({ service }) => ({ service: port, port: service.ports.get(port) });
}

/**
 * Applies `trafficOf` to each role separately, with the `port` tag. A member
 * without a role is evaluated within the whole list, ignoring ports.
 *
 * @returns an entry for each member, in the same order
 */
export function trafficByRole(
  members: readonly ViewMember[],
): TrafficDecision[] {
  const roles = members.map(roleOfMember);
  const lists = Map.groupBy(members, (_, i) => roles[i] as string);
  const whole = lists.delete("") ? trafficOf(members) : [];
  // Each role gets an iterator, which yields its entries in the order of its
  // members.
  const entries = new Map(
    [...lists].map((
      [role, list],
    ) => [role, trafficOf(list, servicePortAt("")).values()]),
  );
  return roles.map((role, i) =>
    (entries.get(role)?.next().value ?? whole[i]) as TrafficDecision
  );
}
