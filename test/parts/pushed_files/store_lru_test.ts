import assert from "node:assert/strict";
import { FileLru } from "../../../lib/parts/pushed_files/store.ts";

/** Adds a file as the store does, and returns the evicted files. */
function add(lru: FileLru, name: string, size: number): string[] {
  lru.add(name, size);
  return lru.trim();
}

Deno.test("FileLru drops what was not used for longest, but nothing pinned", () => {
  const lru = new FileLru((name) => name === "pinned", 10);
  assert.deepEqual(add(lru, "pinned", 4), []);
  assert.deepEqual(add(lru, "a", 3), []);
  assert.deepEqual(add(lru, "b", 3), []);
  lru.use("a");
  assert.deepEqual(add(lru, "c", 2), ["b"]);
  assert.deepEqual(add(lru, "d", 6), ["a", "c"]);
  assert.equal(lru.bytes, 10);
  // The same body again counts once.
  assert.deepEqual(add(lru, "d", 6), []);
  assert.equal(lru.bytes, 10);
  assert.equal(lru.sizeOf("b"), undefined);
  assert.equal(lru.sizeOf("pinned"), 4);
  // A new file stays, even if it does not fit.
  assert.deepEqual(add(lru, "e", 7), ["d"]);
});

Deno.test("FileLru limits the number of files, and looks at each file once", () => {
  let looks = 0;
  const lru = new FileLru((name) => (looks++, name === "0"), Infinity, 3);
  for (let i = 0; i < 1_000; i++) lru.add(String(i), 0);
  assert.equal(lru.trim().length, 997);
  assert.equal(looks, 998);
  assert.deepEqual(add(lru, "next", 0), ["998"]);
  assert.equal(lru.sizeOf("0"), 0);
});
