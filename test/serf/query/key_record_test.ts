/** The record of a change of the key, and the stages of encryption. */

import assert from "node:assert/strict";
import {
  type EncryptionStage,
  progressOf,
  stageOf,
} from "../../../lib/parts/keys/encryption_stages.ts";
import {
  decodeKeyCapabilities,
  decodeRecord,
  encodeKeyCapabilities,
  encodeRecord,
  isNewer,
  OLD_KEYS_MAX,
  RECORD_BYTES_MAX,
  type RotationRecord,
} from "../../../lib/serf/query/key_record.ts";

const RECORD: RotationRecord = {
  revision: 3,
  to: "0123456789abcdef",
  from: ["fedcba9876543210"],
  startedMs: 1_700_000_000_000,
  keepOldMs: 86_400_000,
  isDone: false,
};

Deno.test("decodeRecord() reads what encodeRecord() writes, and nothing else", () => {
  assert.deepEqual(decodeRecord(encodeRecord(RECORD)), RECORD);
  const longest = {
    ...RECORD,
    revision: Number.MAX_SAFE_INTEGER,
    keepOldMs: Number.MAX_SAFE_INTEGER,
    keepLeftMs: Number.MAX_SAFE_INTEGER,
    from: new Array(OLD_KEYS_MAX).fill("fedcba9876543210"),
  };
  assert.ok(encodeRecord(longest).length <= RECORD_BYTES_MAX);
  assert.deepEqual(decodeRecord(encodeRecord(longest)), longest);
  for (
    const text of [
      "",
      "null",
      "[]",
      "{}",
      JSON.stringify({ ...RECORD, to: "AAECAwQFBgcICQoLDA0ODw==" }),
      JSON.stringify({ ...RECORD, revision: -1 }),
      JSON.stringify({ ...RECORD, from: [1] }),
      JSON.stringify({ ...RECORD, isDone: "no" }),
      JSON.stringify({ ...RECORD, more: "x".repeat(RECORD_BYTES_MAX) }),
    ]
  ) assert.equal(decodeRecord(text), undefined, text);
});

Deno.test("decodeKeyCapabilities() reads what encodeKeyCapabilities() writes", () => {
  const capabilities = {
    savesKeys: true,
    takesSteps: true,
    isEncrypting: false,
    acceptsPlaintext: true,
    record: RECORD,
    file: { has: [1, 0], trouble: "open k: no space left on device" },
    away: { failed: ["a"], left: [{ name: "b", ageMs: 5 }] },
  };
  assert.deepEqual(
    decodeKeyCapabilities(encodeKeyCapabilities(capabilities)),
    capabilities,
  );
  // Earlier releases do not tell what the file has.
  const { file: _, ...earlier } = capabilities;
  assert.equal(decodeKeyCapabilities(JSON.stringify(earlier))?.file, undefined);
  assert.equal(decodeKeyCapabilities("No keyring"), undefined);
});

Deno.test("isNewer() makes all members choose the same record", () => {
  const other = { ...RECORD, to: "1123456789abcdef" };
  assert.ok(isNewer(RECORD, undefined));
  assert.ok(isNewer({ ...RECORD, revision: 4 }, other));
  assert.ok(!isNewer(RECORD, RECORD));
  assert.notEqual(isNewer(RECORD, other), isNewer(other, RECORD));
  // Earlier releases drop this field.
  assert.ok(isNewer({ ...RECORD, keepLeftMs: 0 }, RECORD));
  assert.ok(!isNewer(RECORD, { ...RECORD, keepLeftMs: 0 }));
  // No record can be the last one.
  const last = { ...RECORD, revision: Number.MAX_SAFE_INTEGER };
  assert.ok(!isNewer(last, undefined));
  assert.ok(!isNewer(last, RECORD));
});

Deno.test("progressOf() names the next stage, and members that skipped one", () => {
  const stages = (...list: EncryptionStage[]) =>
    new Map(list.map((stage, i) => [`n${i}`, stage]));
  assert.deepEqual(progressOf(stages("plain", "prepared")), {
    stage: "plain",
    next: "prepared",
    behind: ["n0"],
    apart: [],
  });
  assert.deepEqual(progressOf(stages("plain", "sending", "prepared")).apart, [
    "n1",
  ]);
  assert.equal(progressOf(stages("encrypted")).next, undefined);
  const accepting = { isEncrypting: false, acceptsPlaintext: true };
  assert.equal(stageOf(accepting, false), "plain");
  assert.equal(stageOf(accepting, true), "prepared");
  assert.equal(stageOf({ ...accepting, isEncrypting: true }, true), "sending");
  assert.equal(
    stageOf({ isEncrypting: true, acceptsPlaintext: false }, true),
    "encrypted",
  );
});
