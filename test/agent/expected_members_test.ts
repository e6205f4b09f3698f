/** The alarm for islands, in virtual time. */

import assert from "node:assert/strict";
import {
  EXPECTED_METRICS,
  watchExpected,
} from "../../lib/agent/expected_members.ts";
import { Metrics } from "../../lib/kit/metrics.ts";

Deno.test("watchExpected() warns once when members are missing for a minute", async () => {
  const metrics = new Metrics();
  const lines: string[] = [];
  const missing: number[] = [];
  let nowMs = 0;
  await watchExpected(
    {
      metrics,
      get aliveCount() {
        const minute = nowMs / 60_000;
        // A short failure, then an hour as an island.
        return (minute > 1 && minute < 1.9) || (minute > 10 && minute < 70)
          ? 3
          : 5;
      },
      log: (level, text) =>
        lines.push(`${Math.floor(nowMs / 60_000)} [${level}] ${text}`),
    },
    5,
    new AbortController().signal,
    {
      now: () => nowMs,
      pause: (ms) => {
        missing.push(metrics.of(EXPECTED_METRICS).missing.value);
        nowMs += ms;
        return Promise.resolve(nowMs < 80 * 60_000);
      },
    },
  );
  assert.deepEqual(lines, [
    "11 [WARN] agent: Only 3 of 5 expected members are alive. If the others " +
    "run, the cluster has split; `serf seeds` shows where this agent looks for " +
    "them",
    "70 [INFO] agent: All 5 members are alive",
  ]);
  assert.deepEqual([missing[0], missing[20 * 12], missing.at(-1)], [0, 2, 0]);
});
