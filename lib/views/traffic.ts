/**
 * The traffic policy, which decides which servers get traffic. `docs/reference/traffic.md` states
 * it for operators. Plug-ins, DNS, the Consul API, `serf why` and rollouts pass in their members,
 * and only translate the result into their format.
 *
 * The policy is a pure function of the member states. It reads no clock and does not depend on
 * earlier results. `member_states.ts` and `eviction.ts` maintain the outage records, and `port_probes.ts` probes
 * the ports. Servers that were seen healthy are ranked in priority tiers:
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
 * 2. While a server is healthy, a server whose check has failed only counts, and gets no traffic.
 *    After a time without a healthy server, this point waits for `GRACE_MS`, so that the first to
 *    recover is not overrun. It does not apply to a check that awaits its first result.
 * 3. A server stays in tier B or C for `views.hold`. While no server is healthy, that timer is
 *    paused at the moment when the last server became unhealthy.
 * 4. If no server has a tier, traffic goes to the live servers whose ports respond, even if they
 *    were never healthy. If there are none, it goes to the last-known-good servers, whose outages
 *    began within `views.shrink_window` of the most recent outage.
 *
 * An unhealthy server that gets traffic is "retained". A member that has left has a tier only
 * while no server is healthy, and only if it is a last-known-good server. An isolated agent ignores
 * failures altogether (`engine.ts`).
 *
 * Source: Envoy's panic threshold, applied only to servers whose ports respond.
 */

import {
  acceptsTraffic,
  awaitsFirstResults,
  GRACE_MS,
  isAgentDown,
  isLeaving,
  isResponsive,
  observedOutageOf,
  type Outage,
  ownHealthOf,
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
  /** Set if it is active in spite of its obstacle. */
  readonly need?: RetentionCause;
  /** When its retention times out, on the monotonic clock; `undefined` if it has no time limit. */
  readonly untilMs?: number | undefined;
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
  /** Whether it is critical only because its checks have no results yet. */
  readonly isPending: boolean;
  readonly isAgentDown: boolean;
  readonly hasLeft: boolean;
  /** Absent unless it was seen healthy before the outage. */
  readonly outage: Outage | undefined;
  /** Whether it has an outage record of any kind, and the list's port counts as responsive. */
  readonly answers: boolean;
  readonly recovery: { atMs: number; before: Candidate } | undefined;
  tier?: typeof TIERS[number] | undefined;
}

const ADDRESS_ONLY: ServicePort = { service: "", port: undefined };
const TIERS = ["A", "B", "C"] as const;

/**
 * Decides which of a group of interchangeable members, in any status, get traffic.
 *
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
  // Drained members count here. Otherwise draining the last server would bring back members whose
  // outages began long ago.
  const lastMs = allowed.some(isHealthy)
    ? undefined
    : Math.max(...all.map(outageStartMs));
  // A backup stands by again as soon as one regular server has recovered. While it has served, the
  // time limit of the others has run on.
  const [regularGap, wholeGap] = lastMs === undefined
    ? [recentGapOf(regularFirst(all)), recentGapOf(all)]
    : [];
  const graceOf = (each: Candidate) => {
    const gap = !each.outage?.isExpired && regularGap || wholeGap;
    return gap && !each.isAgentDown && isDownSince(each, gap.endMs)
      ? gap
      : undefined;
  };
  for (const each of allowed) {
    each.tier = tierOf(each, graceOf(each)?.startMs ?? lastMs);
  }
  const { chosen, need } = choose(allowed, lastMs);
  const mayServe = (each: Candidate) =>
    !each.isCritical || each.isPending || lastMs !== undefined || graceOf(each);
  const active = new Set(chosen.filter(mayServe));
  return all.map((each): TrafficDecision => {
    const { member, obstacle, port, outage, isAgentDown, hasLeft } = each;
    const standsBy = each.isBackup && obstacle === undefined;
    const state = active.has(each) ? "active" : standsBy ? "standby" : "out";
    const decision = { member, state, obstacle, port } as const;
    if (state !== "active" || obstacle === undefined) return decision;
    const isTimed = need === "tooFewHealthy"
      ? isAgentDown || each.isPending
      : need === "lastServer" && hasLeft;
    const untilMs = isTimed
      ? outage && outage.atMs + outage.rules.viewHoldMs
      : graceOf(each)?.untilMs;
    return { ...decision, need, untilMs };
  });
}

/** A flapping server counts as healthy here, because it works now. */
function isHealthy(each: Candidate): boolean {
  return each.isAllowed && !each.isAgentDown && !each.isCritical;
}

