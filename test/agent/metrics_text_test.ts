import assert from "node:assert/strict";
import { goTime } from "../../lib/agent/metrics_text.ts";
import { withEnv } from "../with_env.ts";

Deno.test("goTime() prints local time as Go does", () => {
  const startMs = Date.UTC(2026, 10, 20, 13, 0, 40);
  const texts: [string, number, string][] = [
    ["UTC", 0, "2026-11-20 13:00:40 +0000 UTC"],
    ["UTC", 377, "2026-11-20 13:00:40.377 +0000 UTC"],
    ["UTC", 50, "2026-11-20 13:00:40.05 +0000 UTC"],
    ["America/New_York", 0, "2026-11-20 08:00:40 -0500 EST"],
    ["Asia/Kolkata", 0, "2026-11-20 18:30:40 +0530 +0530"],
  ];
  for (const [TZ, afterMs, text] of texts) {
    withEnv({ TZ }, () => {
      assert.equal(goTime(new Date(startMs + afterMs)), text);
    });
  }
});
