/** Lists an agent's members over RPC, in the form that `lib/views/traffic.ts` takes. */

import type { RpcClient } from "../api/rpc_client.ts";
import type { Member } from "../serf/member/member.ts";
import { MISSING_SECTION } from "../parts/away.ts";
import { type ViewMember, viewMember } from "../views/member.ts";

/**
 * Lists the members in any status. Their addresses and times are left empty.
 *
 * @param tags regular expressions that their tags must match; all members by default
 */
export async function listMembers(
  client: Pick<RpcClient, "members">,
  tags?: Readonly<Record<string, string>>,
): Promise<readonly ViewMember[]> {
  return (await client.members(tags && { tags })).map((member) =>
    viewMember({
      ...member,
      ip: "",
      tags: member.tags ?? new Map(),
      status: member.status as Member["status"],
    }, 0)
  );
}

/** Returns the names of the members that only the agent's snapshot knows; see `missingSection`. */
export async function unlistedMembers(
  client: Pick<RpcClient, "stats">,
): Promise<readonly string[]> {
  return [...(await client.stats()).get(MISSING_SECTION)?.keys() ?? []];
}
