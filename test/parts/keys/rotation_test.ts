/** The order of the steps when a cluster changes its key, and what holds them up. */

import assert from "node:assert/strict";
import type { RotationRecord } from "../../../lib/serf/query/key_record.ts";
import {
  type ClusterKeys,
  nextStep,
  SETTLE_MS,
} from "../../../lib/parts/keys/rotation.ts";
import { RECENTLY_LEFT_MS } from "../../../lib/serf/limits.ts";

const [OLD, NEW, OTHER] = ["0", "1", "2"].map((digit) => digit.repeat(16)) as [
  string,
  string,
  string,
];

const RECORD: RotationRecord = {
  revision: 1,
  to: NEW,
  from: [OLD],
  startedMs: 0,
  keepOldMs: 100_000,
  isDone: false,
};

function keys(
  keyrings: Record<string, readonly string[]>,
  rest: Partial<ClusterKeys> = {},
): ClusterKeys {
  return {
    keyrings: new Map(Object.entries(keyrings)),
    unknown: new Map(),
    failed: [],
    ...rest,
  };
}

Deno.test("nextStep() goes on only when all members have taken the step before", () => {
  const stepFor = (keyrings: Record<string, readonly string[]>) =>
    nextStep(RECORD, keys(keyrings), SETTLE_MS, 0);
  assert.deepEqual(
    stepFor({ a: [OLD], b: [OLD, NEW], c: [OLD] }),
    { kind: "install", members: ["a", "c"] },
  );
  assert.deepEqual(
    stepFor({ a: [OLD, NEW], b: [NEW, OLD] }),
    { kind: "use", members: ["a"] },
  );
  assert.deepEqual(
    stepFor({ a: [NEW, OLD], b: [NEW] }),
    { kind: "remove", key: OLD, members: ["a"] },
  );
  assert.deepEqual(stepFor({ a: [NEW], b: [NEW] }), { kind: "done" });
});

Deno.test("nextStep() never removes the old key while one member lacks the new one", () => {
  const step = nextStep(
    RECORD,
    keys({ a: [NEW, OLD], b: [NEW, OLD], c: [OLD] }),
    1_000_000,
    0,
  );
  assert.deepEqual(step, { kind: "install", members: ["c"] });
});

Deno.test("nextStep() counts a step when it is also in the files", () => {
  const stepFor = (keyring: readonly string[], file: readonly string[]) => {
    const files = new Map([["b", { keyring: file, why: "disk full" }]]);
    const found = keys({ a: keyring, b: keyring }, { files });
    return nextStep(RECORD, found, SETTLE_MS, 0);
  };
  const install = { kind: "install", members: ["b"] };
  assert.deepEqual(stepFor([OLD, NEW], [OLD]), install);
  assert.deepEqual(stepFor([OLD, NEW], []), install);
  assert.deepEqual(
    stepFor([NEW, OLD], [OLD, NEW]),
    { kind: "use", members: ["b"] },
  );
  assert.deepEqual(
    stepFor([NEW], [NEW, OLD]),
    { kind: "remove", key: OLD, members: ["b"] },
  );
  // A real member cannot name a key that only its file has.
  assert.deepEqual(stepFor([NEW], [NEW]), { kind: "save", members: ["b"] });
  // The way back needs nothing that the file lacks.
  const back = { ...RECORD, to: OLD, from: [NEW] };
  const files = new Map([["b", { keyring: [OLD], why: "disk full" }]]);
  const found = keys({ a: [OLD, NEW], b: [OLD, NEW] }, { files });
  assert.equal(nextStep(back, found, SETTLE_MS, 0).kind, "remove");
});

Deno.test("nextStep() waits for every live member to answer", () => {
  const unknown = new Map([["c", "no answer"]]);
  const step = nextStep(RECORD, keys({ a: [NEW, OLD] }, { unknown }), 1e6, 0);
  assert.deepEqual(step, { kind: "ask", members: ["c"] });
  assert.deepEqual(nextStep(RECORD, keys({}), 0), { kind: "ask", members: [] });
});

Deno.test("nextStep() lets the new key settle, and keeps the old one for failed members", () => {
  const keyrings = { a: [NEW, OLD], b: [NEW, OLD] };
  const failed = ["c"];
  assert.deepEqual(
    nextStep(RECORD, keys(keyrings, { failed }), 5_000, 1_000),
    { kind: "settle", untilMs: 1_000 + SETTLE_MS },
  );
  assert.deepEqual(
    nextStep(RECORD, keys(keyrings, { failed }), 99_999, 1_000),
    { kind: "keep", members: failed, untilMs: 100_000 },
  );
  assert.equal(
    nextStep(RECORD, keys(keyrings, { failed }), 100_000, 1_000).kind,
    "remove",
  );
});

Deno.test("nextStep() keeps the old key for members that have left lately", () => {
  const hourMs = RECENTLY_LEFT_MS;
  const left = new Map([["early", -hourMs], ["late", 1_000]]);
  const found = keys({ a: [NEW, OLD] }, { left });
  const stepFor = (waits: Partial<RotationRecord>, nowMs = SETTLE_MS) =>
    nextStep({ ...RECORD, keepOldMs: 24 * hourMs, ...waits }, found, nowMs, 0);
  const keep = { kind: "keep", members: ["late"] };
  assert.deepEqual(stepFor({}), { ...keep, untilMs: 1_000 + hourMs });
  assert.equal(stepFor({}, 1_000 + hourMs).kind, "remove");
  assert.deepEqual(stepFor({ keepOldMs: 60_000 }), {
    ...keep,
    untilMs: 60_000,
  });
  assert.equal(stepFor({ keepOldMs: 0, keepLeftMs: 0 }).kind, "remove");
  assert.deepEqual(stepFor({ keepLeftMs: 2 * hourMs }), {
    kind: "keep",
    members: ["early", "late"],
    untilMs: 1_000 + 2 * hourMs,
  });
});

Deno.test("nextStep() is not done while a member has a key that the record does not name", () => {
  assert.deepEqual(
    nextStep(RECORD, keys({ a: [NEW], b: [NEW, OTHER] }), SETTLE_MS, 0),
    { kind: "remove", key: OTHER, members: ["b"] },
  );
});

Deno.test("nextStep() changes back with the same rules", () => {
  const back = { ...RECORD, to: OLD, from: [NEW, OTHER] };
  const kindFor = (keyrings: Record<string, readonly string[]>) =>
    nextStep(back, keys(keyrings), SETTLE_MS, 0).kind;
  assert.equal(kindFor({ a: [OLD, NEW], b: [OLD] }), "remove");
  assert.equal(kindFor({ a: [NEW, OLD], b: [OLD, NEW] }), "use");
  assert.equal(kindFor({ a: [NEW], b: [OLD, NEW] }), "install");
  assert.equal(kindFor({ a: [OLD], b: [OLD] }), "done");
});
