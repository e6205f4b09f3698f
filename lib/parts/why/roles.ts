/**
 * Reports overall health: the summary of each role, and the state of this agent's plug-ins. It
 * queries no other member, so `top`, the dashboard and Prometheus may poll it.
 */

import { monotonicMs } from "../../system/clock.ts";
import type { RpcPlugin } from "../../rpc/protocol.ts";
import { quoteText } from "../../kit/quote.ts";
import type { Published } from "../../views/published.ts";
import {
  healthyText,
  isBroken,
  LEVELS,
  overdueIn,
  type RoleCache,
  roleSummaries,
  type RoleSummary,
  roleText,
  type SummaryLevel,
  worstLevel,
} from "../../views/summary.ts";
import {
  lastingDown,
  listWarning,
  type PluginFinding,
  pluginState,
  worstFinding,
} from "../plugins/findings.ts";
import { absenceWords } from "./balancers.ts";
import {
  type Check,
  check,
  type DoctorProblem,
  listed,
  nodeArgument,
} from "./check.ts";
import { RETAINS } from "../../kit/wording.ts";

/** The state of the roles and of the plug-ins, as one agent sees it. */
export interface RolesReport {
  /** The worst level of all roles, all plug-ins and the agent's view of the cluster. */
  readonly level: SummaryLevel;
  /** A description of the worst problem; empty if the level is `ok`. */
  readonly text: string;
  /** Why this agent may not see the whole cluster; absent if it does. */
  readonly doubt?: string;
  /** The worst first, 256 at most. */
  readonly roles: readonly RoleSummary[];
  /** In the configured order. */
  readonly plugins: readonly {
    readonly name: string;
    readonly level: SummaryLevel;
    readonly text: string;
    /** The role whose broken servers cause the plug-in's problem; absent if it has its own. */
    readonly caused_by_role?: string;
  }[];
}

/** Any member can announce any role, and each role is five series in Prometheus. */
const ROLES_MAX = 256;

export const CUT_OFF_TEXT =
  "This agent hears no other member, and may be cut off";

const DOUBTS: Readonly<Record<string, string>> = {
  cold: "This agent has not met the cluster yet",
  alone: CUT_OFF_TEXT,
};

export const ALONE_TEXT =
  "This agent is alone: it has met no other member since its start";

/** An agent that has met no member lists those of its previous run as failed, although they may run. */
export function hasFailedMember(roles: readonly RoleSummary[]): boolean {
  return roles.some(({ members }) =>
    members.some(({ state }) => state === "failed")
  );
}

/**
 * @param published a view of all members
 * @param damped the members whose critical checks all pass again, if they were asked
 * @param hasMetCluster whether the agent has met another member since its start
 */
export function rolesReport(
  published: Published,
  statuses: readonly RpcPlugin[],
  damped: readonly string[] = [],
  hasMetCluster = true,
): RolesReport {
  const down = statuses.flatMap(({ servers }) => lastingDown(servers?.down));
  const roles = rolesIn(published, down.map(({ member }) => member), damped)
    .map((role) => withBalancers(role, statuses))
    .sort((a, b) => LEVELS.indexOf(b.level) - LEVELS.indexOf(a.level));
  const plugins = statuses.map((status) => {
    const state = pluginState(status);
    const cause = roles.find((role) => causes(role, status, state));
    return {
      name: status.name,
      ...state,
      ...(cause && { caused_by_role: cause.role }),
    };
  });
  const doubt = DOUBTS[published.held?.by ?? ""] ??
    (!hasMetCluster && hasFailedMember(roles) ? ALONE_TEXT : undefined);
  const findings = [
    ...roles.map((role) => ({ level: role.level, text: roleText(role) })),
    ...plugins.map(({ name, level, text }) => (
      { level, text: `Plug-in ${name}: ${text}` }
    )),
  ];
  const level = worstLevel([
    ...findings.map((each) => each.level),
    doubt === undefined ? "ok" : "warn",
  ]);
  // An incomplete view of the cluster is reported first, because it may cause all other problems.
  const text = doubt ?? findings.find((each) => each.level === level)?.text;
  return {
    level,
    text: level === "ok" ? "" : text ?? "",
    ...(doubt !== undefined && { doubt }),
    roles,
    plugins,
  };
}

/**
 * Whether the state of a plug-in only repeats the problem of a role: its balancer lacks the role's
 * broken servers, or its list retains them. An error, or a more severe level, is a problem of its
 * own.
 */
