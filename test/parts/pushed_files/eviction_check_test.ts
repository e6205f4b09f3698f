import assert from "node:assert/strict";
import { EvictionCheck } from "../../../lib/parts/pushed_files/eviction_check.ts";

/**
 * Plays a search whose own choice is always the last member.
 *
 * @param having the members that have the file, but are busy
 * @returns the number of requests after which it ends; `undefined` if it goes on
 */
function search(
  size: number,
  holders: readonly string[],
  having: readonly string[] = [],
): number | undefined {
  const members = Array.from({ length: size }, (_, i) => `n${i}`);
  const peers = new Map(members.map((name) => [name, {}]));
  const check = new EvictionCheck(holders);
  for (let asked = 0; asked < 300; asked++) {
    const name = check.next(members, asked) ?? `n${size - 1}`;
    check.answered(name, peers.has(name) && !having.includes(name));
    if (check.isEvicted(() => peers)) return asked + 1;
  }
  return undefined;
}

Deno.test("a file is evicted if all members lack it, or 16 with its holders", () => {
  assert.equal(search(3, ["n2", "n0"]), 3);
  assert.equal(search(1_000, ["n500", "n600", "n700"]), 24 + 16);
});

Deno.test("a busy member, or a holder that is down, keeps the search going", () => {
  assert.equal(search(3, ["n2"], ["n1"]), undefined);
  assert.equal(search(1_000, ["n500", "n600"], ["n600"]), undefined);
  assert.equal(search(3, ["n2", "down"]), undefined);
  assert.equal(search(3, []), undefined);
});

Deno.test("a file that a member has offered once never counts as evicted", () => {
  const check = new EvictionCheck(["a"]);
  check.answered("a", false);
  check.answered("a", true);
  assert.equal(check.isEvicted(() => new Map([["a", {}]])), false);
});
