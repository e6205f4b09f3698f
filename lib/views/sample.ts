/**
 * Shortens a large list of servers before `traffic.ts` judges it.
 *
 * The rule reads two things about healthy servers: whether there is one, and whether
 * they are enough to leave out all servers that have stopped. Once they are enough,
 * further healthy servers change nothing for the others.
 */

import { acceptsTraffic, type Stop, type ViewMember } from "./member.ts";

/**
 * Returns a part of a list for which `trafficOf` decides as it does
 * for the whole list, both without ports and with the tag `port`. The part has every member
 * that a list could keep without it being healthy.
 *
 * @param wanted members with which the part must begin
 */
export function sampleOf(
  members: readonly ViewMember[],
  wanted: readonly ViewMember[] = [],
): ViewMember[] {
  const stopped = members.filter(hasStopped);
  const needsPort = members.some(({ service }) => service.port !== undefined);
  const start: ViewMember[] = [];
  let missing = healthyNeededFor(stopped);
  for (const member of members) {
    if (missing <= 0) break;
    start.push(member);
    if (isRegularAndHealthy(member, needsPort)) missing--;
  }
  return [...new Set([...wanted, ...start, ...stopped])];
}

/** Whether a list could keep a member that is not healthy. */
export function hasStopped(member: ViewMember): boolean {
  const { stop, lastLoss } = member.real ?? member;
  return stop !== undefined || lastLoss !== undefined;
}

function isRegularAndHealthy(member: ViewMember, needsPort: boolean): boolean {
  const real = member.real ?? member;
  const { weight, isBackup, port } = real.service;
  return !hasStopped(real) && acceptsTraffic(real) && weight > 0 && !isBackup &&
    (port !== undefined || !needsPort);
}

/** With so many healthy servers, these are less than `views.shrink_percent` of the list. */
function healthyNeededFor(stopped: readonly ViewMember[]): number {
  const rules = stopped.map(stopOf).find((stop) => stop !== undefined)?.rules;
  const percent = rules?.viewShrinkPercent ?? 100;
  return 1 + stopped.length * (100 - percent) / percent;
}

function stopOf(member: ViewMember): Stop | undefined {
  const { stop, lastLoss } = member.real ?? member;
  return stop ?? lastLoss?.stop;
}
