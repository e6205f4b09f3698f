import assert from "node:assert/strict";
import { Parts } from "../tools/serf/parts.ts";

const NO_BYTES = new Uint8Array(0);

function bytesOf(text: string): Uint8Array {
  return new TextEncoder().encode(text);
}

function event(
  ltime: bigint,
  name: string,
  text = "",
): { ltime: bigint; name: string; payload: Uint8Array; coalesce: boolean } {
  return { ltime, name, payload: bytesOf(text), coalesce: false };
}

Deno.test("UserEvents accepts what is new within the window (`stale_window`)", () => {
  // Sequence run against serf 0.9.4.
  const parts = new Parts();
  const accepted = [1_000n, 489n, 488n, 487n, 1_000n].map((ltime) =>
    parts.userEvents.handleGossip(event(ltime, "e"))
  );
  assert.deepEqual(accepted, [true, true, false, false, false]);
  assert.equal(parts.core.eventClock.time, 1_001n);
  assert.deepEqual(parts.takeLog(), [
    "[WARN] serf: received old event e from time 488 (current: 1001)",
    "[WARN] serf: received old event e from time 487 (current: 1001)",
  ]);
});

Deno.test("UserEvents.send() uses a new time for each event", () => {
  const parts = new Parts();
  const { userEvents, core } = parts;
  const first = { name: "deploy", payload: bytesOf("v1"), coalesce: true };
  const { body } = userEvents.send(first);
  // The layout is that of serf's own encoder: CC, LTime, Name, Payload.
  assert.deepEqual(
    body,
    Uint8Array.fromHex(
      "0384a24343c3a54c54696d6501a44e616d65a66465706c6f79a75061796c6f6164a27631",
    ),
  );
  userEvents.send({ name: "x", payload: NO_BYTES, coalesce: false });
  assert.equal(core.eventClock.time, 3n);
  assert.deepEqual(parts.takeEvents(), ["user: deploy@1=v1", "user: x@2="]);
});

Deno.test("UserEvents.send() refuses events that are too long", () => {
  const parts = new Parts();
  const { userEvents } = parts;
  const sendBytes = (payloadBytes: number) =>
    userEvents.send({
      name: "n",
      payload: new Uint8Array(payloadBytes),
      coalesce: false,
    });
  assert.throws(() => sendBytes(512), {
    name: "RangeError",
    message: "user event exceeds configured limit of 512 bytes before encoding",
  });
  assert.throws(() => sendBytes(482), {
    name: "RangeError",
    message:
      "encoded user event exceeds configured limit of 512 bytes after encoding",
  });
  assert.equal(parts.core.eventClock.time, 1n);
  assert.deepEqual(parts.takeEvents(), []);
  // Name and payload of 482 bytes make an encoding of exactly 512.
  assert.equal(sendBytes(481).body.length, 512);
});

Deno.test("UserEvents limits the events of one time", () => {
  const parts = new Parts();
  const { userEvents } = parts;
  for (let i = 0; i < 1_024; i++) {
    assert.equal(userEvents.handleGossip(event(1n, "e", `${i}`)), true);
  }
  assert.equal(userEvents.handleGossip(event(1n, "e", "one more")), false);
  assert.deepEqual(parts.takeLog(), [
    "[WARN] serf: too many events at time 1, dropping e",
  ]);
  assert.equal(userEvents.handleGossip(event(2n, "e", "one more")), true);
});

Deno.test("UserEvents limits all remembered events, and forgets the oldest first", () => {
  const parts = new Parts();
  const { userEvents } = parts;
  const payload = new Uint8Array(512 * 1024);
  for (let ltime = 1n; ltime <= 9n; ltime++) {
    assert.equal(
      userEvents.handleGossip({ ...event(ltime, "big"), payload }),
      true,
    );
  }
  const kept = userEvents.groups().filter((group) => group !== undefined);
  assert(kept.length < 9);
  assert.equal(kept.at(-1)?.ltime, 9n);
  // What gave way is old now; it does not come again.
  assert.equal(
    userEvents.handleGossip({ ...event(1n, "big"), payload }),
    false,
  );
});
