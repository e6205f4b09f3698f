/** Converts `-where`, `-tag` and `-node` of `serf query` to the filters that a query can carry. */

import type { RpcClient } from "../lib/api/rpc_client.ts";
import { hasEmptyChoice } from "../lib/kit/expression.ts";
import { checkExpressions } from "./expressions.ts";
import { FlagError, parsePairs } from "./flags.ts";
import type { Terminal } from "./terminal.ts";
import {
  type Conditions,
  namesIn,
  readWhere,
  selectionOf,
  selectWhere,
  STATUSES,
  tagKey,
  warnOfRepeatedTags,
} from "./where.ts";

interface TargetFlags {
  readonly where: readonly string[];
  readonly tag: readonly string[];
  readonly node: readonly string[];
  readonly results: boolean;
}

export interface Targets {
  /** Absent for all members, and empty for none. */
  readonly nodes?: readonly string[];
  /** Whether `nodes` were chosen from the agent's list, and not named by the user. */
  readonly areNodesMatched?: boolean;
  /** Absent for members in any status. */
  readonly statuses?: readonly string[];
  /** Expressions that must match somewhere in the values of tags. */
  readonly tags: ReadonlyMap<string, string>;
}

/**
 * Checks the flags.
 *
 * @returns a function that completes the filters, and may ask the agent for its members
 * @throws {FlagError} if a filter is malformed, or would reach more members than was meant
 */
export async function readTargets(
  { where, tag, node, results }: TargetFlags,
  terminal: Pick<Terminal, "err">,
): Promise<(client: RpcClient) => Promise<Targets>> {
  const conditions = new Map(
    await readWhere(where, terminal, { refusesEmpty: true }),
  );
  if (results && node.includes("")) {
    throw new FlagError("-node has no value", "No query was sent.");
  }
  if (!results) warnOfRepeatedTags(tag, terminal);
  const pairs = results
    ? [...new Set(tag)].flatMap((text) => [...parsePairs([text])])
    : [...parsePairs(tag)];
  const tags = new Map<string, string>();
  for (const [name, expression] of pairs) {
    if (results && hasEmptyChoice(expression)) {
      throw new FlagError(
        `-tag ${name}=${expression} has an empty value, and would match every member`,
        `For members without this tag: -where '${name}=^$'`,
      );
    }
    await checkExpressions({ name: expression }, { isWhole: false });
    const others = conditions.get(tagKey(name)) ?? [];
    const isRepeated = pairs.filter(([each]) => each === name).length > 1;
    if (isRepeated || others.length > 0) {
      conditions.set(tagKey(name), [
        ...others,
        `(?s:.*)(${expression})(?s:.*)`,
      ]);
    } else tags.set(name, expression);
  }
  return async (client) => {
    const onNodes = new Map([...conditions].filter(isOnNodes));
    const onTags = new Map([...conditions].filter((each) => !isOnNodes(each)));
    const whole = [...(await selectionOf(onTags, client)).tags]
      .map(([name, expression]) => [name, `^${expression}$`] as const);
    return {
      ...await nodesOf(onNodes, node, client),
      tags: new Map([...tags, ...whole]),
    };
  };
}

/** A query has no filter for these keys, only a list of names. */
function isOnNodes([key]: readonly [string, unknown]): boolean {
  return key === "name" || key === "status";
}

async function nodesOf(
  conditions: Conditions,
  given: readonly string[],
  client: RpcClient,
): Promise<Omit<Targets, "tags">> {
  const named = given.length > 0
    ? given
    : await namesIn(conditions.get("name")?.[0], client);
  const only = (key: string): Conditions =>
    new Map([[key, conditions.get(key) ?? []]]);
  const allowed = await selectWhere(
    STATUSES.map((status) => ({ name: "", status })),
    only("status"),
  );
  const byStatus = conditions.has("status")
    ? { statuses: allowed.map(({ status }) => status) }
    : {};
  if (named === undefined && !conditions.has("name")) return byStatus;
  const { unlistedMembers } = await import("../lib/operator/members.ts");
  const names = named ?? [
    ...(await client.members()).map(({ name }) => name),
    ...await unlistedMembers(client),
  ];
  const selected = await selectWhere(
    names.map((name) => ({ name, status: "" })),
    only("name"),
  );
  return {
    ...byStatus,
    nodes: selected.map(({ name }) => name),
    areNodesMatched: named === undefined,
  };
}