function causes(
  role: RoleSummary,
  status: RpcPlugin,
  { level, text }: Pick<PluginFinding, "level" | "text">,
): boolean {
  const isGraver = LEVELS.indexOf(level) > LEVELS.indexOf(role.level);
  const isStuck = status.error !== null || status.held?.by === "cold";
  if (level === "ok" || isGraver || isStuck) return false;
  const broken = role.members.filter(isBroken).map(({ name }) => name);
  if (worstFinding(status) === undefined) {
    return text.startsWith(listWarning(RETAINS)) &&
      broken.some((name) => text.includes(quoteText(name)));
  }
  const { roles = [] } = status.traffic ?? status.pool ?? {};
  return (broken.length > 0 || role.healthy === 0) && roles.includes(role.role);
}

/**
 * Corrects a summary by the load balancers of this agent that serve the role. A role whose members
 * have all left is still a problem while a load balancer depends on it.
 */
function withBalancers(
  summary: RoleSummary,
  statuses: readonly RpcPlugin[],
): RoleSummary {
  const { role, level, healthy, details } = summary;
  const balancers = statuses.filter(({ traffic }) =>
    traffic?.roles.includes(role)
  );
  const isMissed = healthy === 0 &&
    balancers.some((each) =>
      each.traffic?.level === "fail" ||
      each.servers?.up === 0 && each.servers.down.length > 0
    );
  const behind = balancers.filter(({ error }) => error !== null)
    .map(({ name }) => name);
  const subject = behind.length === 1
    ? `plug-in ${behind[0]} is`
    : `plug-ins ${listed(behind)} are`;
  return {
    ...summary,
    // Who gets traffic from that load balancer is unknown.
    ...(behind.length > 0 && { text: healthyText(summary) }),
    level: worstLevel([
      level,
      isMissed ? "fail" : "ok",
      behind.length > 0 ? "note" : "ok",
    ]),
    details: behind.length === 0
      ? details
      : [...details, `but ${subject} not in step`],
  };
}

/** The last summaries of each state of the view. Thousands of members take milliseconds. */
const summarized = new WeakMap<
  Published,
  { readonly key: string; readonly roles: readonly RoleSummary[] }
>();
const byRole: RoleCache = new Map();

function rolesIn(
  published: Published,
  down: readonly string[],
  damped: readonly string[],
): readonly RoleSummary[] {
  const overdue = overdueIn(published, monotonicMs());
  const key = JSON.stringify([down, damped, overdue]);
  const last = summarized.get(published);
  if (last?.key === key) return last.roles;
  const roles = roleSummaries(
    published,
    new Set(down),
    new Set(damped),
    byRole,
    new Set(overdue),
  )
    .slice(0, ROLES_MAX);
  summarized.set(published, { key, roles });
  return roles;
}

/**
 * The `roles` check of `serf doctor`. It has a line for each role whose level is not `ok`.
 *
 * @param hasFailedPlugin whether a note may be about a plug-in, which nobody intends
 */
export function rolesCheck(
  roles: readonly RoleSummary[],
  hasFailedPlugin: boolean,
  absentBalancers: readonly string[],
): Check {
  const unhealthy = roles.filter(({ level }) => level !== "ok");
  const problem = (level: SummaryLevel, advice: string): DoctorProblem => [
    unhealthy[0]?.level === level,
    level === "note" ? "ok" : level,
    listed(unhealthy.map(roleText), "\n"),
    advice,
  ];
  const worst = nodeArgument(unhealthy[0]?.members[0]?.name);
  const why = `\`serf why ${worst}\` explains a member.`;
  const broken = unhealthy.flatMap(({ members }) => members.filter(isBroken));
  const isOnlyDamped = broken.length > 0 &&
    broken.every(({ state }) => state === "damped");
  const wait =
    "Nothing to repair now. A check that keeps failing counts as failed until it has passed for a while, 5 min at most. ";
  const repair = "Repair the servers, or a dependency that they share. ";
  const isFailing = unhealthy[0]?.level === "fail";
  const failAdvice = (isOnlyDamped ? wait : repair) + why;
  const absence = absenceWords(absentBalancers);
  // It is then unknown which servers get traffic.
  const lines = unhealthy.map((role) =>
    roleText({ ...role, text: healthyText(role) })
  );
  return check(
    "roles",
    listed(roles.map(roleText), "\n"),
    [
      absentBalancers.length > 0,
      isFailing ? "fail" : "warn",
      listed([absence.text, ...lines], "\n"),
      absence.advice + (isFailing ? ` ${failAdvice}` : ""),
    ],
    problem("fail", failAdvice),
    problem("warn", (isOnlyDamped ? wait : "") + why),
    problem(
      "note",
      hasFailedPlugin
        ? "Repair the plug-ins first."
        : `Nothing to do, if that is intended. ${why}`,
    ),
  );
}
