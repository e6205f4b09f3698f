import assert from "node:assert/strict";
import { EngineCore, type LogOutput } from "../../lib/kit/engine_core.ts";
import type { LogLevel } from "../../lib/kit/log.ts";
import { type Counter, Metrics } from "../../lib/kit/metrics.ts";

type Core = EngineCore<string, { readonly refused: Counter }>;

function coreAt(logLevel: LogLevel): Core {
  const refused = new Metrics().counter("test.refused");
  return new EngineCore("test", logLevel, { refused });
}

function warning(text: string): LogOutput {
  return { kind: "log", level: "WARN", text };
}

Deno.test("EngineCore.logRejected() logs ten lines a second and counts all", () => {
  const core = coreAt("INFO");
  core.moment.nowMs = 500;
  for (let i = 0; i < 25; i++) core.logRejected("WARN", `line ${i}`);
  assert.deepEqual(
    core.drain(),
    Array.from({ length: 10 }, (_, i) => warning(`test: line ${i}`)),
  );
  assert.equal(core.metrics.refused.value, 25);
  assert.equal(core.deadlines.size, 1);
  assert.equal(core.deadlines.nextMs(), 1_500);

  core.moment.nowMs = 1_500;
  core.handleDue();
  assert.deepEqual(core.drain(), [
    warning("test: 15 more messages were refused in the last second"),
  ]);
  assert.equal(core.deadlines.size, 0, "a quiet engine needs no timer");

  core.logRejected("WARN", "again");
  core.moment.nowMs = 2_500;
  core.handleDue();
  assert.deepEqual(core.drain(), [warning("test: again")]);
});
