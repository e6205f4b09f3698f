/**
 * What the sender of a query must be allowed to do, and its line in the record of changes.
 *
 * Apart from what the questions of agents say (`lib/parts/questions.ts`), because every
 * command loads the table of requests, which needs this.
 */

import { utf8Text } from "../kit/bytes.ts";
import type { AgentQueryName } from "../serf/query/member_queries.ts";
import type { Scope } from "./rights.ts";

const DRAIN: AgentQueryName = "serf-drain";
const DRAIN_NOTE: AgentQueryName = "serf-drain-note";
const ENCRYPT: AgentQueryName = "serf-encrypt";
const PUSHED: AgentQueryName = "serf-config";
const ROLLOUT: AgentQueryName = "serf-rollout";

/**
 * For a rollout, this is the right for the name of the handlers that it runs. If it brings a
 * config to members, also the right to push that config.
 */
export function queryScopes(
  name: string,
  payload: Uint8Array,
): readonly Scope[] {
  if (name === ENCRYPT) return ["keys"];
  if (name === DRAIN_NOTE) return [`query:${DRAIN}`];
  if (name !== ROLLOUT) return [`query:${name}`];
  const { action, rollout } = rolloutCommandIn(payload);
  if (rollout === undefined) return ["rollout"];
  const isPush = rollout.startsWith("config:") && action !== "look";
  return [
    `rollout:${rollout}`,
    ...(isPush ? [`event:${rollout}` as const] : []),
  ];
}

/** @returns `undefined` for queries that only ask, or that continue a rollout */
export function queryChange(
  name: string,
  payload: Uint8Array,
): string | undefined {
  if (name === PUSHED) return undefined;
  if (name === DRAIN_NOTE && payload.length === 0) return undefined;
  const { action, rollout } = name === ROLLOUT ? rolloutCommandIn(payload) : {};
  if (action === undefined) return `query ${name}`;
  if (action === "abort") return `rollout -abort ${rollout}`;
  return action === "begin" ? `rollout ${rollout}` : undefined;
}

/** What a query does to which rollout. Members check the rest of it. */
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
