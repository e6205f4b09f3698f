import assert from "node:assert/strict";
import { decodeEventDigest } from "../../../lib/wire/serf_messages.ts";
import { Parts } from "../../tools/serf/parts.ts";

const NO_BYTES = new Uint8Array(0);

/** Events arrive: `5a` is one with the name "a" and time 5. */
function hear(parts: Parts, events: string, nowMs = 0): void {
  for (const event of events.split(" ")) {
    const ltime = BigInt(Number.parseInt(event));
    const name = event.replace(/^\d+/, "");
    const message = { ltime, name, payload: NO_BYTES, coalesce: false };
    parts.nowMs = nowMs;
    parts.userEvents.handleGossip(message);
  }
}

/** The payload of an ack, with a coordinate of a single byte. */
function ackOf(parts: Parts): Uint8Array {
  return Uint8Array.of(1, 0xc0, ...parts.userEvents.digest.encode());
}

/** Whether each notices that the other knows other events, a second later. */
function differences(a: Parts, b: Parts, nowMs = 1_000): [boolean, boolean] {
  a.nowMs = b.nowMs = nowMs;
  return [
    a.userEvents.digest.isDifferent(ackOf(b)),
    b.userEvents.digest.isDifferent(ackOf(a)),
  ];
}

Deno.test("members that know the same events have equal digests", () => {
  const [a, b] = [new Parts(), new Parts()];
  hear(a, "1a 2b 2c 4d");
  hear(b, "4d 2c 2b 1a");
  assert.deepEqual(differences(a, b), [false, false]);
  a.nowMs = 1_000;
  assert.deepEqual(decodeEventDigest(ackOf(a))?.count, 5);
});

Deno.test("a member that lacks an event is noticed from both sides", () => {
  for (
    const lacking of ["1a 2b", "1a 2b 2d", "2b 2c", "1a 1b 2c", "1a 3b 3c"]
  ) {
    const [a, b] = [new Parts(), new Parts()];
    hear(a, "1a 2b 2c 3d");
    hear(b, `${lacking} 3d`);
    assert.deepEqual(differences(a, b), [true, true], lacking);
  }
});

Deno.test("a digest leaves out what may still be on its way", () => {
  const [a, b] = [new Parts(), new Parts()];
  for (const parts of [a, b]) hear(parts, "1a 2b");
  hear(a, "2c 3d", 500);
  assert.deepEqual(differences(a, b, 1_000), [false, false]);
  assert.deepEqual(differences(a, b, 1_200), [true, true]);
});

Deno.test("members compare only times that both should know", () => {
  const [a, joiner] = [new Parts(), new Parts()];
  hear(a, "1a 2b 3c 4d");
  joiner.core.oldEventFilter.restored(4n);
  hear(joiner, "4d");
  assert.deepEqual(differences(a, joiner), [false, false]);
  hear(a, "4e");
  assert.deepEqual(differences(a, joiner), [true, false]);
});

Deno.test("acks have no digest in a quiet cluster, and HashiCorp's have none at all", () => {
  const parts = new Parts();
  assert.equal(parts.userEvents.digest.encode().length, 0);
  hear(parts, "1a");
  parts.nowMs = 10_000;
  assert.ok(parts.userEvents.digest.encode().length > 0);
  parts.nowMs = 10_001;
  assert.equal(parts.userEvents.digest.encode().length, 0);
  for (const payload of [NO_BYTES, Uint8Array.of(1, 0xc0)]) {
    assert.equal(parts.userEvents.digest.isDifferent(payload), false);
  }
  assert.equal(
    parts.userEvents.digest.isDifferent(Uint8Array.of(1, 0xc0, 7)),
    false,
  );
  assert.equal(parts.takeLog().length, 1);
});

Deno.test("a member that has joined after the first events can compare the recent ones", () => {
  const [a, joiner] = [new Parts(), new Parts()];
  hear(a, "1a 2b");
  joiner.core.oldEventFilter.restored(3n);
  hear(a, "3c", 60_000);
  a.nowMs = joiner.nowMs = 61_000;
  assert.equal(joiner.userEvents.digest.isDifferent(ackOf(a)), true);
});
