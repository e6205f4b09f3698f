/** What members say while a running cluster turns on encryption. */

import assert from "node:assert/strict";
import {
  decodeStep,
  decodeStepAnswer,
  encodeStep,
  encodeStepAnswer,
  STEP_BYTES_MAX,
  type StepAnswer,
} from "../../../lib/parts/keys/steps.ts";
import { isProven, proofOf } from "../../../lib/parts/keys/encryption.ts";
import { STAGES } from "../../../lib/parts/keys/encryption_stages.ts";
import { utf8Bytes, utf8Text } from "../../../lib/kit/bytes.ts";

const KEY = "0123456789abcdef";

Deno.test("decodeStep() reads what encodeStep() writes, and nothing else", () => {
  for (const stage of STAGES) {
    assert.deepEqual(decodeStep(encodeStep({ stage })), { stage });
    const step = { stage, proof: "abc" };
    assert.deepEqual(decodeStep(encodeStep(step)), step);
  }
  // The first release with such steps sends and reads only the stage.
  assert.equal(utf8Text(encodeStep({ stage: "plain" })), '{"stage":"plain"}');
  for (const text of ["", "null", "[]", '{"stage":"open"}', '{"stage":1}']) {
    assert.equal(decodeStep(utf8Bytes(text)), undefined, text);
  }
});

Deno.test("a step with its proof is as short as the command expects", () => {
  for (const stage of STAGES) {
    const proof = proofOf(stage, 2n ** 64n - 1n, new Uint8Array(32));
    const { length } = encodeStep({ stage, proof });
    assert.ok(length <= STEP_BYTES_MAX, `${length} bytes`);
  }
});

Deno.test("an answer fits into a query, however long the problem", () => {
  const answer: StepAnswer = {
    stage: "plain",
    key: KEY,
    problem: "x".repeat(5_000),
    leftovers: ["encrypt_verify_incoming", "encrypt_verify_outgoing"],
  };
  const bytes = encodeStepAnswer(answer);
  assert.ok(bytes.length < 800, `${bytes.length} bytes`);
  const problem = "x".repeat(400);
  assert.deepEqual(decodeStepAnswer(bytes), { ...answer, problem });
  for (
    const text of [
      '{"stage":"plain"}',
      `{"stage":"plain","key":"${KEY}","problem":1}`,
      `{"stage":"plain","key":"${KEY}","leftovers":[1]}`,
    ]
  ) assert.equal(decodeStepAnswer(utf8Bytes(text)), undefined, text);
});

Deno.test("isProven() takes a proof only for its own stage, query and key", () => {
  const [key, other] = [new Uint8Array(16), new Uint8Array(16).fill(1)];
  const proof = proofOf("sending", 7n, key);
  const step = { stage: "sending", proof } as const;
  assert.equal(isProven(step, 7n, [other, key]), true);
  assert.equal(isProven(step, 7n, [other]), false);
  assert.equal(isProven(step, 8n, [key]), false);
  assert.equal(isProven({ stage: "encrypted", proof }, 7n, [key]), false);
  for (const broken of ["", "not base64!", proof.slice(0, 20)]) {
    assert.equal(
      isProven({ ...step, proof: broken }, 7n, [key]),
      false,
      broken,
    );
  }
});
