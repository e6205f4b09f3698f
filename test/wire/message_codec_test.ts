import assert from "node:assert/strict";
import { fc } from "../properties.ts";
import { Memo } from "../../lib/wire/message_codec.ts";

Deno.test("Memo.get() caches neither long input nor errors", () => {
  let calls = 0;
  const memo = new Memo((bytes) => {
    calls++;
    if (bytes[0] === 0) throw new RangeError("zero");
    return bytes.length;
  }, { slots: 4, bytesMax: 2 });
  assert.equal(memo.get(Uint8Array.of(1, 2, 3)), 3);
  assert.equal(memo.get(Uint8Array.of(1, 2, 3)), 3);
  assert.throws(() => memo.get(Uint8Array.of(0)), /zero/);
  assert.throws(() => memo.get(Uint8Array.of(0)), /zero/);
  assert.equal(calls, 4);
});

Deno.test("Memo is correct when slots collide", async () => {
  const memo = new Memo((bytes) => bytes.toHex(), { slots: 2, bytesMax: 8 });
  await fc.assert(
    fc.property(fc.array(fc.uint8Array({ maxLength: 10 })), (inputs) => {
      for (const bytes of inputs) assert.equal(memo.get(bytes), bytes.toHex());
    }),
  );
});
