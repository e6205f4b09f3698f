/**
 * The questions that agents answer by themselves, without the handlers of their users.
 *
 *     const { answers } = await ask(client, STEP, { stage: "plain" }, { of: names });
 *
 * `lib/serf/query/member_queries.ts` says what each costs a member, and what it changes there.
 */

import { utf8Bytes, utf8Text } from "../kit/bytes.ts";
import type { AgentQueryName } from "../serf/query/member_queries.ts";
import {
  decodeStepAnswer,
  encodeStep,
  type Step,
  STEP_BYTES_MAX,
  type StepAnswer,
} from "./keys/steps.ts";
import {
  decodePushedStatus,
  FILES_TAG,
  type PushedStatus,
} from "./pushed_files/pushed_status.ts";
import { decodeDrainReport, type DrainReport } from "./rollout/drain.ts";
import {
  decodeAnswer,
  encodeMessage,
  type RolloutAnswer,
  type RolloutRequest,
} from "./rollout/messages.ts";

export interface Question<Asked, Answer> {
  /** The name of the query. */
  readonly name: string;
  encode(asked: Asked): Uint8Array;
  /** @returns `undefined` for anything that is no answer to it */
  decode(payload: Uint8Array): Answer | undefined;
  /** Whether members confirm that they have it. Some then do not know it: HashiCorp's. */
  readonly acks?: boolean;
  /** Whether it is sent as a query for results, so that lost packets are asked for again. */
  readonly isReliable?: boolean;
  /** Members that pass on a copy of each answer; none by default. */
  readonly relays?: number;
  /** If it goes to all: only members with these tags get it, others have scripts for it. */
  readonly tags?: Readonly<Record<string, string>>;
  /** Longest payload if our agent adds something to it, bytes. */
  readonly bytesMax?: number;
}

/** A question that agents answer. */
export interface AgentQuestion<Asked, Answer> extends Question<Asked, Answer> {
  readonly name: AgentQueryName;
}

/** Which version of a pushed file a member has. */
export const PUSHED: AgentQuestion<string, PushedStatus> = {
  name: "serf-config",
  encode: utf8Bytes,
  decode: decodePushedStatus,
  tags: { [FILES_TAG]: "." },
};

/** Drains a member, or ends that. It answers with `DRAIN_DONE`, or why it does not. */
export const DRAIN: AgentQuestion<boolean, string> = {
  name: "serf-drain",
  encode: (isDraining) => utf8Bytes(isDraining ? "yes" : ""),
  decode: utf8Text,
  acks: true,
};

/**
 * Follows `DRAIN`: gives the reason, if it is not empty, and asks how the drain stands. It is a
 * question of its own, because earlier releases take any other payload than "yes" for the end
 * of the drain.
 */
export const DRAIN_NOTE: AgentQuestion<string, DrainReport> = {
  name: "serf-drain-note",
  encode: utf8Bytes,
  decode: decodeDrainReport,
};

/** How far a member is on the way to encryption, or the next step. */
export const STEP: AgentQuestion<Step, StepAnswer> = {
  name: "serf-encrypt",
  encode: encodeStep,
  decode: decodeStepAnswer,
  bytesMax: STEP_BYTES_MAX,
};

/** What a member does in a rollout. */
export const ROLLOUT: AgentQuestion<RolloutRequest, RolloutAnswer> = {
  name: "serf-rollout",
  encode: encodeMessage,
  decode: decodeAnswer,
  acks: true,
  isReliable: true,
};
