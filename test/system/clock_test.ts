import assert from "node:assert/strict";
import process from "node:process";
import {
  pause,
  setPeerTimeout,
  TIMER_MS_MAX,
  waitAtMost,
} from "../../lib/system/clock.ts";
import { HeldTime } from "../tools/held_time.ts";

Deno.test("setPeerTimeout() does not count the time in which this process stood still", () => {
  using time = new HeldTime();
  let isOver = false;
  setPeerTimeout(20, () => isOver = true);
  time.standStill(100);
  time.pass(19);
  assert.equal(isOver, false);
  time.pass(1);
  assert.equal(isOver, true);
});

Deno.test("setPeerTimeout() does not double a long timeout after a stall", () => {
  const [{ setTimeout: set }, { now }] = [globalThis, performance];
  const timers: { run(): void; ms: number }[] = [];
  const hold = (run: () => void, ms: number) => timers.push({ run, ms });
  try {
    Object.assign(globalThis, { setTimeout: hold });
    performance.now = () => 0;
    setPeerTimeout(3_600_000, assert.fail);
    performance.now = () => 3_600_100;
    timers[0]?.run();
  } finally {
    globalThis.setTimeout = set;
    performance.now = now;
  }
  assert.deepEqual(timers.map(({ ms }) => ms), [3_600_000, 5_000]);
});

Deno.test("setPeerTimeout() gives the runtime only delays that it can keep", () => {
  const { setTimeout: set } = globalThis;
  const timers: { run(): void; ms: number }[] = [];
  const hold = (run: () => void, ms: number) => timers.push({ run, ms });
  try {
    Object.assign(globalThis, { setTimeout: hold });
    setPeerTimeout(-2_000, assert.fail);
    setPeerTimeout(TIMER_MS_MAX + 60_000, assert.fail);
    timers[1]?.run();
  } finally {
    globalThis.setTimeout = set;
  }
  assert.deepEqual(timers.map(({ ms }) => ms), [0, TIMER_MS_MAX, 60_000]);
});

Deno.test("setPeerTimeout() can be cancelled", async () => {
  let isOver = false;
  setPeerTimeout(1, () => isOver = true)();
  await new Promise((done) => setPeerTimeout(2, () => done(undefined)));
  assert.equal(isOver, false);
});

Deno.test("pause() waits until it is aborted", async () => {
  const abort = new AbortController();
  assert.equal(await pause(1, abort.signal), true);
  const long = pause(3_600_000, abort.signal);
  abort.abort();
  assert.equal(await long, false);
  assert.equal(await pause(3_600_000, abort.signal), false);
});

Deno.test("pause() of a negative time prints no warning", async () => {
  const warnings: string[] = [];
  const take = ({ name }: Error) => warnings.push(name);
  process.on("warning", take);
  const { signal } = new AbortController();
  assert.equal(await pause(-0.2, signal), true);
  assert.equal(await pause(0, signal), true);
  process.off("warning", take);
  assert.deepEqual(warnings, []);
});

Deno.test("pause() longer than the largest timer does not end immediately", async () => {
  const abort = new AbortController();
  const year = pause(365 * 24 * 3_600_000, abort.signal);
  // A timer that overflows fires within a millisecond.
  await pause(20, new AbortController().signal);
  abort.abort();
  assert.equal(await year, false);
});

Deno.test("waitAtMost() ends with the promise or the limit, and leaves no timer", async () => {
  assert.equal(await waitAtMost(1, new Promise(() => {})), false);
  // The check for leaks would find these timers.
  assert.equal(await waitAtMost(3_600_000, Promise.resolve()), true);
  await assert.rejects(waitAtMost(3_600_000, Promise.reject(new Error("no"))), {
    message: "no",
  });
});
