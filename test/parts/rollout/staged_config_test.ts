import assert from "node:assert/strict";
import { utf8Text } from "../../../lib/kit/bytes.ts";
import { encodeFileReference } from "../../../lib/parts/pushed_files/file_reference.ts";
import type { PushedFileKeeper } from "../../../lib/parts/pushed_files/pushed_files.ts";
import type { RolloutPlan } from "../../../lib/parts/rollout/messages.ts";
import {
  applyStagedConfig,
  stagedConfigIn,
} from "../../../lib/parts/rollout/staged_config.ts";
import type { MemberRollout } from "../../../lib/parts/rollout/state_machine.ts";

Deno.test("a member drops a staged file as soon as its checks fail", async () => {
  const file = { sha256: "1".repeat(64), size: 1, holders: ["a"], pushedMs: 1 };
  const payload = utf8Text(encodeFileReference(file));
  const plan = { name: "config:app", payload, canary: "b", batch: "1" };
  const staged = stagedConfigIn(plan as RolloutPlan) ?? assert.fail();
  assert.deepEqual(staged.holders, ["a", "b"], "the canary gets it first");
  for (const verdict of [undefined, "its check fails"]) {
    let isStaged = false;
    const files = {
      closeSignal: AbortSignal.abort(),
      hasPlugin: () => true,
      stage: () => Promise.resolve(void (isStaged = true)),
      unstage: () => isStaged = false,
    };
    const { failure } = await applyStagedConfig(
      files as unknown as PushedFileKeeper,
      { plan, hasLease: () => true } as unknown as MemberRollout,
      staged,
      false,
      new AbortController().signal,
      () => Promise.resolve(verdict),
    );
    assert.deepEqual([failure, isStaged], [verdict, verdict === undefined]);
  }
});
