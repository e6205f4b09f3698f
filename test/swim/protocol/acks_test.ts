import assert from "node:assert/strict";
import { Acks } from "../../../lib/swim/protocol/acks.ts";

/** Passes on an ack with that number. */
function arrive(acks: Acks, seqNo: number): void {
  acks.arrived({ kind: "ack", seqNo, payload: new Uint8Array(0) });
}

Deno.test("arrived() calls the listener for each ack until its number is forgotten", () => {
  const acks = new Acks();
  let count = 0;
  const seqNo = acks.expect(() => count++);
  acks.expect(() => assert.fail("This is the ack of another ping"));
  arrive(acks, seqNo);
  arrive(acks, seqNo);
  acks.forget(seqNo);
  for (const other of [seqNo, 0, 1_000_000]) arrive(acks, other);
  assert.equal(count, 2);
});

Deno.test("expect() forgets the oldest number when too many are awaited", () => {
  const acks = new Acks();
  const heard: number[] = [];
  const seqNos = Array.from({ length: 3_329 }, (_, i) => {
    return acks.expect(() => heard.push(i));
  });
  for (const seqNo of seqNos) arrive(acks, seqNo);
  assert.deepEqual([heard.length, heard[0]], [3_328, 1]);
});
