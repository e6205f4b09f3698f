/** Lists an agent's members over RPC, in the form that `lib/views/traffic.ts` takes. */

import type { RpcClient } from "../api/rpc_client.ts";
import type { Selection } from "../kit/selection.ts";
import type { Member } from "../serf/member/member.ts";
import {
  ALONE_SECTION,
  MET_NOBODY,
  MISSING_SECTION,
  REMEMBERED_SECTION,
} from "../parts/away.ts";
import { type ViewMember, viewMember } from "../views/member.ts";

/**
 * The keys for the name and the status among the conditions of a rollout. `-where` cannot name such
 * tags, and commands of earlier releases find no member that has them.
 */
const NAME_KEY = "=name";
const STATUS_KEY = "=status";

/** Converts a selection to the conditions in the plan of a rollout. */
export function planConditions(
  { name, status, tags = new Map() }: Selection,
): Record<string, string> {
  return {
    ...Object.fromEntries(tags),
    ...(name !== undefined && { [NAME_KEY]: name }),
    ...(status !== undefined && { [STATUS_KEY]: status }),
  };
}

/** Converts the conditions in the plan of a rollout back to a selection. */
export function planSelection(where: Readonly<Record<string, string>>): {
  readonly name: string | undefined;
  readonly status: string | undefined;
  readonly tags: Readonly<Record<string, string>>;
} {
  const { [NAME_KEY]: name, [STATUS_KEY]: status, ...tags } = where;
  return { name, status, tags };
}

/** Returns the conditions of a plan with the keys that a user would write after `-where`. */
export function conditionTexts(
  where: Readonly<Record<string, string>>,
): (readonly [key: string, expression: string])[] {
  const keys = new Map([
    [NAME_KEY, "name"],
    [STATUS_KEY, "status"],
    ["name", "tag.name"],
    ["status", "tag.status"],
  ]);
  return Object.entries(where)
    .map(([key, expression]) => [keys.get(key) ?? key, expression]);
}

/**
 * Lists the members in any status. Their addresses and times are left empty.
 *
 * @param where the conditions of a plan; all members by default
 */
export async function listMembers(
  client: Pick<RpcClient, "members">,
  where: Readonly<Record<string, string>> = {},
): Promise<readonly ViewMember[]> {
  const { name = "", status = "", tags } = planSelection(where);
  return (await client.members({ name, status, tags })).map((member) =>
    viewMember({
      ...member,
      ip: "",
      tags: member.tags ?? new Map(),
      status: member.status as Member["status"],
    }, 0)
  );
}

/**
 * Refuses work for the whole cluster at an agent that has not found its cluster.
 *
 * @throws {Error} if the agent has seeds, but has not met another member
 */
export async function requireCluster(
  client: Pick<RpcClient, "stats">,
): Promise<void> {
  if (!(await client.stats()).has(ALONE_SECTION)) return;
  throw new Error(`${MET_NOBODY}. Nothing was changed`);
}

/** Returns the names of the members that only the agent's snapshot knows; see `missingSection`. */
export async function unlistedMembers(
  client: Pick<RpcClient, "stats">,
): Promise<readonly string[]> {
  return [...(await client.stats()).get(MISSING_SECTION)?.keys() ?? []];
}

/** Returns the names that the agent does not list, but that its snapshot or its views know. */
export async function rememberedMembers(
  client: Pick<RpcClient, "stats">,
): Promise<readonly string[]> {
  const stats = await client.stats();
  return [MISSING_SECTION, REMEMBERED_SECTION].flatMap((
    section,
  ) => [...stats.get(section)?.keys() ?? []]);
}
