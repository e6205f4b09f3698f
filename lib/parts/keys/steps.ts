/**
 * The messages between the command `serf keys -encrypt` and the agents.
 *
 * Each message is the JSON payload of a query or of its response. While the cluster is plaintext,
 * anybody on the network can read them, so they name keys by fingerprint only. Each member reads
 * the key itself from its own file.
 *
 * Anybody could also ask for a step, and so cut off a member that takes it alone. Therefore the
 * agent that sends the query adds a proof that it has the key (`encryption.ts`).
 */

import { utf8Bytes } from "../../kit/bytes.ts";
import {
  decodeJson,
  list,
  oneOf,
  openObject,
  optional,
  text,
  type ValueOf,
} from "../../kit/schema.ts";
import { cutText } from "../../kit/short_text.ts";
import { STAGES } from "./encryption_stages.ts";

/** The longest step, bytes, including the proof that the agent adds to the command's payload. */
export const STEP_BYTES_MAX = 60;
/** The longest `problem`, characters. With its header, a response must fit into 1 KiB. */
const PROBLEM_LENGTH_MAX = 400;

/** The request to move to a stage. */
const STEP = openObject({
  stage: oneOf(
    STAGES,
    "The target stage; `plain` only requests the current stage",
  ),
  proof: optional(text("Absent from the command")),
});

/** A member's stage, and what keeps it from taking the next step. */
const STEP_ANSWER = openObject({
  stage: oneOf(STAGES, "The current stage"),
  key: text("Fingerprint of the key that it uses, or will use; empty for none"),
  problem: optional(text("Why it cannot take a step")),
  leftovers: optional(
    list(text("Name"), "Settings that keep its next start from encrypting"),
  ),
});

export type StepRequest = ValueOf<typeof STEP>;
export type StepAnswer = ValueOf<typeof STEP_ANSWER>;

export function encodeStep({ stage, proof }: StepRequest): Uint8Array {
  return utf8Bytes(JSON.stringify({ stage, proof }));
}

/** Returns `undefined` if the payload is not a step. */
export function decodeStep(payload: Uint8Array): StepRequest | undefined {
  return decodeJson(STEP, payload);
}

export function encodeStepAnswer(answer: StepAnswer): Uint8Array {
  const problem = answer.problem && cutText(answer.problem, PROBLEM_LENGTH_MAX);
  return utf8Bytes(JSON.stringify({ ...answer, problem }));
}

/** Returns `undefined` if the payload is not an answer to a step. */
export function decodeStepAnswer(payload: Uint8Array): StepAnswer | undefined {
  return decodeJson(STEP_ANSWER, payload);
}
