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
const OTHER = { name: "other", member: "other", mode: "ready", allArgs: [] };

/** Ends the drain of `a` beside a member or a hand-written server, and says whether `a` is held at each time. */
function holds(
  args: string,
  paused: Partial<RunningServer>,
  other: Partial<RunningServer> | "member",
  seconds: readonly number[],
): boolean[] {
  const history = new CheckHistory();
  const a = { name: "a", member: "a", allArgs: args.split(" ") };
  const running = new Map([
    ["a", { ...UP, isUp: false, ...paused }],
    ["other", other === "member" ? UP : { ...UP, ...other }],
  ]);
  const see = (wanted: Partial<HaproxyServer>, second: number): boolean => {
    const all = [{ ...a, ...wanted }, ...other === "member" ? [OTHER] : []];
    history.see(all as HaproxyServer[], running, second * 1e3);
    return history.held.has("a");
  };
  // Only during a hold is the agent check of a server in `drain` on, so the agent has restarted.
  if (paused.agentCheck !== "on") {
    see({ mode: paused.mode ?? "drain", isPaused: true }, 0);
  }
  return seconds.map((second) => see({ mode: "ready" }, second));
}

for (const agentCheck of ["off", "on"] as const) {
  Deno.test(`a returning server is held until its agent check can have answered${agentCheck === "on" ? ", after a restart too" : ""}`, () => {
    const args = "check agent-check agent-inter 40s";
    assert.deepEqual(
      holds(args, { mode: "drain", agentCheck }, "member", [0, 40, 42]),
      [true, true, false],
    );
  });
}

Deno.test("it is not held for a hand-written server that may be an error page", () => {
  const args = "check agent-check agent-inter 40s";
  const paused = { mode: "drain", agentCheck: "off" } as const;
  assert.deepEqual(holds(args, paused, {}, [0, 40]), [true, true]);
  assert.deepEqual(holds(args, paused, { check: "none" }, [0]), [false]);
  assert.deepEqual(holds(args, paused, { ip: "127.0.0.1" }, [0]), [false]);
});
