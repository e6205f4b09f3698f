import assert from "node:assert/strict";
import { RecurringLine } from "../../lib/kit/recurring_line.ts";

/** When lines that come at these seconds are logged, and how many were left out. */
function logged(seconds: Iterable<number>): [second: number, held: number][] {
  const line = new RecurringLine();
  return [...seconds].flatMap((second) => {
    const text = line.next("down", 1_000 * second);
    if (text === undefined) return [];
    const [, held = "0"] = /^down(?: \((\d+) similar lines suppressed\))?$/
      .exec(text) ?? assert.fail(text);
    return [[second, +held]] as [number, number][];
  });
}

Deno.test("RecurringLine.next() waits longer and longer, a minute at most", () => {
  const seconds = Array.from({ length: 200 }, (_, second) => second);
  assert.deepEqual(logged(seconds), [
    [0, 0],
    [1, 0],
    [3, 1],
    [7, 3],
    [15, 7],
    [31, 15],
    [63, 31],
    [123, 59],
    [183, 59],
  ]);
});

Deno.test("a line that comes only now and then is always logged", () => {
  const minutes = [0, 60, 120, 180];
  assert.deepEqual(logged(minutes), minutes.map((second) => [second, 0]));
});

Deno.test("a new trouble is logged like the first one", () => {
  assert.deepEqual(logged([0, 1, 3, 4, 80, 81]), [
    [0, 0],
    [1, 0],
    [3, 0],
    [80, 1],
    [81, 0],
  ]);
});
