/** Names the role, or the list of a plug-in, whose last server a drain would take. */

import { OperationError } from "../../../operations/error.ts";
import { roleOfMember, type ViewMember } from "../../../views/member.ts";
import { hasPort, isLastOfRole, type NeededServer } from "../last_server.ts";
import type { Balancers } from "./balancers.ts";

/** The next step of a drain or a rollout would leave no server. `-force` overrides it. */
export class LastServerError extends OperationError {}

/** How long a drain waits for another server before it is refused, ms. An agent may be restarting. */
export const OTHER_SERVER_MS = 10_000;

/** That wait, or a longer one while another server awaits rare checks. */
export function otherServerMs({ risingMs }: Balancers): number {
  return Math.max(OTHER_SERVER_MS, risingMs);
}

/**
 * Finds the group that needs a member. The member counts as not drained, so this can be asked before
 * or after its drain.
 *
 * @param balancers what the load balancers have reported; without them, only tags count
 * @param wasDown whether a load balancer had the member down from the start. Its role does not need
 *   it then, but another list may
 * @param reserves whether the member is drained next, unless it is needed
 * @returns the group's name, to follow the word "server"; `undefined` if no group needs the member
 */
export async function groupThatNeeds(
  node: string,
  members: readonly ViewMember[],
  balancers?: Balancers,
  wasDown = false,
  reserves = false,
): Promise<string | undefined> {
  const member = members.find(({ name }) => name === node);
  const down = balancers?.down ?? new Set();
  if (member && !wasDown && isLastOfRole(member, members, down)) {
    const isUsed = hasPort(member) ||
      (await balancers?.unused([member]))?.length === 0;
    if (isUsed) return roleText(roleOfMember(member));
  }
  const needed = await balancers?.neededServer([node], true, reserves);
  return needed && listText(needed);
}

/** Names a plug-in's list, to follow the word "server" in a message. */
export function listText(
  { plugin, agent }: NeededServer & { readonly agent: string },
): string {
  return ` of plug-in ${plugin} at ${agent}`;
}

/** Names a role, to follow the word "server" in a message. */
export function roleText(role: string): string {
  return role === "" ? "" : ` of role ${role}`;
}
