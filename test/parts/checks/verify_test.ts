/** The checks after a deploy, in virtual time. */

import assert from "node:assert/strict";
import { Random } from "../../../lib/kit/random.ts";
import {
  HealthCheck,
  type InitialLevel,
} from "../../../lib/parts/checks/check.ts";
import { readChecks } from "../../../lib/parts/checks/entry.ts";
import { verifyChecks } from "../../../lib/parts/checks/verify.ts";
import type { HealthLevel } from "../../../lib/parts/checks/report.ts";
import type { Verification } from "../../../lib/parts/part.ts";
import { specOf, ttlOf } from "./timeline.ts";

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
      endsDrain: true,
      reportWaitMs: 0,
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

Deno.test("verifyChecks() judges warnings, missing results and several checks", async () => {
  const checkOf = (
    name: string,
    initial: InitialLevel,
    result?: HealthLevel,
    start = "0s",
  ) => {
    const spec = name === "job" ? ttlOf(name, "1h") : specOf({ name, start });
    const check = new HealthCheck(spec, new Random(1), 0, initial);
    if (result !== undefined) check.observe({ level: result, output: "" }, 0);
    return check;
  };
  // A run has the level that is the name of its check.
  const passing = checkOf("passing", "unknown");
  const warning = checkOf("warning", "passing");
  const reported = checkOf("job", "unknown", "passing");
  const recovering = checkOf("passing", "passing", "critical");
  const slow = checkOf("critical", "passing", undefined, "1m");
  const cases: [HealthCheck[], RegExp, Partial<Verification>?][] = [
    [[passing, checkOf("job", "passing")], /^ok after 0,/],
    [[checkOf("job", "unknown")], /job has no result yet after 20,/],
    [[checkOf("job", "critical")], /job has no result yet after 20,/],
    [[checkOf("job", "passing", "critical")], /job fails after 20, 0 runs/],
    [[passing, warning], /warning warns after 20, 22 runs/],
    [[warning], /^ok after 0,/, { mayWarn: ["warning"] }],
    [[slow, warning], /warning warns after 20,/],
    [[recovering], /^ok after 0,/],
    [[recovering], /^ok after 20,/, { endsDrain: true }],
    [[passing], /^ok after 0,/, { endsDrain: true }],
    [[reported], /^ok after 0,/, { endsDrain: true }],
  ];
  const rules = { ignored: [], mayWarn: [], endsDrain: false, reportWaitMs: 0 };
  const stopSignal = new AbortController().signal;
  for (const [checks, expected, options] of cases) {
    let [nowMs, waits, runs] = [0, 0, 0];
    const run = ({ spec }: HealthCheck) => {
      runs++;
      return Promise.resolve({ level: spec.name as HealthLevel, output: "" });
    };
    const all = { ...rules, stopSignal, onWait: () => waits++, ...options };
    const failure = await verifyChecks(checks, run, all, {
      now: () => nowMs,
      pause: (ms) => Promise.resolve((nowMs += ms) > 0),
    });
    assert.match(`${failure ?? "ok"} after ${waits}, ${runs} runs`, expected);
  }
});
