/** The text that `serf top` prints in a pipe. Scripts read it, so it must not change. */

import { oneLine } from "../../lib/kit/visible.ts";
import type { RolesReport } from "../../lib/parts/why/roles.ts";
import { LEVELS, roleText } from "../../lib/views/summary.ts";
import { cellText } from "../cli/format.ts";
import { type Frame, stateOf } from "./poller.ts";

/** The maximum number of lines for roles and plug-ins. */
const HEALTH_ROWS_MAX = 8;
export const HEALTH_TEXTS = {
  ok: "All is well",
  note: "No faults, but see the notes",
  warn: "Needs attention",
  fail: "Something does not work",
} as const;
const STATUSES: readonly string[] = ["failed", "leaving", "alive", "left"];

/**
 * The overall health, and a line for each role and for each plug-in with a problem; the worst
 * first.
 */
function healthLines(health: RolesReport | undefined): string[] {
  if (health === undefined) return [];
  const { level, doubt, roles, plugins } = health;
  const rows = [
    ...roles.map((role) => ({ level: role.level, text: roleText(role) })),
    ...plugins.filter(({ level }) => level !== "ok").map((each) => (
      { level: each.level, text: `plug-in ${each.name}: ${each.text}` }
    )),
  ].sort((a, b) => LEVELS.indexOf(b.level) - LEVELS.indexOf(a.level));
  const hidden = rows.length - HEALTH_ROWS_MAX;
  return [
    "",
    HEALTH_TEXTS[level] + (doubt === undefined ? "" : `. ${doubt}`),
    ...rows.slice(0, HEALTH_ROWS_MAX).map(({ level, text }) =>
      `${(level === "ok" ? level : level.toUpperCase()).padEnd(4)}  ${
        oneLine(text)
      }`
    ),
    ...(hidden > 0 ? [`... and ${hidden} more`] : []),
  ];
}

export function linesOf(frame: Frame, rows: number): string[] {
  const { name, members } = frame;
  const counts = STATUSES.map((status) => {
    const { length } = members.filter((member) => member.status === status);
    return `${length} ${status}`;
  });
  const shown = members.slice(0, rows)
    .map((member) => ({ ...member, name: cellText(member.name) }));
  const width = Math.max(4, ...shown.map((member) => member.name.length));
  const stateWidth = Math.max(7, ...shown.map((each) => stateOf(each).length));
  const hidden = members.length - shown.length;
  return [
    `${oneLine(name)}: ${counts.join(", ")}`,
    activityText(frame),
    ...healthLines(frame.health),
    "",
    `${"NAME".padEnd(width)}  ${
      "STATUS".padEnd(stateWidth)
    }  ROUND TRIP  ADDRESS`,
    ...shown.map((member) => {
      const { rtt_ms: rttMs, address } = member;
      const rtt = rttMs === null ? "" : `${rttMs.toFixed(1)} ms`;
      return `${member.name.padEnd(width)}  ${
        stateOf(member).padEnd(stateWidth)
      }  ` +
        `${rtt.padStart(10)}  ${address}`;
    }),
    ...(hidden > 0 ? [`... and ${hidden} more`] : []),
  ];
}

/** The rates of events and queries, and the state of the agent. */
export function activityText(frame: Frame): string {
  const { queued, health_score: score } = frame;
  const network = score === 0 ? "good" : `impaired (${score})`;
  return `${rateText(frame.events_per_second)} events/s, ` +
    `${rateText(frame.queries_per_second)} queries/s, ` +
    `${queued} messages waiting, network ${network}`;
}

/**
 * Rounds a rate to about two digits, so that the line rarely needs redrawing.
 */
function rateText(perSecond: number): string {
  return perSecond >= 10 ? perSecond.toFixed(0) : perSecond.toFixed(1);
}
