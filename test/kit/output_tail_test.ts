import assert from "node:assert/strict";
import { OutputTail } from "../../lib/kit/output_tail.ts";

Deno.test("OutputTail does not keep the buffer of a chunk", () => {
  const tail = new OutputTail(4);
  const chunk = Uint8Array.of(1, 2, 3, 4, 5);
  tail.push(chunk);
  chunk.fill(0);
  assert.deepEqual([...tail.toBytes()], [2, 3, 4, 5]);
  assert.equal(tail.toBytes().buffer.byteLength, 4);
});

Deno.test("OutputTail has the end of the output after each chunk", () => {
  for (const max of [1, 4, 7, 100]) {
    const tail = new OutputTail(max);
    const all: number[] = [];
    for (const length of [0, 1, 2, 1, 3, 0, 7, 8, 4, 20, 1, 5]) {
      const chunk = Uint8Array.from({ length }, (_, i) => all.length + i);
      const earlier = tail.toBytes();
      tail.push(chunk);
      assert.deepEqual([...earlier], all.slice(-max));
      all.push(...chunk);
      assert.deepEqual([...tail.toBytes()], all.slice(-max));
    }
  }
});

Deno.test("OutputTail copies each byte only a few times", () => {
  const { set } = Uint8Array.prototype;
  let copied = 0;
  Uint8Array.prototype.set = function (source, at) {
    copied += source.length;
    set.call(this, source, at);
  };
  const tail = new OutputTail(100_000);
  try {
    for (let i = 0; i < 2_000; i++) tail.push(new Uint8Array(100));
  } finally {
    Reflect.deleteProperty(Uint8Array.prototype, "set");
  }
  const ratio = copied / tail.bytesTotal;
  assert.ok(ratio >= 1 && ratio <= 3, `${ratio}`);
});
