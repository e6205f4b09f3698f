/** Sending lines, with fake connections in virtual time. */

import assert from "node:assert/strict";
import { setImmediate } from "node:timers/promises";
import { utf8Text } from "../../../lib/kit/bytes.ts";
import {
  type LineConnection,
  LINES_WAITING_MAX,
  LineSink,
} from "../../../lib/parts/telemetry/line_sink.ts";

class Stage implements Disposable {
  nowMs = 0;
  readonly log: string[] = [];
  readonly packets: string[] = [];
  readonly dropped: number[] = [];
  connects = 0;
  closes = 0;
  /** What goes wrong at the next connect or write. */
  connectError: string | undefined;
  writeError: string | undefined;
  /** Holds writes up until it is settled. */
  gate: Promise<void> = Promise.resolve();
  hangUp = () => {};
  /** The address that the receiver's name has. */
  address = "old";
  readonly #timers = new Map<number, { call: () => void; atMs: number }>();
  #lastTimer = 0;
  readonly #real = { setTimeout, clearTimeout };

  readonly sink: LineSink;

  constructor(packetBytesMax = 1_400) {
    this.sink = new LineSink({
      target: "statsd at there:1",
      packetBytesMax,
      connect: () => this.#connect(),
      log: (level, text) => this.log.push(`[${level}] ${text}`),
      onDropped: (count) => this.dropped.push(count),
    });
    const start = (call: () => void, afterMs: number) => {
      const id = ++this.#lastTimer;
      this.#timers.set(id, { call, atMs: this.nowMs + afterMs });
      return id;
    };
    const stop = (timer: number) => this.#timers.delete(timer);
    Object.assign(globalThis, { setTimeout: start, clearTimeout: stop });
  }

