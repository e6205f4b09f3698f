import assert from "node:assert/strict";
import { release, resized } from "../../lib/kit/bytes.ts";
import {
  isPacked,
  packBytes,
  SharedBuffer,
} from "../../lib/kit/small_bytes.ts";

const ALL = Uint8Array.from({ length: 256 }, (_, i) => i);

Deno.test("packBytes() keeps every byte", () => {
  const packed = packBytes(ALL);
  assert.equal(packed.length, ALL.length);
  assert.deepEqual(new SharedBuffer(1_024).unpack(packed), ALL);
  assert(isPacked(packed, ALL));
  assert(!isPacked(packed, ALL.toReversed()));
  assert(!isPacked(packed, ALL.subarray(1)));
});

Deno.test("packBytes() takes more bytes than a call can have arguments", () => {
  const bytes = Uint8Array.from({ length: 1_000_003 }, (_, i) => i % 251);
  assert(isPacked(packBytes(bytes), bytes));
});

Deno.test("SharedBuffer makes arrays that do not overlap", () => {
  const shared = new SharedBuffer(16);
  const lengths = [3, 4, 0, 4, 4, 5, 2];
  const arrays = lengths.map((length, i) => shared.take(length).fill(i + 1));
  assert.deepEqual(
    arrays.map((bytes) => bytes.join("")),
    ["111", "2222", "", "4444", "5555", "66666", "77"],
  );
  const buffers = arrays.map(({ buffer }) => buffer);
  assert.deepEqual(
    buffers.map((buffer) => buffers.indexOf(buffer)),
    [0, 0, 0, 0, 0, 5, 6],
    "a long one has its own, and so has one that does not fit",
  );
});

Deno.test("release() and resized() leave the other arrays of a shared buffer alone", () => {
  const shared = new SharedBuffer(16);
  const [a, b, c] = [1, 2, 3].map((mark) => shared.take(2).fill(mark));
  assert(a && b && c);
  release(a);
  assert.deepEqual(resized(c, 3), Uint8Array.of(3, 3, 0));
  assert.deepEqual(b, Uint8Array.of(2, 2));
  const own = shared.take(5);
  release(own);
  assert.equal(own.length, 0);
});
