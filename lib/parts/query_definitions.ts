/**
 * The queries that agents answer by themselves, without the user's handlers. Each `QueryDefinition`
 * has the name of a query, and the encoding of its payload and its answers:
 *
 *     const { answers } = await queryMembers(client, STEP, { stage: "plain" }, { targets: names });
 *
 * `lib/serf/query/member_queries.ts` lists the cost and the side effects of each query.
 */

import { utf8Bytes, utf8Text } from "../kit/bytes.ts";
import type { AgentQueryName } from "../serf/query/member_queries.ts";
import {
  decodeStepAnswer,
  encodeStep,
  STEP_BYTES_MAX,
  type StepAnswer,
  type StepRequest,
} from "./keys/steps.ts";
import {
  decodePushedStatus,
  FILES_TAG,
  type PushedStatus,
} from "./pushed_files/pushed_status.ts";
import { decodeDrainReport, type DrainReport } from "./drains/report.ts";
import {
  decodeAnswer,
  decodeRequest,
  encodeMessage,
  type RolloutAnswer,
  type RolloutRequest,
} from "./rollout/messages.ts";

export interface QueryDefinition<Payload, Answer> {
  /** The name of the query. */
  readonly name: string;
  encode(request: Payload): Uint8Array;
  /** Returns `undefined` for a payload that is not a valid response to this query. */
  decode(payload: Uint8Array): Answer | undefined;
  /** Whether to request acks, which HashiCorp's agents send too. */
  readonly acks?: boolean;
  /** Whether to use the query results protocol, which tolerates packet loss and never runs late. */
  readonly isReliable?: boolean;
  /** How many other members relay a copy of each answer; none by default. */
  readonly relays?: number;
  /**
   * A tag filter for when all members are asked. Members without these tags would pass the query to
   * the user's scripts.
   */
  readonly tags?: Readonly<Record<string, string>>;
  /** The size that the payload may reach after our agent has added its proof, bytes. */
  readonly bytesMax?: number;
}

/** The definition of a query whose name is reserved by agents. */
export interface AgentQueryDefinition<Payload, Answer>
  extends QueryDefinition<Payload, Answer> {
  readonly name: AgentQueryName;
}

/** Asks which version of a pushed file a member has. */
export const CONFIG_STATUS_QUERY: AgentQueryDefinition<string, PushedStatus> = {
  name: "serf-config",
  encode: utf8Bytes,
  decode: decodePushedStatus,
  tags: { [FILES_TAG]: "." },
};

/** Drains a member, or ends its drain. The answer is `DRAIN_DONE`, or the reason for a refusal. */
export const DRAIN: AgentQueryDefinition<boolean, string> = {
  name: "serf-drain",
  encode: (isDraining) => utf8Bytes(isDraining ? "yes" : ""),
  decode: utf8Text,
  acks: true,
  isReliable: true,
};

/**
 * Follows `DRAIN`: sends the reason, if it is not empty, and requests the drain status. It is a
 * separate query, because any `DRAIN` payload other than "yes" ends the drain.
 */
export const DRAIN_REASON_QUERY: AgentQueryDefinition<string, DrainReport> = {
  name: "serf-drain-note",
  encode: utf8Bytes,
  decode: decodeDrainReport,
  isReliable: true,
};

/** Requests a member's encryption stage, or moves the member to the next stage. */
export const STEP: AgentQueryDefinition<StepRequest, StepAnswer> = {
  name: "serf-encrypt",
  encode: encodeStep,
  decode: decodeStepAnswer,
  bytesMax: STEP_BYTES_MAX,
};

/** Tells a member its next step in a rollout, or asks for its progress. */
export const ROLLOUT: AgentQueryDefinition<RolloutRequest, RolloutAnswer> = {
  name: "serf-rollout",
  encode: encodeMessage,
  decode: decodeAnswer,
  acks: true,
  isReliable: true,
};

/** Reads a query that this agent has recorded; `undefined` if it is no request of a rollout. */
export function rolloutRequestIn(
  { name, payload }: { readonly name: string; readonly payload: Uint8Array },
): RolloutRequest | undefined {
  return name === ROLLOUT.name ? decodeRequest(payload) : undefined;
}
