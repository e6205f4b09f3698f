import assert from "node:assert/strict";
import {
  HandlerQueue,
  WAITING_HARD_MAX,
  WAITING_MAX,
} from "../../../lib/parts/handlers/handler_queue.ts";
import type { OnFull } from "../../../lib/parts/handlers/spec.ts";

/** A handler queue of numbers. The test ends the runs. */
class TestQueue {
  readonly queue: HandlerQueue<number>;
  readonly begun: number[] = [];
  readonly lines: string[] = [];
  nowMs = 0;
  readonly #ends = new Map<number, () => void>();

  constructor(onFull: OnFull, concurrency = 1) {
    this.queue = new HandlerQueue({
      concurrency,
      onFull,
      label: "x",
      run: (event) => {
        this.begun.push(event);
        return new Promise((resolve) => this.#ends.set(event, resolve));
      },
      warn: (text) => this.lines.push(text),
      now: () => this.nowMs,
    });
  }

  push(from: number, to = from): void {
    for (let event = from; event <= to; event++) this.queue.push(event);
  }

  /** Ends that run, and lets the queue go on. */
  async end(event: number): Promise<void> {
    const end = this.#ends.get(event);
    assert.ok(end, `${event} does not run`);
    this.#ends.delete(event);
    end();
    for (let turn = 0; turn < 5; turn++) await Promise.resolve();
  }

  /** Ends all runs, one after another, until none is left. */
  async endAll(): Promise<void> {
    while (true) {
      const [event] = this.#ends.keys();
      if (event === undefined) return;
      await this.end(event);
    }
  }
}

Deno.test("HandlerQueue runs one event at a time, in order", async () => {
  const t = new TestQueue("wait");
  t.push(1, 3);
  assert.deepEqual(t.begun, [1]);
  await t.end(1);
  assert.deepEqual(t.begun, [1, 2]);
  t.push(4);
  await t.endAll();
  assert.deepEqual(t.begun, [1, 2, 3, 4]);
  t.push(5);
  assert.deepEqual(t.begun, [1, 2, 3, 4, 5], "idle lanes begin at once");
  assert.deepEqual(t.lines, []);
});

Deno.test("HandlerQueue runs up to its limit concurrently", async () => {
  const t = new TestQueue("wait", 3);
  t.push(1, 6);
  assert.deepEqual(t.begun, [1, 2, 3]);
  await t.end(2);
  assert.deepEqual(t.begun, [1, 2, 3, 4]);
  await t.end(4);
  await t.end(1);
  assert.deepEqual(t.begun, [1, 2, 3, 4, 5, 6]);
  t.push(7);
  assert.deepEqual(t.begun, [1, 2, 3, 4, 5, 6], "3, 5 and 6 still run");
});

Deno.test("a full queue with `drop` loses the newest event", async () => {
  const t = new TestQueue("drop");
  t.push(0, WAITING_MAX);
  assert.deepEqual(t.lines, []);
  t.push(1_000);
  assert.deepEqual(t.lines, [
    "Too many events wait for x, lost 1 of the newest",
  ]);
  await t.endAll();
  assert.deepEqual(t.begun, numbers(0, WAITING_MAX));
});

Deno.test("a full queue with `drop-oldest` loses the oldest waiting event", async () => {
  const t = new TestQueue("drop-oldest");
  t.push(0, WAITING_MAX + 2);
  await t.endAll();
  assert.deepEqual(t.begun, [0, ...numbers(3, WAITING_MAX + 2)]);
  assert.deepEqual(t.lines, [
    "Too many events wait for x, lost 1 of the oldest",
    "Too many events wait for x, lost 1 of the oldest",
  ]);
});

Deno.test("a queue with `wait` has a larger capacity, then loses the oldest event", async () => {
  const t = new TestQueue("wait");
  t.push(0, WAITING_HARD_MAX);
  assert.deepEqual(t.lines, []);
  t.push(WAITING_HARD_MAX + 1);
  assert.equal(t.lines.length, 1);
  await t.endAll();
  assert.deepEqual(t.begun, [0, ...numbers(2, WAITING_HARD_MAX + 1)]);
});

Deno.test("a queue logs lost events once a second, and counts them", async () => {
  const t = new TestQueue("drop");
  t.push(0, WAITING_MAX);
  t.push(100, 109);
  t.nowMs = 999;
  t.push(110);
  t.nowMs = 1_000;
  t.push(111);
  t.push(112, 114);
  const line = (count: number) =>
    `Too many events wait for x, lost ${count} of the newest`;
  assert.deepEqual(t.lines, [line(1), line(11)]);
  // What was not said yet is, once the queue has caught up.
  await t.endAll();
  assert.deepEqual(t.lines, [line(1), line(11), line(3)]);
});

Deno.test("a closed queue drops waiting events and ignores new ones", async () => {
  const t = new TestQueue("wait");
  t.push(1, 3);
  t.queue.close();
  t.push(4);
  await t.end(1);
  t.push(5);
  assert.deepEqual(t.begun, [1]);
});

Deno.test("HandlerQueue.finish() waits for what it has, and ignores the rest", async () => {
  const t = new TestQueue("wait", 2);
  let isFinished = false;
  t.push(1, 3);
  t.queue.finish().then(() => isFinished = true);
  t.push(4);
  await t.end(1);
  await t.end(2);
  assert.equal(isFinished, false);
  await t.end(3);
  assert.equal(isFinished, true);
  assert.deepEqual(t.begun, [1, 2, 3]);
  await new TestQueue("wait").queue.finish();
});

function numbers(from: number, to: number): number[] {
  return Array.from({ length: to - from + 1 }, (_, index) => from + index);
}

Deno.test("HandlerQueue continues after a run that throws", async () => {
  const lines: string[] = [];
  const second = Promise.withResolvers<void>();
  const queue = new HandlerQueue<number>({
    concurrency: 1,
    onFull: "wait",
    label: "x",
    run: (event) =>
      event === 1
        ? Promise.reject(new Error("a bug"))
        : Promise.resolve(second.resolve()),
    warn: (text) => lines.push(text),
    now: () => 0,
  });
  queue.push(1);
  queue.push(2);
  await second.promise;
  assert.match(lines.join(), /^Cannot handle an event: Error: a bug\n/);
});
