import assert from "node:assert/strict";
import type { NodeDriver, QueryListener } from "../../../lib/net/driver.ts";
import {
  AllChecks,
  type MemberChecks,
} from "../../../lib/parts/why/all_checks.ts";
import {
  encodeOutputPart,
  encodePage,
  type FailedCheck,
  pageStartOf,
} from "../../../lib/views/failed_check.ts";

/** Asks a member that has these checks, and that answers only its first queries. */
async function ask(
  checks: readonly FailedCheck[],
  answersMax = Infinity,
  onAnswer: (count: number) => void = () => {},
): Promise<MemberChecks> {
  let queries = 0;
  const driver = {
    engine: { member: () => ({ status: "alive" }) },
    query(request: { payload: Uint8Array }, listener: QueryListener): void {
      if (++queries <= answersMax) {
        const payload = encodeOutputPart(checks, request.payload) ??
          encodePage(checks, pageStartOf(request.payload) ?? 0);
        assert.ok(payload.length <= 800, `${payload.length}`);
        listener.onReply({ kind: "response", from: "a", payload });
        onAnswer(queries);
      }
      listener.onDone();
    },
  };
  const all = new AllChecks(driver as unknown as NodeDriver);
  try {
    return await all.of("a");
  } finally {
    all.close();
  }
}

Deno.test("a member's checks are complete when all their pages have arrived", async () => {
  const checks = Array.from({ length: 30 }, (_, i) => ({
    name: `check${i}`,
    state: "passing",
    since: "2026-12-21T14:02:00.000Z",
    output: "",
  }));
  assert.deepEqual(await ask([]), { checks: [], complete: true });
  assert.deepEqual(await ask(checks), { checks, complete: true });
  const firstPage = await ask(checks, 1);
  assert.equal(firstPage.complete, false);
  assert.deepEqual(firstPage.checks[0], checks[0]);
});

Deno.test("an output arrives whole, or is marked as cut", async () => {
  const since = "2026-12-21T14:02:00.000Z";
  const long = {
    name: "a",
    state: "critical",
    since,
    output: '😀"é'.repeat(500),
  };
  const checks = [{ ...long, output: "short" }, long];
  assert.deepEqual(await ask(checks), { checks, complete: true });
  const passing = await ask([{ ...long, state: "passing" }]);
  assert.equal(passing.checks[0]?.output, "");

  const whole = long.output;
  const change = (count: number) => {
    if (count === 2) long.output = "x".repeat(2_000);
  };
  // The member falls silent, or has a new result after the first part.
  for (const [max, onAnswer] of [[1], [2], [Infinity, change]] as const) {
    const [, cut] = (await ask(checks, max, onAnswer)).checks;
    assert.ok(cut?.truncated && cut.output !== "");
    assert.ok(whole.startsWith(cut.output), cut.output);
  }
});

Deno.test("outputs stay cut if their queries are slow, so that the answer is in time", async () => {
  const since = "2026-12-21T14:02:00.000Z";
  const check = {
    name: "a",
    state: "warning",
    since,
    output: "x".repeat(4_000),
  };
  const { now } = performance;
  let passedMs = 0;
  performance.now = () => now.call(performance) + passedMs;
  try {
    const { checks, complete } = await ask(
      [check],
      Infinity,
      () => passedMs += 5_000,
    );
    // The dashboard gives up after 20 s.
    assert.ok(passedMs < 20_000, `${passedMs} ms`);
    assert.deepEqual([complete, checks[0]?.truncated], [true, true]);
  } finally {
    performance.now = now;
  }
});
