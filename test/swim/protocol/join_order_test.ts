/** When a join dials each of several addresses, and when it sends its state. */

import assert from "node:assert/strict";
import { LEAD_MS } from "../../../lib/swim/protocol/join.ts";
import {
  addressOf,
  Driver,
  failedJoin,
  JOINED,
  member,
  pushPull,
} from "../transport/driver.ts";

/** For each stream that the node has dialed, whether it has sent its state. */
function haveBegun(a: Driver): boolean[] {
  return a.dials.map(({ written }) => written.length > 0);
}

Deno.test("join() sends to the first address that connects, and tells the others what it learned", () => {
  const a = new Driver();
  a.join(1, 2, 3, 4);
  a.dial(1).accept();
  a.dial(0).accept();
  a.dial(2).refuse();
  assert.deepEqual(haveBegun(a), [false, true, false, false]);
  a.dial(1).send(pushPull([member(2)]));
  a.dial(3).accept();
  for (const stream of [a.dial(0), a.dial(3)]) {
    const names = stream.first("pushPull").states.map(({ node }) => node.name);
    assert.deepEqual(names.sort(), ["a", "m2"]);
  }
});

Deno.test("join() lets each other address wait a limited time for a silent first one", () => {
  const a = new Driver();
  a.join(1, 2);
  a.dial(0).accept();
  a.advance(LEAD_MS / 2);
  a.dial(1).accept();
  a.advance(LEAD_MS - 1);
  assert.deepEqual(haveBegun(a), [true, false]);
  a.advance(1);
  assert.deepEqual(haveBegun(a), [true, true]);
});

Deno.test("join() reports an address once if it has closed the stream while it waited", () => {
  const a = new Driver();
  let isWanted = true;
  const outcomes = a.join(2, {
    address: addressOf(1),
    isWanted: () => isWanted,
  });
  a.dial(0).accept();
  a.dial(1).accept().close();
  isWanted = false;
  a.dial(0).send(pushPull([member(2)]));
  const errors = ["Failed to join 10.1.0.1: EOF"];
  assert.deepEqual(outcomes, [{ contacted: 1, errors }]);
});

Deno.test("join() dials 16 addresses at a time, and ends after the last", () => {
  const a = new Driver();
  const outcomes = a.join(...Array.from({ length: 20 }, (_, i) => i + 1));
  for (let i = 0; i < 20; i++) {
    assert.equal(a.dials.length, Math.min(16 + i, 20));
    assert.equal(outcomes.length, 0);
    a.dial(i).refuse();
  }
  assert.equal(outcomes[0]?.errors.length, 20);
});

Deno.test("join() sends nothing to an address that was withdrawn during the dial", () => {
  for (const isKept of [true, false]) {
    const a = new Driver();
    let isWanted = true;
    const outcomes = a.join({
      address: addressOf(1),
      isWanted: () => isWanted,
    });
    isWanted = isKept;
    a.dial().accept().send(pushPull([member(1)]));
    assert.deepEqual(haveBegun(a), [isKept]);
    assert.deepEqual(
      outcomes,
      isKept ? JOINED : failedJoin("the address was withdrawn"),
    );
  }
});
