/** The flag `-where` of `serf rollout`, and the members that it names. */

import type { RpcClient } from "../lib/api/rpc_client.ts";
import { oneLine } from "../lib/kit/visible.ts";
import {
  listMembers,
  planConditions,
  planSelection,
} from "../lib/operator/members.ts";
import type { RolloutPlan } from "../lib/parts/rollout/messages.ts";
import type { Rollout } from "../lib/parts/rollout/operator/state.ts";
import { FlagError } from "./flags.ts";
import type { Terminal } from "./terminal.ts";
import { namesIn, readWhere, selectionOf, tagKey } from "./where.ts";

type Where = RolloutPlan["where"];

/**
 * Converts the values of `-where` for a plan. `name` and `status` mean tags if members have such
 * tags, as they did before 0.2.2.
 *
 * @throws {FlagError} for a malformed or empty condition
 */
export async function readPlanWhere(
  given: readonly string[],
  terminal: Pick<Terminal, "err">,
  client: RpcClient,
): Promise<Where> {
  let texts = given;
  for (const key of ["name", "status"]) {
    const hasKey = (text: string) => text.startsWith(`${key}=`);
    if (!texts.some(hasKey)) continue;
    if (!(await client.members()).some(({ tags }) => tags?.has(key))) continue;
    terminal.err(
      `Warning: -where ${key}= means the tag '${key}' here, because members ` +
        `have it. Write ${tagKey(key)}=, which means that in all commands.\n`,
    );
    texts = texts.map((text) => hasKey(text) ? tagKey(text) : text);
  }
  const conditions = await readWhere(texts, terminal, { refusesEmpty: true });
  return planConditions(await selectionOf(conditions, client));
}

/** @throws {FlagError} if a list of names has a member that does not exist */
export async function requireKnownNames(
  where: Where,
  client: RpcClient,
): Promise<void> {
  const names = await namesIn(planSelection(where).name, client);
  if (names === undefined) return;
  const known = new Set((await client.members()).map(({ name }) => name));
  const unknown = names.filter((name) => !known.has(name));
  if (unknown.length === 0) return;
  throw new FlagError(
    `There is no member ${oneLine(unknown.join(", "))}`,
    "Nothing was deployed.",
  );
}

/**
 * Finds the members that the plan lists by name, but that the rollout has not reached. A member
 * that the other conditions exclude, such as `status=alive`, is not meant.
 *
 * @returns their statuses; `unknown` for a member that the agent has forgotten
 */
export async function missedNames(
  { plan: { where }, members }: Rollout,
  client: RpcClient,
): Promise<ReadonlyMap<string, string>> {
  const selection = planSelection(where);
  const absent = (await namesIn(selection.name, client) ?? [])
    .filter((name) => !members.has(name));
  const missed = new Map<string, string>();
  if (absent.length === 0) return missed;
  const known = await listMembers(client);
  const matching = await listMembers(client, where);
  for (const node of absent.sort()) {
    const member = matching.find(({ name }) => name === node);
    const isForgotten = !known.some(({ name }) => name === node);
    if (member !== undefined) missed.set(node, member.status);
    else if (isForgotten && !selection.status) missed.set(node, "unknown");
  }
  return missed;
}
