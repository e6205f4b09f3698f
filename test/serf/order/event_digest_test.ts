import assert from "node:assert/strict";
import { WireError } from "../../../lib/wire/wire_error.ts";
import { decodeDigest, encodeDigest } from "../../../lib/wire/serf_messages.ts";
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
function ackOf(parts: Parts, members = 0): Uint8Array {
  const digest = encodeDigest(parts.userEvents.digest.current(), members);
  return Uint8Array.of(1, 0xc0, ...digest);
}

function differsFrom(parts: Parts, ack: Uint8Array): boolean {
  const digest = decodeDigest(ack);
  return digest !== undefined && parts.userEvents.digest.isDifferent(digest);
}

/** Whether each notices that the other knows other events, a second later. */
function differences(a: Parts, b: Parts, nowMs = 1_000): [boolean, boolean] {
  a.nowMs = b.nowMs = nowMs;
  return [
    differsFrom(a, ackOf(b)),
    differsFrom(b, ackOf(a)),
  ];
}

Deno.test("members that know the same events have equal digests", () => {
  const [a, b] = [new Parts(), new Parts()];
  hear(a, "1a 2b 2c 4d");
  hear(b, "4d 2c 2b 1a");
  assert.deepEqual(differences(a, b), [false, false]);
  a.nowMs = 1_000;
  assert.deepEqual(decodeDigest(ackOf(a))?.count, 5);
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
  assert.equal(ackOf(parts).length, 2);
  hear(parts, "1a");
  parts.nowMs = 10_000;
  assert.ok(ackOf(parts).length > 2);
  parts.nowMs = 10_001;
  assert.equal(ackOf(parts).length, 2);
  for (const payload of [NO_BYTES, Uint8Array.of(1, 0xc0)]) {
    assert.equal(differsFrom(parts, payload), false);
  }
  assert.throws(() => decodeDigest(Uint8Array.of(1, 0xc0, 7)), WireError);
});

Deno.test("the number of members says nothing about events, and travels with or without them", () => {
  const [a, quiet] = [new Parts(), new Parts()];
  hear(a, "1a 2b");
  a.nowMs = 1_000;
  assert.equal(differsFrom(a, ackOf(quiet, 7)), false);
  assert.equal(differsFrom(quiet, ackOf(a, 7)), true);
  assert.deepEqual(
    [ackOf(quiet, 7), ackOf(a, 7), ackOf(a)].map((ack) =>
      decodeDigest(ack)?.members
    ),
    [7, 7, 0],
  );
});

Deno.test("a member that has joined after the first events can compare the recent ones", () => {
  const [a, joiner] = [new Parts(), new Parts()];
  hear(a, "1a 2b");
  joiner.core.oldEventFilter.restored(3n);
  hear(a, "3c", 60_000);
  a.nowMs = joiner.nowMs = 61_000;
  assert.equal(differsFrom(joiner, ackOf(a)), true);
});
