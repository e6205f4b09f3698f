/** Prepares a poll for the live screen: one state for each member, and one line for each problem. */

import { visibleLine } from "../../lib/kit/visible.ts";
import { byStateAndName, rankOf } from "../../lib/parts/http/ui/states.js";
import type { RolesReport } from "../../lib/parts/why/roles.ts";
import { isDraining } from "../../lib/views/member.ts";
import {
  LEVELS,
  roleText,
  type SummaryLevel,
} from "../../lib/views/summary.ts";
import { type Poll, stateOf } from "./poller.ts";
import { activityText, HEALTH_TEXTS } from "./report.ts";

export interface MemberRow {
  /** The unescaped name, as the agent reports it. Show it with `plainText`. */
  readonly name: string;
  /** A state name from the table in `states.js`. */
  readonly state: string;
  readonly address: string;
  /** Empty if it is unknown, or if the member does not answer. */
  readonly roundTrip: string;
  /** Each is `key=value`; the role comes first. */
  readonly tags: readonly string[];
}

export interface HealthFinding {
  readonly level: SummaryLevel;
  readonly text: string;
  /** Whether it is only a consequence of a role's problem. The overview leaves it out. */
  readonly isConsequence?: boolean;
}

export interface ClusterOverview {
  /** The agent's name, and the number of members in each state. */
  readonly counts: string;
  readonly activity: string;
  /** The overall health in one phrase; absent if the agent does not summarize roles. */
  readonly healthText: string | undefined;
  /** Sorted by descending severity. Healthy roles come last. */
  readonly findings: readonly HealthFinding[];
  /** Sorted by state and name. */
  readonly rows: readonly MemberRow[];
}

const SILENT_STATES: readonly string[] = ["failed", "unreachable", "left"];

export function clusterOf({ frame, tags }: Poll): ClusterOverview {
  const rows = frame.members.map((member): MemberRow => {
    const { name, address, rtt_ms: rttMs } = member;
    const own = tags.get(name) ?? new Map<string, string>();
    const reported = stateOf(member);
    const state = reported === "alive" ? stateByTags(own) : reported;
    const hasRoundTrip = rttMs !== null && !SILENT_STATES.includes(state);
    return {
      name,
      state,
      address,
      roundTrip: hasRoundTrip ? `${rttMs.toFixed(1)} ms` : "",
      tags: [...own.keys()].sort()
        .sort((a, b) => Number(b === "role") - Number(a === "role"))
        .map((key) => `${key}=${own.get(key)}`),
    };
  }).sort(byStateAndName);
  const counts = [...Map.groupBy(rows, ({ state }) => state)]
    .sort(([a], [b]) => rankOf(a) - rankOf(b))
    .map(([state, { length }]) => `${length} ${state}`);
  return {
    counts: `${frame.name}: ${counts.join(", ") || "no members"}`,
    activity: activityText(frame),
    healthText: frame.health && HEALTH_TEXTS[frame.health.level],
    findings: frame.health === undefined ? [] : findingsOf(frame.health),
    rows,
  };
}

/** Escapes everything that would move the cursor or control the terminal. */
export function plainText(text: string): string {
  return visibleLine(text).replaceAll("\t", "\\t");
}

/**
 * Derives the state of a member that no role summary lists. A summary lists at most 100 members per
 * role, and HashiCorp's agents provide no summaries.
 */
function stateByTags(tags: ReadonlyMap<string, string>): string {
  if (isDraining(tags)) return "drained";
  return /^(critical|warning):/.exec(tags.get("check") ?? "")?.[1] ?? "alive";
}

function findingsOf({ doubt, roles, plugins }: RolesReport): HealthFinding[] {
  const unhealthy = plugins.filter(({ level }) => level !== "ok");
  const alike = Map.groupBy(unhealthy, ({ level, text }) => `${level} ${text}`);
  const findings = [
    ...roles.map((role) => ({ level: role.level, text: roleText(role) })),
    ...[...alike.values()].map((group) => {
      const { level, text } = group[0] as typeof group[number];
      const names = group.map(({ name }) => name).join(", ");
      const noun = group.length === 1 ? "plug-in" : "plug-ins";
      const isConsequence = group.every((each) =>
        each.caused_by_role !== undefined
      );
      return { level, text: `${noun} ${names}: ${text}`, isConsequence };
    }),
  ].sort((a, b) => LEVELS.indexOf(b.level) - LEVELS.indexOf(a.level));
  // A warning that the agent may not see the whole cluster comes first, because it may explain all
  // other findings.
  return doubt === undefined
    ? findings
    : [{ level: "warn", text: doubt }, ...findings];
}
