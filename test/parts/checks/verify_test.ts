/** The checks after a deploy, in virtual time. */

import assert from "node:assert/strict";
import { Random } from "../../../lib/kit/random.ts";
import { HealthCheck } from "../../../lib/parts/checks/check.ts";
import { readChecks } from "../../../lib/parts/checks/entry.ts";
import { verifyChecks } from "../../../lib/parts/checks/verify.ts";

const WEB = { name: "web", tcp: "127.0.0.1:80" };
const DEPLOYED_MS = 100_000;

/**
 * Verifies a check that has passed before the deploy.
 *
 * @param startMs how long the service takes until it passes, or reports
 * @returns the failure, and how long it took to tell
 */
async function verify(
  entry: Readonly<Record<string, string>>,
  startMs: number,
  { ignored = [] as readonly string[], hasFailed = false } = {},
): Promise<[string | undefined, number]> {
  const [spec] = readChecks(
    [new Map(Object.entries(entry))],
    (error) => assert.fail(error),
  );
  assert.ok(spec);
  const check = new HealthCheck(spec, new Random(1), 0);
  const passing = { level: "passing", output: "" } as const;
  check.observe(passing, 0);
  for (let i = 0; hasFailed && i < spec.fall; i++) {
    check.observe({ level: "critical", output: "" }, DEPLOYED_MS);
  }
  let nowMs = DEPLOYED_MS;
  const isUp = () => nowMs >= DEPLOYED_MS + startMs;
  const failure = await verifyChecks(
    [check],
    () =>
      Promise.resolve(isUp() ? passing : { level: "critical", output: "500" }),
    {
      ignored,
      mayWarn: [],
      awaitsReports: true,
      stopSignal: new AbortController().signal,
      onWait: () => {},
    },
    {
      now: () => nowMs,
      pause(ms) {
        nowMs += ms;
        if (isUp()) check.observe(passing, nowMs);
        return Promise.resolve(true);
      },
    },
  );
  return [failure, nowMs - DEPLOYED_MS];
}

Deno.test("verifyChecks() goes by new runs, and gives a service time to start", async () => {
  assert.deepEqual(await verify(WEB, 0), [undefined, 0]);
  assert.deepEqual(await verify(WEB, 7_000), [undefined, 7_000]);
  assert.deepEqual(await verify(WEB, Infinity), [
    "its check web fails: 500",
    20_000,
  ]);
  assert.deepEqual(await verify({ ...WEB, start: "1m" }, 50_000), [
    undefined,
    50_000,
  ]);
  assert.deepEqual(await verify(WEB, Infinity, { ignored: ["web"] }), [
    undefined,
    0,
  ]);
});

Deno.test("verifyChecks() waits for a new report, but not for a rare one", async () => {
  const job = { name: "job", ttl: "1h" };
  assert.deepEqual(await verify(job, 3_000), [undefined, 3_000]);
  assert.deepEqual(await verify(job, Infinity), [undefined, 20_000]);
});

Deno.test("verifyChecks() does not let a drain end while the check still counts as critical", async () => {
  assert.deepEqual(await verify(WEB, 0, { hasFailed: true }), [
    undefined,
    2_000,
  ]);
});
