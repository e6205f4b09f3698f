import assert from "node:assert/strict";
import { fc } from "../../properties.ts";
import type { UserEvent } from "../../../lib/serf/event.ts";
import type { LinkedEvent } from "../../../lib/serf/order/event_link.ts";
import { EventOrder } from "../../../lib/serf/order/event_order.ts";
import { MissedEvents } from "../../../lib/serf/order/missed_events.ts";
import { encodeMessage } from "../../../lib/wire/messages.ts";
import {
  decodeSerfMessage,
  encodeSerfMessage,
  type UserEventMessage,
} from "../../../lib/wire/serf_messages.ts";
import { eventLine, joined, type Node } from "../../tools/serf/cluster.ts";
import { Parts } from "../../tools/serf/parts.ts";

const NO_BYTES = new Uint8Array(0);

/** Events without content; the first time is 1. */
class Bench {
  readonly missed = new MissedEvents({ timesMax: 512, gossipIntervalMs: 200 });
  readonly order = new EventOrder(this.missed);

  /** @param previous an event that this one names, and that has not arrived */
  add(nowMs: number, ltime: number, name = "", previous?: LinkedEvent): void {
    this.missed.arrived({ ltime: BigInt(ltime), hash: 0 }, 1n, nowMs);
    if (previous !== undefined) this.missed.noteMissingLink(previous, nowMs);
    const event: UserEvent = {
      type: "user",
      ltime: BigInt(ltime),
      name,
      payload: NO_BYTES,
      coalesce: false,
    };
    this.order.add({ event, key: name, previous });
  }

  take(nowMs: number): string {
    return this.order.take(nowMs).map(({ ltime, name }) => `${ltime}${name}`)
      .join(" ");
  }
}

Deno.test("EventOrder delivers the events of one packet by their times", () => {
  const bench = new Bench();
  for (const ltime of [5, 4, 3, 2, 1]) bench.add(0, ltime);
  bench.add(0, 2, "b");
  bench.add(0, 2, "a");
  assert.equal(bench.take(0), "1 2 2a 2b 3 4 5");
  assert.equal(bench.order.dueMs, Infinity);
});

Deno.test("EventOrder holds an event until the one that it has overtaken comes", () => {
  const bench = new Bench();
  bench.add(0, 1);
  bench.add(0, 3);
  assert.equal(bench.take(0), "1");
  bench.add(10, 4);
  assert.equal(bench.take(10), "");
  bench.add(20, 2);
  assert.equal(bench.take(20), "2 3 4");
  bench.add(30, 1, "late");
  bench.add(30, 5);
  assert.equal(bench.take(30), "1late 5");
});

Deno.test("EventOrder waits for an empty time no longer than it pays", () => {
  const bench = new Bench();
  bench.add(0, 2);
  assert.equal(bench.take(0), "");
  assert.equal(bench.order.dueMs, 500);
  assert.equal(bench.take(499), "");
  assert.equal(bench.take(500), "2");
  bench.add(510, 3);
  assert.equal(bench.take(510), "3");
});

Deno.test("EventOrder waits for an event that another one names, although its time is not empty", () => {
  const bench = new Bench();
  bench.add(0, 1, "other");
  bench.add(0, 2, "shut", { ltime: 1n, hash: 0xbeef });
  bench.add(0, 3);
  assert.equal(bench.take(0), "1other");
  assert.equal(bench.order.dueMs, 2_000);
  bench.missed.arrived({ ltime: 1n, hash: 0xbeef }, 3n, 900);
  assert.equal(bench.take(900), "2shut 3");
});

Deno.test("EventOrder learns that times stay empty, and that named events do not exist", () => {
  const bench = new Bench();
  const delaysMs: number[] = [];
  let nowMs = 0;
  for (let i = 1; i <= 40; i++) {
    bench.add(nowMs, 2 * i, "", i % 2 ? undefined : { ltime: 1n, hash: i });
    const startMs = nowMs;
    while (bench.take(nowMs) === "") nowMs = bench.order.dueMs;
    delaysMs.push(nowMs - startMs);
    nowMs += 100;
  }
  assert.ok(delaysMs.slice(0, 6).every((ms) => ms >= 500), `${delaysMs}`);
  assert.ok(delaysMs.filter((ms) => ms > 0).length < 12, `${delaysMs}`);
});

Deno.test("EventOrder holds a limited number of events", () => {
  const bench = new Bench();
  for (let i = 2; !bench.order.isFull; i++) bench.add(0, i);
  assert.equal(bench.take(0), "");
  assert.equal(bench.order.takeAll().length, 8_192);
  assert.equal(bench.order.isFull, false);
});

Deno.test("EventOrder delivers every event once, in any order of arrival", async () => {
  const arrival = fc.record({ gapMs: fc.nat(400), ltime: fc.nat(30) });
  await fc.assert(fc.property(fc.array(arrival), (arrivals) => {
    const bench = new Bench();
    const told: string[] = [];
    let nowMs = 0;
    for (const [i, { gapMs, ltime }] of arrivals.entries()) {
      nowMs += gapMs;
      bench.add(nowMs, ltime, `-${i}`);
      told.push(...bench.take(nowMs).split(" "));
    }
    while (bench.order.dueMs < Infinity) {
      told.push(...bench.take(bench.order.dueMs).split(" "));
    }
    assert.deepEqual(
      told.filter((text) => text !== "").sort(),
      arrivals.map(({ ltime }, i) => `${ltime}-${i}`).sort(),
    );
  }));
});

Deno.test("UserEvents names the previous event in one that follows soon", () => {
  const sender = new Parts();
  const send = (name: string, nowMs: number, bytes = 0) => {
    const payload = new Uint8Array(bytes);
    const event = { name, payload, coalesce: false };
    sender.nowMs = nowMs;
    const { body } = sender.userEvents.send(event);
    const { kind: _, ...message } = decodeSerfMessage(body) as UserEventMessage;
    return message;
  };
  const open = send("open", 0);
  const shut = send("shut", 1_000);
  assert.equal(open.previous, undefined);
  assert.notEqual(shut.previous, undefined);
  assert.equal(send("much later", 9_000).previous, undefined);
  // The field must not make an event too long.
  assert.equal(send("full", 9_000, 478).previous, undefined);

  const receiver = new Parts();
  const { userEvents } = receiver;
  const other = { ...open, name: "other" };
  const take = (nowMs: number) => {
    receiver.nowMs = nowMs;
    userEvents.deliver();
    return receiver.take("event").map(({ event }) => eventLine(event));
  };
  userEvents.handleGossip(other);
  userEvents.handleGossip(shut);
  assert.deepEqual(take(0), ["user: other@1="]);
  receiver.nowMs = 700;
  userEvents.handleGossip(open);
  assert.deepEqual(take(700), ["user: open@1=", "user: shut@2="]);
});

Deno.test("a node delivers what it holds when it leaves or stops", () => {
  for (const end of ["leave", "shutdown"] as const) {
    const { cluster, nodes } = joined(["a", "b"]);
    const [a] = nodes as [Node];
    const body = encodeSerfMessage({
      kind: "userEvent",
      ltime: 9n,
      name: "late",
      coalesce: false,
      payload: NO_BYTES,
    });
    cluster.call(a, (engine, nowMs) => {
      const bytes = encodeMessage({ kind: "user", body });
      engine.handlePacket("10.9.9.9:7946", bytes, nowMs);
    });
    assert.deepEqual(a.events, []);
    cluster.call(a, (engine, nowMs) => engine[end](nowMs));
    assert.equal(a.events[0], "user: late@9=");
  }
});
