/**
 * Summarizes a group of servers, such as a role or the list of a load balancer:
 *
 *     2 of 5 get traffic; web2 fails its check http, web3 is unreachable, web1 is drained
 *
 * `traffic.ts` decides who gets traffic. This file only counts and rates the result, for `doctor`,
 * `top`, `plugin status`, the dashboard and `/metrics`.
 *
 * | Level | The group                                                             |
 * | ----- | --------------------------------------------------------------------- |
 * | fail  | has a broken server and no healthy one, or retains a broken server    |
 * | warn  | has a broken server, or a failing side service                        |
 * | note  | has servers out of service on purpose, or a check that only warns     |
 * | ok    | has none of these                                                     |
 *
 * A role is rated by its main service, which the `port` tag names. For a member without that tag,
 * every service counts. Nothing sends traffic to a role without any port, so only its healthy
 * members are counted: `0 of 1 healthy`.
 *
 * A member that is drained or has left is not broken, because an operator intended that. The
 * exception is a drain that a failed deploy has left behind. In a role, a member whose check has no
 * result is broken after a minute.
 */

import { DRAIN_REASON_TAG, failedRolloutIn } from "../kit/drain_tags.ts";
import {
  isLeaving,
  ownHealthOf,
  portStateOf,
  roleOfMember,
  type ViewMember,
} from "./member.ts";
import {
  differenceOf,
  type Published,
  withForgotten,
  withRetained,
} from "./published.ts";
import { sampleOf } from "./sample.ts";
import {
  isRetained,
  servicePortAt,
  type TrafficDecision,
  trafficOf,
} from "./traffic.ts";

/** How bad a state is. Only `warn` and `fail` are reasons for an alarm. */
export type SummaryLevel = "ok" | "note" | "warn" | "fail";

/** The levels, from the best to the worst. */
export const LEVELS: readonly SummaryLevel[] = ["ok", "note", "warn", "fail"];

/** A server with a state worth reporting. */
export interface ServerRemark {
  readonly name: string;
  /**
   * `down` is a healthy member that a load balancer has taken out by its own check. `warning` has a
   * check that warns, or a critical check of a side service. `flapping` is excluded because it
   * failed often, and `recovered` is flapping but gets traffic because it is needed. `damped` has
   * checks that pass again, but still count as critical; only a query to the member shows that.
   */
  readonly state:
    | "failed"
    | "unreachable"
    | "critical"
    | "deploy-failed"
    | "damped"
    | "down"
    | "flapping"
    | "no-port"
    | "warning"
    | "recovered"
    | "drained"
    | "weight-0"
    | "left"
    | "standby";
  readonly gets_traffic: boolean;
}

/** The state of a group of servers, as the RPC and HTTP APIs return it. */
export interface ServersSummary {
  readonly level: SummaryLevel;
  /** How many servers it has. Members that left count only while they get traffic. */
  readonly servers: number;
  /** How many get traffic. */
  readonly serving: number;
  /** How many could get traffic and have no critical check, backups included. */
  readonly healthy: number;
  /** How many get traffic although they are not healthy. */
  readonly kept: number;
  /** The human-readable counts, such as `2 of 5 get traffic`. */
  readonly text: string;
  /** Notable server states, such as `web3 is unreachable`; the worst first. */
  readonly details: readonly string[];
  /** The first 100 of these servers, the worst first. */
  readonly members: readonly ServerRemark[];
}

/** The summary of the members with one value of the `role` tag. */
export interface RoleSummary extends ServersSummary {
  /** Empty for the members without a role. */
  readonly role: string;
}

/**
 * `side-critical` has a critical check of a side service, and `pending` has checks without a result.
 * After `PENDING_MS_MAX` it is `overdue`. The APIs report them as `warning` and `critical`.
 */
type State = ServerRemark["state"] | keyof typeof REPORTED_AS;

const REPORTED_AS = {
  "side-critical": "warning",
  "pending": "critical",
  "overdue": "critical",
} as const;

