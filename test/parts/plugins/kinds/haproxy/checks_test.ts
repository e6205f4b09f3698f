/** The hold of a returning server, in virtual time. `drain_test.ts` tries it with HAProxy. */

import assert from "node:assert/strict";
import { CheckHistory } from "../../../../../lib/parts/plugins/kinds/haproxy/checks.ts";
import type {
  HaproxyServer,
  RunningServer,
} from "../../../../../lib/parts/plugins/kinds/haproxy/process.ts";

const UP = {
  ip: "10.0.0.9",
  mode: "ready",
  isUp: true,
  passesChecks: true,
  check: "on",
  agentCheck: "none",
  lastCheck: "passed",
  checkScore: 4,
} as RunningServer;

/** Ends the drain of `a` beside a hand-written server, and says whether `a` is held at each time. */
function holds(
  args: string,
  paused: Partial<RunningServer>,
  other: Partial<RunningServer>,
  seconds: readonly number[],
): boolean[] {
  const history = new CheckHistory();
  const a = { name: "a", member: "a", allArgs: args.split(" ") };
  const running = new Map([
    ["a", { ...UP, isUp: false, ...paused }],
    ["other", { ...UP, ...other }],
  ]);
  const see = (wanted: Partial<HaproxyServer>, second: number): boolean => {
    history.see([{ ...a, ...wanted } as HaproxyServer], running, second * 1e3);
    return history.held.has("a");
  };
  see({ mode: paused.mode ?? "drain", isPaused: true }, 0);
  return seconds.map((second) => see({ mode: "ready" }, second));
}

Deno.test("a returning server is held until its agent check can have answered", () => {
  const paused = { mode: "drain", agentCheck: "off" } as const;
  assert.deepEqual(
    holds("check agent-check agent-inter 40s", paused, {}, [0, 40, 42]),
    [true, true, false],
  );
});

Deno.test("it is not held for a hand-written server that may be an error page", () => {
  const beside = (other: Partial<RunningServer>): boolean[] =>
    holds("check", { mode: "maint" }, other, [0]);
  assert.deepEqual(
    [beside({}), beside({ check: "none" }), beside({ ip: "127.0.0.1" })].flat(),
    [true, false, false],
  );
});