/** Whether a server has been unhealthy since before this time. */
function isDownSince(each: Candidate, atMs: number): boolean {
  return !isHealthy(each) && outageStartMs(each) < atMs;
}

function outageStartMs({ outage }: Candidate): number {
  return outage?.atMs ?? -Infinity;
}

/** The latest time without a healthy server, if it has ended within `GRACE_MS`. */
function recentGapOf(all: readonly Candidate[]) {
  const before = (each: Candidate, ms: number) =>
    each.recovery && each.recovery.atMs >= ms ? each.recovery.before : each;
  const endMs = all.flatMap(({ recovery }) => recovery?.atMs ?? [])
    .sort((a, b) => b - a)
    .find((ms) => all.every((each) => isDownSince(before(each, ms), ms)));
  if (endMs === undefined) return undefined;
  const starts = all.map((each) => outageStartMs(before(each, endMs)));
  return { startMs: Math.max(...starts), endMs, untilMs: endMs + GRACE_MS };
}

/**
 * Assigns a server's priority tier, with the policy's time limit for tiers B and C.
 *
 * @param lastMs when that timer was paused; `undefined` if it runs
 */
function tierOf(
  { obstacle, isCritical, hasLeft, outage, answers }: Candidate,
  lastMs: number | undefined,
): Candidate["tier"] {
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

/** Chooses the servers by points 1 and 4 of the policy. */
function choose(
  allowed: readonly Candidate[],
  lastMs: number | undefined,
): { readonly chosen: readonly Candidate[]; readonly need: RetentionCause } {
  const need = lastMs === undefined ? "tooFewHealthy" : "noneHealthy";
  const tiers = TIERS.map((id) => allowed.filter(({ tier }) => tier === id));
  const [best] = tiers.flatMap(regularFirst);
  if (best !== undefined) {
    const isPeer = ({ isBackup }: Candidate) => isBackup === best.isBackup;
    return { chosen: bestTiers(tiers.map((all) => all.filter(isPeer))), need };
  }
  const live = allowed.filter((each) => !each.isAgentDown && each.answers);
  if (live.length > 0) return { chosen: regularFirst(live), need };
  const last = allowed.filter(({ outage, hasLeft }) =>
    outage !== undefined && !(hasLeft && outage.isExpired) &&
    outage.atMs >= (lastMs ?? Infinity) - outage.rules.viewShrinkWindowMs
  );
  return { chosen: regularFirst(last), need: "lastServer" };
}

/** Adds tiers, best first, until at most `views.shrink_percent` of the servers are excluded. */
function bestTiers(tiers: readonly Candidate[][]): readonly Candidate[] {
  const all = tiers.flat();
  // Every server below tier A has an outage record, and all records share the same settings.
  const rules = all.find(({ outage }) => outage)?.outage?.rules;
  const percent = 100 - (rules?.viewShrinkPercent ?? 100);
  const needed = Math.max(1, all.length * percent / 100);
  const unions = tiers.map((_, i) => tiers.slice(0, i + 1).flat());
  return unions.find(({ length }) => length >= needed) ?? all;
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
  const { lastFailure, recovery } = actualState;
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
    isPending: awaitsFirstResults(actualState),
    isAgentDown: isAgentDown(actualState),
    hasLeft: isLeaving(actualState),
    // A member without a port was never a server of this list.
    outage: lacksPort
      ? undefined
      : observedOutageOf(actualState) ?? lastFailure?.outage,
    answers: (actualState.outage ?? lastFailure?.outage) !== undefined &&
      isResponsive(actualState, port),
    recovery: recovery && {
      atMs: recovery.atMs,
      before: candidateOf(recovery.before, { service, port }, needsPort),
    },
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
