/** The answer of a member that is asked for its failing checks. */

import assert from "node:assert/strict";
import {
  decodeFailed,
  decodePage,
  encodeFailed,
  encodePage,
  type FailedCheck,
} from "../../lib/views/failed_check.ts";
import { utf8Bytes } from "../../lib/kit/bytes.ts";

function failed(name: string, output: string): FailedCheck {
  const since = "2026-12-21T14:02:11.000Z";
  return { name, state: "critical", since, output };
}

Deno.test("encodeFailed() shortens outputs before it leaves out checks", () => {
  const few = [failed("web", "503 Service Unavailable"), failed("db", "é")];
  assert.deepEqual(decodeFailed(encodeFailed(few)), few);
  for (const count of [1, 5, 7, 64]) {
    const many = Array.from(
      { length: count },
      (_, i) => failed(`check-${i}`, "é\n".repeat(2_000)),
    );
    const bytes = encodeFailed(many);
    assert.ok(bytes.length <= 800, `${bytes.length}`);
    const read = decodeFailed(bytes);
    assert.equal(read[0]?.name, "check-0");
    assert.ok(read.length >= Math.min(count, 5), `${read.length} of ${count}`);
  }
});

Deno.test("decodeFailed() takes anything else for no checks", () => {
  const good = failed("web", "503");
  for (
    const text of [
      ...["", "no", "null", "{}", "[1, null, []]"],
      JSON.stringify([{ ...good, since: "today" }, { ...good, output: 5 }]),
    ]
  ) assert.deepEqual(decodeFailed(utf8Bytes(text)), [], text);
});

Deno.test("a page keeps the output of passing checks back", () => {
  const passing = { ...failed("db", "a secret"), state: "passing" };
  assert.deepEqual(decodePage(encodePage([failed("web", "503"), passing], 1)), {
    total: 2,
    checks: [{ ...passing, output: "" }],
  });
});

Deno.test("decodePage() takes no other answer for a whole list", () => {
  const checks = [failed("web", "503")];
  assert.deepEqual(decodePage(encodeFailed(checks)), { checks: [] });
  assert.deepEqual(decodePage(utf8Bytes("{")), { checks: [] });
});
