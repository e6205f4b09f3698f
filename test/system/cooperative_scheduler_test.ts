import assert from "node:assert/strict";
import { clearImmediate, setImmediate } from "node:timers";
import {
  mapInChunks,
  socketsPolled,
  takeTurn,
  yieldToSockets,
} from "../../lib/system/cooperative_scheduler.ts";
import { piecesBetweenPackets, work } from "../net/busy.ts";
import { HeldClock } from "../net/held_clock.ts";

Deno.test("what has arrived is handled between the pieces of several jobs", async () => {
  const most = await piecesBetweenPackets((piece) => {
    const job = async () => {
      for (let i = 0; i < 20; i++) {
        await yieldToSockets();
        piece(6);
      }
    };
    return Promise.all([job(), job(), job()]);
  });
  // With a timer for each job, ten pieces and more would come first.
  assert.ok(most <= 4, `${most} pieces without a packet`);
});

Deno.test("packets are read between pieces even if the runtime is never idle", async () => {
  // Incremental garbage collection has the same effect.
  let next = setImmediate(function spin(): void {
    work(1);
    next = setImmediate(spin);
  });
  const most = await piecesBetweenPackets(async (piece) => {
    for (let i = 0; i < 12; i++) {
      await yieldToSockets();
      piece(6);
    }
  });
  clearImmediate(next);
  await socketsPolled();
  assert.ok(most <= 4, `${most} pieces without a packet`);
});

Deno.test("mapInChunks() keeps the order, and lets packets in", async () => {
  const items = Array.from({ length: 20 }, (_, i) => i);
  const most = await piecesBetweenPackets(async (piece) => {
    const doubled = await mapInChunks(items, (item) => (piece(6), 2 * item));
    assert.deepEqual(doubled, items.map((item) => 2 * item));
  });
  await socketsPolled();
  assert.ok(most <= 4, `${most} pieces without a packet`);
});

Deno.test("jobs take turns", async () => {
  // In what is left of the previous test's turn, the second job could begin first.
  await socketsPolled();
  work(6);
  const order: string[] = [];
  const job = async (name: string, pieceMs: number) => {
    for (let piece = 0; piece < 3; piece++) {
      await yieldToSockets();
      order.push(name);
      work(pieceMs);
    }
  };
  await Promise.all([job("a", 6), job("b", 6)]);
  assert.equal(order.join(""), "ababab");
});

Deno.test("short pieces follow each other until the turn is over", async () => {
  await socketsPolled();
  using clock = new HeldClock();
  await yieldToSockets();
  let hasRested = false;
  setTimeout(() => hasRested = true);
  for (let piece = 0; piece < 1_000; piece++) {
    clock.pass(0.004);
    await yieldToSockets();
  }
  assert.equal(hasRested, false, "after 4 ms");
  clock.pass(2);
  await yieldToSockets();
  assert.equal(hasRested, true, "after 6 ms");
  await socketsPolled();
});

Deno.test("what has arrived is handled between the answers to many clients", async () => {
  const most = await piecesBetweenPackets((piece) =>
    Promise.all(
      Array.from({ length: 60 }, async () => {
        await takeTurn("a");
        // An endpoint begins its work a few steps later.
        for (let step = 0; step < 10; step++) await undefined;
        piece(2);
      }),
    )
  );
  // The runtime alone would do all of them.
  assert.ok(most <= 8, `${most} answers without a packet`);
});

Deno.test("many jobs of one source do not delay those of others", async () => {
  const order: string[] = [];
  const job = async (source: string) => {
    await takeTurn(source);
    order.push(source);
  };
  await Promise.all([...Array(50).fill("a"), "b"].map(job));
  assert.ok(order.indexOf("b") < 3, order.join(""));
});
