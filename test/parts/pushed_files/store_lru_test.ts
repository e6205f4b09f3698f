import assert from "node:assert/strict";
import { FileLru } from "../../../lib/parts/pushed_files/store.ts";

Deno.test("Shelf drops what was not used for longest, but nothing pinned", () => {
  const lru = new FileLru((name) => name === "pinned", 10);
  assert.deepEqual(lru.add("pinned", 4), []);
  assert.deepEqual(lru.add("a", 3), []);
  assert.deepEqual(lru.add("b", 3), []);
  lru.use("a");
  assert.deepEqual(lru.add("c", 2), ["b"]);
  assert.deepEqual(lru.add("d", 6), ["a", "c"]);
  assert.equal(lru.bytes, 10);
  // The same body again counts once.
  assert.deepEqual(lru.add("d", 6), []);
  assert.equal(lru.bytes, 10);
  assert.equal(lru.sizeOf("b"), undefined);
  assert.equal(lru.sizeOf("pinned"), 4);
  // A new file stays, even if it does not fit.
  assert.deepEqual(lru.add("e", 7), ["d"]);
});