  [Symbol.dispose](): void {
    Object.assign(globalThis, this.#real);
  }

  get timerCount(): number {
    return this.#timers.size;
  }

  /** Lets time pass, and whatever is under way come to its end. */
  async pass(ms: number): Promise<void> {
    const endMs = this.nowMs + ms;
    while (true) {
      await settle();
      const due = [...this.#timers].filter(([, { atMs }]) => atMs <= endMs)
        .sort(([, a], [, b]) => a.atMs - b.atMs)[0];
      if (due === undefined) break;
      const [id, { call, atMs }] = due;
      this.#timers.delete(id);
      this.nowMs = atMs;
      call();
    }
    this.nowMs = endMs;
    await settle();
  }

  // deno-lint-ignore require-await
  async #connect(): Promise<LineConnection> {
    this.connects++;
    if (this.connectError !== undefined) throw new Error(this.connectError);
    const { promise: ended, resolve } = Promise.withResolvers<void>();
    this.hangUp = resolve;
    const { address } = this;
    return {
      write: async (bytes) => {
        await this.gate;
        if (this.writeError !== undefined) throw new Error(this.writeError);
        this.packets.push(utf8Text(bytes));
      },
      ended,
      hasMoved: () => Promise.resolve(address !== this.address),
      close: () => this.closes++,
    };
  }
}

/** Runs everything that is ready, without moving the clock. */
function settle(): Promise<void> {
  return setImmediate();
}

Deno.test("LineSink collects lines for 100 ms, then waits for the next", async () => {
  using stage = new Stage();
  stage.sink.push("a\n");
  await stage.pass(60);
  stage.sink.push("b\n");
  await stage.pass(39);
  assert.deepEqual(stage.packets, []);
  assert.equal(stage.connects, 0);
  await stage.pass(1);
  assert.deepEqual(stage.packets, ["a\nb\n"]);
  assert.equal(stage.timerCount, 1, "only that of the next lookup");
  stage.sink.push("c\n");
  await stage.pass(100);
  assert.deepEqual(stage.packets, ["a\nb\n", "c\n"]);
  assert.equal(stage.connects, 1);
  assert.deepEqual([stage.log, stage.dropped], [[], []]);
});

Deno.test("LineSink fills packets with whole lines, up to a limit in bytes", async () => {
  using stage = new Stage(10);
  // 4, 6, 5 and 6 bytes: the second has a character of two.
  for (const line of ["abc\n", "abcé\n", "abcd\n", "abcde\n"]) {
    stage.sink.push(line);
  }
  await stage.pass(100);
  assert.deepEqual(stage.packets, ["abc\nabcé\n", "abcd\n", "abcde\n"]);
});

Deno.test("LineSink drops and counts lines that are longer than a packet", async () => {
  using stage = new Stage(10);
  stage.sink.push("x".repeat(10) + "\n");
  stage.sink.push("abc\n");
  await stage.pass(100);
  assert.deepEqual(stage.packets, ["abc\n"]);
  stage.sink.push("abc\n");
  await stage.pass(100);
  assert.deepEqual(stage.dropped, [1]);
});

Deno.test("LineSink sends many lines without waiting", async () => {
  using stage = new Stage();
  for (let i = 0; i < 1_000; i++) stage.sink.push(`line ${i}\n`);
  await stage.pass(0);
  assert.equal(stage.packets.join("").split("\n").length - 1, 1_000);
  assert.ok(stage.packets.every((packet) => packet.length <= 1_400));
  assert.ok(stage.packets.length < 10);
});

Deno.test("LineSink drops and counts lines that a slow receiver does not take", async () => {
  using stage = new Stage(1_400);
  const { promise, resolve } = Promise.withResolvers<void>();
  stage.gate = promise;
  for (let i = 0; i < 100_000; i++) {
    stage.sink.push(`line ${i}\n`);
    if (i === 256) await stage.pass(0);
  }
  await stage.pass(60_000);
  assert.deepEqual([stage.packets, stage.dropped], [[], []]);
  resolve();
  await stage.pass(100);
  const sent = stage.packets.join("").split("\n").length - 1;
  assert.ok(sent >= LINES_WAITING_MAX && sent < LINES_WAITING_MAX + 300);
  stage.sink.push("later\n");
  await stage.pass(100);
  assert.deepEqual(stage.dropped, [100_000 - sent]);
  assert.equal(stage.packets.at(-1), "later\n");
});

Deno.test("LineSink tries again after 5 s, logs an error once, and drops lines meanwhile", async () => {
  using stage = new Stage();
  stage.connectError = "connection refused";
  stage.sink.push("a\n");
  await stage.pass(100);
  for (let round = 0; round < 3; round++) {
    stage.sink.push("b\n");
    await stage.pass(4_900);
    assert.equal(stage.connects, 1 + round);
    stage.sink.push("c\n");
    await stage.pass(101);
    stage.sink.push("d\n");
    await stage.pass(100);
  }
  assert.deepEqual(stage.log, [
    "[WARN] agent: Cannot send metrics to statsd at there:1: connection refused",
  ]);
  stage.connectError = undefined;
  await stage.pass(5_000);
  stage.sink.push("e\n");
  await stage.pass(100);
  assert.deepEqual(stage.packets, ["e\n"]);
  assert.deepEqual(stage.dropped, [10]);
  assert.equal(
    stage.log.at(-1),
    "[INFO] agent: Sending metrics to statsd at there:1 again",
  );
});

Deno.test("LineSink connects again after a failed write or a hang-up", async () => {
  using stage = new Stage();
  stage.sink.push("a\n");
  await stage.pass(100);
  stage.writeError = "broken pipe";
  stage.sink.push("b\n");
  await stage.pass(100);
  stage.writeError = undefined;
  await stage.pass(5_000);
  stage.sink.push("c\n");
  await stage.pass(100);
  // Seen before anything is written into the void.
  stage.hangUp();
  await stage.pass(5_000);
  stage.sink.push("d\n");
  await stage.pass(100);
  assert.deepEqual(stage.packets, ["a\n", "c\n", "d\n"]);
  assert.deepEqual([stage.connects, stage.closes], [3, 2]);
  assert.deepEqual(stage.log.map((line) => line.split(": ").at(-1)), [
    "broken pipe",
    "Sending metrics to statsd at there:1 again",
    "connection closed",
    "Sending metrics to statsd at there:1 again",
  ]);
});

Deno.test("LineSink.close() sends the last lines for at most 200 ms", async () => {
  using quick = new Stage();
  quick.sink.push("a\n");
  await quick.sink.close();
  assert.deepEqual(quick.packets, ["a\n"]);
  assert.equal(quick.closes, 1);
  quick.sink.push("b\n");
  await quick.pass(10_000);
  assert.deepEqual([quick.packets, quick.timerCount], [["a\n"], 0]);

  using stuck = new Stage();
  stuck.gate = new Promise(() => {});
  stuck.sink.push("a\n");
  const closed = stuck.sink.close();
  await stuck.pass(200);
  await closed;
  assert.deepEqual([stuck.packets, stuck.closes], [[], 1]);
});

Deno.test("LineSink follows its receiver's name within 30 s, and loses no line", async () => {
  using stage = new Stage();
  stage.sink.push("a\n");
  await stage.pass(100_000);
  assert.equal(stage.closes, 0);
  stage.address = "new";
  await stage.pass(30_000);
  stage.sink.push("b\n");
  await stage.pass(100_000);
  assert.deepEqual(
    [stage.packets, stage.connects, stage.closes],
    [["a\n", "b\n"], 2, 1],
  );
  assert.deepEqual(stage.log, [
    "[INFO] agent: Following statsd at there:1 to its new address",
  ]);
  await stage.sink.close();
  assert.equal(stage.timerCount, 0);
});

Deno.test("LineSink gives up a write that hangs at a former address", async () => {
  using stage = new Stage();
  stage.gate = new Promise(() => {});
  stage.sink.push("a\n");
  await stage.pass(100);
  stage.address = "new";
  stage.gate = Promise.resolve();
  await stage.pass(35_000);
  stage.sink.push("b\n");
  await stage.pass(100);
  assert.deepEqual(stage.packets, ["b\n"]);
});