/** The states, the worst first, each with its level and its singular and plural wording. */
const STATES: Readonly<Record<State, readonly [SummaryLevel, string, string]>> =
  {
    "failed": ["warn", "has failed", "have failed"],
    "unreachable": ["warn", "is unreachable", "are unreachable"],
    "critical": ["warn", "fails its check", "fail their check"],
    "overdue": [
      "warn",
      "still has no result from its check",
      "still have no result from their check",
    ],
    "deploy-failed": [
      "warn",
      "is drained after a failed deploy",
      "are drained after a failed deploy",
    ],
    "damped": [
      "warn",
      "passes its checks again but still counts as failed",
      "pass their checks again but still count as failed",
    ],
    "down": ["warn", "is DOWN at the balancer", "are DOWN at the balancer"],
    "flapping": ["warn", "keeps failing", "keep failing"],
    "side-critical": [
      "warn",
      "has a side service that fails its check",
      "have a side service that fails its check",
    ],
    "pending": [
      "note",
      "has no result yet from its check",
      "have no result yet from their check",
    ],
    "no-port": [
      "note",
      "has no port in its tags",
      "have no port in their tags",
    ],
    "warning": ["note", "has a warning from", "have a warning from"],
    "recovered": [
      "note",
      "has failed often lately",
      "have failed often lately",
    ],
    "drained": ["note", "is drained", "are drained"],
    "weight-0": ["note", "has the weight 0", "have the weight 0"],
    "left": ["ok", "has left", "have left"],
    "standby": ["ok", "stands by", "stand by"],
  };
const SERVER_STATES = Object.keys(STATES) as readonly State[];

/** How long a check may lack its first result without a warning, ms. */
const PENDING_MS_MAX = 60_000;
const MEMBERS_MAX = 100;
const DETAILS_MAX = 8;
/** The maximum number of names in one detail. */
const NAMES_MAX = 3;

interface Server extends Omit<ServerRemark, "state"> {
  /** `undefined` if there is nothing to report. */
  readonly state: State | undefined;
  /** The checks that the state is about; empty for other states. */
  readonly checks: string;
  readonly isRetained: boolean;
}

/** The last summary of each role, with all values that it was made from. */
export type RoleCache = Map<string, {
  readonly inputs: readonly unknown[];
  readonly summary: RoleSummary | undefined;
}>;

/** Returns a listed member as the agent knows it now; `undefined` if it is forgotten. */
type CurrentOf = (member: ViewMember) => ViewMember | undefined;

/**
 * The names of the members that have waited too long for the first result of a check.
 *
 * @param nowMs on the monotonic clock
 */
export function overdueIn({ current }: Published, nowMs: number): string[] {
  return current.filter(({ pendingSinceMs = Infinity }) =>
    nowMs - pendingSinceMs >= PENDING_MS_MAX
  ).map(({ name }) => name);
}

/**
 * Summarizes each role of a view of all members, the worst first. A role whose members have all
 * left, or are forgotten, is included until `views.hold` has passed.
 *
 * @param down the members that a load balancer of this agent has taken out
 * @param damped the members whose critical checks all pass again
 * @param cache lets the next call skip the roles that have not changed
 * @param overdue see `overdueIn`
 */
export function roleSummaries(
  published: Published,
  down: ReadonlySet<string>,
  damped: ReadonlySet<string> = new Set(),
  cache: RoleCache = new Map(),
  overdue: ReadonlySet<string> = new Set(),
): RoleSummary[] {
  // A cold view has no list yet, but it knows some members.
  const members = published.held?.by === "cold"
    ? published.current
    : withForgotten(published);
  const roles = Map.groupBy(members, roleOfMember);
  const facts = {
    currentOf: currentIn(published, members),
    down,
    damped,
    overdue,
  };
  for (const role of cache.keys()) if (!roles.has(role)) cache.delete(role);
  const marks = JSON.stringify([[...down], [...damped], [...overdue]]);
  return [...roles].flatMap(([role, list]) => {
    if (role === "") {
      const traffic = trafficOf(sampleOf(members, list));
      return roleSummary(role, traffic.slice(0, list.length), facts) ?? [];
    }
    const inputs = [marks, ...list, ...list.map(facts.currentOf)];
    const known = cache.get(role);
    const isSame = known?.inputs.length === inputs.length &&
      inputs.every((each, i) => each === known.inputs[i]);
    const summary = isSame
      ? known.summary
      : roleSummary(role, trafficOf(list, servicePortAt("")), facts);
    cache.set(role, { inputs, summary });
    return summary ?? [];
  }).sort((a, b) =>
    LEVELS.indexOf(b.level) - LEVELS.indexOf(a.level) ||
    Number(a.role === "") - Number(b.role === "") || (a.role < b.role ? -1 : 1)
  );
}

