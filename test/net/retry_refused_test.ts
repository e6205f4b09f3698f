import assert from "node:assert/strict";
import { retryWhileRefused } from "../../lib/net/retry_refused.ts";

/** Tries until an attempt succeeds; returns the outcome, and the pauses in ms. */
async function outcome(
  errors: readonly string[],
): Promise<[result: string, pauses: number[]]> {
  const pauses: number[] = [];
  const left = [...errors];
  try {
    const result = await retryWhileRefused(() => {
      const error = left.shift();
      return error === undefined
        ? Promise.resolve("connected")
        : Promise.reject(new Error(error));
    }, {
      isRefused: ({ message }) => message === "refused",
      pause(ms) {
        pauses.push(ms);
        return Promise.resolve();
      },
    });
    return [result, pauses];
  } catch (error) {
    return [(error as Error).message, pauses];
  }
}

Deno.test("retryWhileRefused() tries for about a second while nobody listens", async () => {
  assert.deepEqual(await outcome([]), ["connected", []]);
  assert.deepEqual(await outcome(["refused", "refused"]), [
    "connected",
    [25, 50],
  ]);
  const [result, pauses] = await outcome(Array(100).fill("refused"));
  assert.equal(result, "refused");
  assert.equal(pauses.reduce((sum, ms) => sum + ms), 1_075);
});

Deno.test("retryWhileRefused() gives up at any other error", async () => {
  assert.deepEqual(await outcome(["refused", "timeout"]), ["timeout", [25]]);
});

Deno.test("retryWhileRefused() does not repeat a refusal that takes seconds, as on Windows", async () => {
  let nowMs = 0;
  const refuse = (): Promise<never> => {
    nowMs += 2_040;
    return Promise.reject(new Error("refused"));
  };
  await assert.rejects(
    retryWhileRefused(refuse, { isRefused: () => true, nowMs: () => nowMs }),
    /refused/,
  );
  assert.equal(nowMs, 2_040);
});
