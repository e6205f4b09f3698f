import assert from "node:assert/strict";
import type { NodeDriver, QueryListener } from "../../../lib/net/driver.ts";
import {
  AllChecks,
  type MemberChecks,
} from "../../../lib/parts/why/all_checks.ts";
import {
  encodePage,
  type FailedCheck,
  pageStartOf,
} from "../../../lib/views/failed_check.ts";

/** Asks a member that has these checks, and that answers only its first queries. */
async function ask(
  checks: readonly FailedCheck[],
  answersMax = Infinity,
): Promise<MemberChecks> {
  let queries = 0;
  const driver = {
    engine: { member: () => ({ status: "alive" }) },
    query(request: { payload: Uint8Array }, listener: QueryListener): void {
      if (++queries <= answersMax) {
        const payload = encodePage(checks, pageStartOf(request.payload) ?? 0);
        listener.onReply({ kind: "response", from: "a", payload });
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
