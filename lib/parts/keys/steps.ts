/**
 * What the command `serf keys -encrypt` and the agents say to each other.
 *
 * Each message is the payload of a query or of its answer, in JSON. While the cluster is
 * plain, everybody on the network can read them, so they name keys by fingerprint only. The
 * keys themselves never travel: each member has its own in a file.
 *
 * Everybody could also ask for a step, and cut off a member that takes it alone. So the agent
 * that sends the query adds a proof that it has the key (`lib/parts/keys/encryption.ts`).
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

/** Longest step with its proof, which the agent adds to what the command has sent, bytes. */
export const STEP_BYTES_MAX = 60;
/** Longest problem, characters: with its head, an answer has at most a kilobyte. */
const PROBLEM_LENGTH_MAX = 400;

/** What a member is asked to do. */
const STEP = openObject({
  stage: oneOf(STAGES, "Where it shall be; `plain` only asks where it is"),
  proof: optional(text("Absent from the command, and from earlier releases")),
});

/** How far a member is, and what keeps it from the next step. */
const STEP_ANSWER = openObject({
  stage: oneOf(STAGES, "Where it is"),
  key: text("Fingerprint of the key that it uses, or will use; empty for none"),
  problem: optional(text("Why it cannot take a step")),
  leftovers: optional(
    list(text("Name"), "Settings that keep its next start from encrypting"),
  ),
});

export type Step = ValueOf<typeof STEP>;
export type StepAnswer = ValueOf<typeof STEP_ANSWER>;

export function encodeStep({ stage, proof }: Step): Uint8Array {
  return utf8Bytes(JSON.stringify({ stage, proof }));
}

/** @returns `undefined` for anything else */
export function decodeStep(payload: Uint8Array): Step | undefined {
  return decodeJson(STEP, payload);
}

export function encodeStepAnswer(answer: StepAnswer): Uint8Array {
  const problem = answer.problem && cutText(answer.problem, PROBLEM_LENGTH_MAX);
  return utf8Bytes(JSON.stringify({ ...answer, problem }));
}

/** @returns `undefined` for anything else */
export function decodeStepAnswer(payload: Uint8Array): StepAnswer | undefined {
  return decodeJson(STEP_ANSWER, payload);
}