/** @returns `undefined` for a role that is no longer shown */
function roleSummary(
  role: string,
  traffic: readonly TrafficDecision[],
  { currentOf, down, damped, overdue }: {
    readonly currentOf: CurrentOf;
    readonly down: ReadonlySet<string>;
    readonly damped: ReadonlySet<string>;
    readonly overdue: ReadonlySet<string>;
  },
): RoleSummary | undefined {
  const servers = serversOf(traffic, currentOf, down, overdue).map((
    each,
  ): Server =>
    each.state === "critical" && damped.has(each.name)
      ? { ...each, state: "damped", checks: "" }
      : each
  );
  const isRetired = traffic.every(({ member }) =>
    isLeaving(member) && !hasRecentOutage(member) ||
    currentOf(member) === undefined && isLongDead(member)
  );
  if (isRetired || servers.length === 0) return undefined;
  const summary = summarize(servers);
  const hasPort = traffic.some(({ member: { service } }) =>
    service.port !== undefined || service.ports.size > 0
  );
  // Members without a role are not interchangeable, so they cannot be down as a group.
  const isCapped = role === "" && summary.level === "fail";
  return {
    role,
    ...summary,
    ...(!hasPort && { text: healthyText(summary) }),
    ...(isCapped && { level: "warn" }),
  };
}

/**
 * Summarizes the list of a load balancer. Without a healthy server its requests fail, so that is a
 * failure even if an operator removed the servers on purpose.
 *
 * @param port the plug-in's `port` option
 */
export function listSummary(
  published: Published,
  port: string,
  down: ReadonlySet<string>,
): ServersSummary & { readonly roles: readonly string[] } {
  const members = withRetained(published);
  const traffic = trafficOf(members, servicePortAt(port)).map((
    each,
  ): TrafficDecision =>
    // The traffic policy ignores ports if no member has one, but a balancer cannot.
    each.port === undefined && each.state !== "out"
      ? { ...each, state: "out", obstacle: "port" }
      : each
  );
  const service = /^\d+$/.test(port) ? "" : port;
  const currentOf = currentIn(published, members);
  const servers = serversOf(traffic, currentOf, down, new Set(), service);
  const roles = traffic.filter(({ port }) => port !== undefined)
    .map(({ member }) => roleOfMember(member));
  const summary = { ...summarize(servers), roles: [...new Set(roles)] };
  return summary.healthy > 0 ? summary : { ...summary, level: "fail" };
}

/** A summary in one line. */
export function summaryText(
  { text, details }: Pick<ServersSummary, "text" | "details">,
): string {
  return details.length === 0 ? text : `${text}; ${details.join(", ")}`;
}

/** A role with its summary in one line. */
export function roleText(summary: RoleSummary): string {
  return `${summary.role || "(no role)"}: ${summaryText(summary)}`;
}

export function isBroken({ state }: ServerRemark): boolean {
  return STATES[state][0] === "warn";
}

export function worstLevel(levels: readonly SummaryLevel[]): SummaryLevel {
  return LEVELS.findLast((level) => levels.includes(level)) ?? "ok";
}

function currentIn(
  { current }: Published,
  listed: readonly ViewMember[],
): CurrentOf {
  const { removed, added } = differenceOf(listed, current);
  const differing = new Set(removed);
  const byName = new Map(added.map((member) => [member.name, member]));
  return (member) => differing.has(member) ? byName.get(member.name) : member;
}

function hasRecentOutage({ outage }: ViewMember): boolean {
  return outage !== undefined && !outage.isExpired;
}

/** Whether the member has been down for `views.hold`, and no probe shows that its service runs. */
function isLongDead(member: ViewMember): boolean {
  return member.outage?.isExpired === true && portStateOf(member) !== "answers";
}

/**
 * Leaves out members that are forgotten or left long ago, unless they get traffic.
 *
 * @param service the only service whose checks count; the main service if it is absent
 */
function serversOf(
  traffic: readonly TrafficDecision[],
  currentOf: CurrentOf,
  down: ReadonlySet<string>,
  overdue: ReadonlySet<string>,
  service?: string,
): Server[] {
  // A load balancer turns to its backups when it has marked all other servers down.
  const usesBackups = down.size > 0 &&
    traffic.every(({ state, member }) =>
      state !== "active" || down.has(member.name)
    );
  return traffic.flatMap((decided): Server[] => {
    const each: TrafficDecision = usesBackups && decided.state === "standby"
      ? { ...decided, state: "active" }
      : decided;
    const { name } = each.member;
    const current = currentOf(each.member);
    // An isolated agent lists failed members as alive.
    const member = current ?? each.member.actualState ?? each.member;
    const isActive = each.state === "active";
    const isPast = current === undefined ||
      isLeaving(member) && !hasRecentOutage(member);
    if (isPast && !isActive) return [];
    const health = healthIn(member, service, overdue.has(name));
    const state = stateOf(member, each, health.state, down.has(name));
    const getsTraffic = isActive && !down.has(name);
    return [{
      name,
      state,
      gets_traffic: getsTraffic,
      checks: state === health.state ? health.checks.join(", ") : "",
      isRetained: getsTraffic && !isHealthy(state) &&
        (isRetained(each) || state === "failed"),
    }];
  });
}

