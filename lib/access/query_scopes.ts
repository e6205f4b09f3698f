/**
 * The permissions that the sender of a query needs, and the query's line in the
 * audit log.
 *
 * This is separate from the payloads of the agents' own queries
 * (`lib/parts/query_definitions.ts`) to keep the start of commands fast: every command
 * loads the table of requests, which imports this file.
 */

import { utf8Text } from "../kit/bytes.ts";
import type { AgentQueryName } from "../serf/query/member_queries.ts";
import type { Scope } from "./permissions.ts";

const DRAIN: AgentQueryName = "serf-drain";
const DRAIN_REASON_QUERY: AgentQueryName = "serf-drain-note";
const ENCRYPT: AgentQueryName = "serf-encrypt";
const CONFIG_STATUS_QUERY: AgentQueryName = "serf-config";
const ROLLOUT: AgentQueryName = "serf-rollout";

/**
 * The scopes that a query needs. A rollout needs `rollout:NAME`, where NAME is
 * the query that it runs. If it deploys a pushed file to members, it also needs
 * permission to push that file.
 */
export function queryScopes(
  name: string,
  payload: Uint8Array,
): readonly Scope[] {
  if (name === ENCRYPT) return ["keys"];
  if (name === DRAIN_REASON_QUERY) return [`query:${DRAIN}`];
  if (name !== ROLLOUT) return [`query:${name}`];
  const { action, rollout } = rolloutCommandIn(payload);
  if (rollout === undefined) return ["rollout"];
  // `serf drain` asks the load balancers as a rollout does.
  if (action === "check" && rollout === DRAIN) return [`query:${DRAIN}`];
  // The "look" action only reads the status of a rollout.
  const isPush = rollout.startsWith("config:") && action !== "look";
  return [
    `rollout:${rollout}`,
    ...(isPush ? [`event:${rollout}` as const] : []),
  ];
}

/**
 * The description of a query for the audit log; `undefined` if it only reads,
 * or continues a rollout.
 */
export function queryAuditText(
  name: string,
  payload: Uint8Array,
): string | undefined {
  if (name === CONFIG_STATUS_QUERY) return undefined;
  if (name === DRAIN_REASON_QUERY && payload.length === 0) return undefined;
  const { action, rollout } = name === ROLLOUT ? rolloutCommandIn(payload) : {};
  if (action === undefined) return `query ${name}`;
  if (action === "abort") return `rollout -abort ${rollout}`;
  return action === "begin" ? `rollout ${rollout}` : undefined;
}

/**
 * Reads the action and the rollout's name from a payload. The receiving members
 * validate the remainder.
 */
function rolloutCommandIn(
  payload: Uint8Array,
): { readonly action?: string; readonly rollout?: string } {
  try {
    const { do: action, name, plan } = JSON.parse(utf8Text(payload));
    const rollout = action === "begin" ? plan.name : name;
    return {
      ...(typeof action === "string" && { action }),
      ...(typeof rollout === "string" && { rollout }),
    };
  } catch {
    return {};
  }
}
