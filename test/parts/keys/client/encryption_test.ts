/** The order of the steps to encryption, and what holds them up. */

import assert from "node:assert/strict";
import {
  type MemberStage,
  nextStep,
  obstacles,
} from "../../../../lib/parts/keys/client/encryption.ts";
import type { EncryptionStage } from "../../../../lib/parts/keys/encryption_stages.ts";
import { RECENTLY_LEFT_MS } from "../../../../lib/serf/limits.ts";

function survey(
  members: Readonly<Record<string, MemberStage>>,
  failed: readonly string[] = [],
  left: ReadonlyMap<string, number> = new Map(),
): Parameters<typeof nextStep>[0] {
  return { members: new Map(Object.entries(members)), failed, left };
}

const at = (
  stage: EncryptionStage,
  rest: Partial<MemberStage> = {},
): MemberStage => ({
  stage,
  key: "k1",
  ...rest,
});

Deno.test("nextStep() takes all members to one stage before the next", () => {
  const stepFor = (...stages: EncryptionStage[]) =>
    nextStep(
      survey(Object.fromEntries(stages.map((stage, i) => [i, at(stage)]))),
    );
  const late = new Map();
  assert.deepEqual(stepFor("plain", "prepared"), {
    stage: "prepared",
    members: ["0"],
    late,
  });
  assert.deepEqual(stepFor("sending", "prepared"), {
    stage: "sending",
    members: ["1"],
    late,
  });
  assert.deepEqual(stepFor("sending", "encrypted"), {
    stage: "encrypted",
    members: ["0"],
    late,
  });
  assert.equal(stepFor("encrypted", "encrypted"), undefined);
});

Deno.test("nextStep() names those who still need plaintext before the last step", () => {
  const remedy = "restart it";
  const members = {
    ours: at("sending"),
    theirs: at("plain", { remedy }),
    done: at("encrypted", { remedy }),
  };
  const step = nextStep(survey(members, ["away"]));
  assert.equal(step?.stage, "encrypted");
  assert.deepEqual([...step?.late.keys() ?? []], ["theirs", "away"]);
  assert.equal(step?.late.get("theirs"), remedy);
});

Deno.test("nextStep() accepts plaintext while a member may be restarting", () => {
  const found = survey({ a: at("sending") }, [], new Map([["b", 0]]));
  const lateAt = (
    nowMs: number,
  ) => [...nextStep(found, nowMs)?.late.keys() ?? []];
  assert.deepEqual(lateAt(RECENTLY_LEFT_MS - 1), ["b"]);
  assert.deepEqual(lateAt(RECENTLY_LEFT_MS), []);
});

Deno.test("obstacles() finds members without a key, or with another one", () => {
  const members = {
    ours: at("plain"),
    none: at("plain", { key: "", problem: "its configuration has no keyring" }),
    other: at("plain", { key: "k2" }),
    theirs: at("plain", { key: "", remedy: "restart it" }),
  };
  assert.deepEqual([...obstacles(survey(members))], [
    ["none", "its configuration has no keyring"],
    ["other", "has key k2, and others have k1"],
  ]);
});