function healthIn(
  member: ViewMember,
  service: string | undefined,
  isOverdue: boolean,
) {
  const whole = ownHealthOf(member, service);
  if (whole.isPending) {
    return { ...whole, state: isOverdue ? "overdue" : "pending" };
  }
  if (service !== undefined) return whole;
  const all = [whole, ...member.service.checks.values()]
    .filter(({ isPending }) => !isPending || isOverdue);
  const worst = all.find(({ state }) => state === "critical") ??
    all.find(({ state }) => state === "warning") ?? whole;
  const isSide = worst.state === "critical" && worst !== whole &&
    member.service.port !== undefined;
  return isSide ? { ...worst, state: "side-critical" } : worst;
}

function stateOf(
  member: ViewMember,
  { obstacle, state }: TrafficDecision,
  health: string,
  isDown: boolean,
): State | undefined {
  if (isLeaving(member)) return "left";
  const { isDraining } = member.service;
  const failedRollout = failedRolloutIn(member.tags.get(DRAIN_REASON_TAG));
  if (isDraining && failedRollout === undefined) return "drained";
  if (member.status !== "alive") return "failed";
  if (member.isUnreachable) return "unreachable";
  if (isDraining) return "deploy-failed";
  if (member.service.weight === 0) return "weight-0";
  if (health === "critical" || health === "pending" || health === "overdue") {
    return health;
  }
  if (obstacle === "flapping" && state !== "active") return "flapping";
  if (obstacle === "port") return "no-port";
  if (isDown) return "down";
  if (health === "side-critical" || health === "warning") return health;
  if (obstacle === "flapping") return "recovered";
  return state === "standby" ? "standby" : undefined;
}

function isHealthy(state: State | undefined): boolean {
  return state === undefined ||
    ["side-critical", "warning", "recovered", "standby"].includes(state);
}

function summarize(all: readonly Server[]): ServersSummary {
  const count = (test: (server: Server) => boolean) => all.filter(test).length;
  const counts = {
    servers: count((each) => each.state !== "left" || each.gets_traffic),
    serving: count((each) => each.gets_traffic),
    healthy: count(({ state }) => isHealthy(state)),
    kept: count((each) => each.isRetained),
  };
  const special = SERVER_STATES.flatMap((state) =>
    all.filter((each) => each.state === state).map((each) => (
      { ...each, state }
    ))
  );
  const worst = worstLevel(special.map(({ state }) => STATES[state][0]));
  const mustRetain = all.some((each) =>
    each.isRetained && each.state !== "left"
  );
  const level = worst === "warn" && (counts.healthy === 0 || mustRetain)
    ? "fail"
    : worstLevel([worst, counts.healthy === 0 ? "note" : "ok"]);
  const groups = Map.groupBy(special, (each) => `${each.state} ${each.checks}`);
  return {
    level,
    ...counts,
    text: countsText(counts),
    details: [...groups.values()].slice(0, DETAILS_MAX).map(detailOf),
    members: special.slice(0, MEMBERS_MAX).map((
      { name, state, gets_traffic },
    ) => ({
      name,
      state:
        state === "side-critical" || state === "pending" || state === "overdue"
          ? REPORTED_AS[state]
          : state,
      gets_traffic,
    })),
  };
}

function countsText(
  { servers, serving, healthy }: Record<
    "servers" | "serving" | "healthy",
    number
  >,
): string {
  if (servers === 0) return "no servers";
  const traffic = serving === 1 ? "gets traffic" : "get traffic";
  return serving > healthy
    ? `${
      healthy || "none"
    } of ${servers} healthy, but ${serving} still ${traffic}`
    : `${serving} of ${servers} ${traffic}`;
}

export function healthyText(
  { servers, healthy }: Pick<ServersSummary, "servers" | "healthy">,
): string {
  return servers === 0 ? "no servers" : `${healthy} of ${servers} healthy`;
}

/** @param group servers in the same state */
function detailOf(
  group: readonly (Server & { readonly state: State })[],
): string {
  const { state, checks } = group[0] as typeof group[number];
  const names = group.slice(0, NAMES_MAX).map(({ name }) => name);
  const more = group.length - names.length;
  const last = more > 0 ? `${more} more` : names.pop();
  const subject = names.length > 0 ? `${names.join(", ")} and ${last}` : last;
  const verb = STATES[state][group.length === 1 ? 1 : 2];
  return `${subject} ${verb}${checks && ` ${checks}`}`;
}
