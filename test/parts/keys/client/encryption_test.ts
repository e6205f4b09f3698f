/** The order of the steps to encryption, and what holds them up. */

import assert from "node:assert/strict";
import type { RpcClient } from "../../../../lib/api/rpc_client.ts";
import {
  encryptAll,
  type MemberStage,
  nextStep,
  obstacles,
  type StageSurvey,
} from "../../../../lib/parts/keys/client/encryption.ts";
import type { EncryptionStage } from "../../../../lib/parts/keys/encryption_stages.ts";
import { SETTLE_MS } from "../../../../lib/parts/keys/rotation.ts";
import { encodeStepAnswer } from "../../../../lib/parts/keys/steps.ts";
import { RECENTLY_LEFT_MS } from "../../../../lib/serf/limits.ts";
import { HeldTimers } from "../../../agent/held_timers.ts";
import { until } from "../../../tools/until.ts";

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
  assert.deepEqual(
    [...obstacles(survey(members))],
    [
      ["none", "its configuration has no keyring"],
      ["other", "has key k2, and others have k1"],
    ],
  );
});

/** Runs `encryptAll` for a member "a" that always gives this answer, and counts the queries. */
function startEncrypting(
  found: ReturnType<typeof survey>,
  answer: MemberStage,
): { queries: number; end: ReturnType<typeof encryptAll> } {
  const counts = { queries: 0 };
  const client = {
    query(): unknown[] {
      assert.ok(++counts.queries < 20, "the command never gives up");
      const payload = encodeStepAnswer(answer);
      return [{ kind: "response", from: "a", payload }];
    },
  } as unknown as RpcClient;
  const end = encryptAll(client, found as StageSurvey, () => {});
  return Object.assign(counts, { end });
}

Deno.test("encryptAll() does not take the last step while a member is absent", async () => {
  using timers = new HeldTimers(SETTLE_MS);
  const found = survey({ a: at("sending") }, ["away"]);
  const run = startEncrypting(found, at("encrypted"));
  timers.fire();
  const { stuck, isLate } = await run.end;
  assert.deepEqual([...stuck?.keys() ?? []], ["away"]);
  assert.deepEqual([isLate, run.queries], [true, 0]);
});

Deno.test("encryptAll() waits for plaintext streams to end before the last step", async () => {
  using timers = new HeldTimers(SETTLE_MS);
  const run = startEncrypting(survey({ a: at("sending") }), at("encrypted"));
  assert.equal(run.queries, 0);
  timers.fire();
  assert.equal((await run.end).members.get("a")?.stage, "encrypted");
});

Deno.test("encryptAll() gives up at a member that cannot take a step, and says why", async () => {
  using timers = new HeldTimers(1_000);
  const answer = at("plain", { problem: "disk full" });
  const run = startEncrypting(survey({ a: at("plain") }), answer);
  let isOver = false;
  const setOver = (): boolean => isOver = true;
  run.end.then(setOver, setOver);
  await until("the command ends", () => {
    timers.fire();
    return isOver;
  });
  assert.deepEqual((await run.end).stuck, new Map([["a", "disk full"]]));
  assert.equal(run.queries, 8);
});
