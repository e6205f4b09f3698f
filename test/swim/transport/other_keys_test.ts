/** Which key a node uses for a peer that does not use its primary key. */

import assert from "node:assert/strict";
import { OtherKeys } from "../../../lib/swim/transport/other_keys.ts";
import type { StreamMessage } from "../../../lib/wire/messages.ts";
import {
  addressOf,
  Driver,
  failedJoin,
  JOINED,
  type KeyName,
  keyOf,
  keyringOf,
  member,
  ping,
  pushPull,
} from "./driver.ts";

const ERROR: StreamMessage = { kind: "error", text: "no" };

/** Sends a message to a member, and returns the key of each packet that this causes. */
function keysTo(a: Driver, number: number): Set<KeyName> {
  const before = a.packets.length;
  a.act((engine) =>
    engine.sendUserMessage(addressOf(number), Uint8Array.of(1))
  );
  return new Set(a.packets.slice(before).map(({ key }) => key));
}

Deno.test("a peer that uses an old key gets packets in both keys, until it uses the primary", () => {
  const a = new Driver({ keyring: keyringOf(1, 2, 3) });
  for (const key of [2, 3, 1, 2]) {
    a.hear(ping(), { key });
    assert.deepEqual(keysTo(a, 1), new Set([1, key]));
    assert.deepEqual(keysTo(a, 2), new Set([1]));
  }
});

Deno.test("a key that was removed encrypts nothing more", () => {
  const keyring = keyringOf(1, 2, 3);
  const a = new Driver({ keyring });
  a.hear(ping(), { key: 2 });
  assert.deepEqual(keysTo(a, 1), new Set([1, 2]));
  keyring.remove(keyOf(2));
  assert.deepEqual(keysTo(a, 1), new Set([1]));
  a.join(1);
  assert.equal(a.dial().accept().written[0]?.key, 1);
});

Deno.test("a peer whose key has become the primary gets each packet once", () => {
  const keyring = keyringOf(1, 2);
  const a = new Driver({ keyring });
  a.hear(ping(), { key: 2 });
  keyring.use(keyOf(2));
  const before = a.packets.length;
  assert.deepEqual(keysTo(a, 1), new Set([2]));
  assert.equal(a.packets.length, before + 1);
});

Deno.test("while encryption is turned on, a peer also gets plaintext unless it has just encrypted", () => {
  const a = new Driver({ keyring: keyringOf(1) });
  a.engine.setEncryptionRules({
    verifyIncoming: false,
    verifyOutgoing: true,
    speaksBoth: true,
  });
  for (const key of [1, "plain", 1] as const) {
    a.hear(ping(), { key });
    assert.deepEqual(keysTo(a, 1), new Set([1, key]));
    assert.deepEqual(keysTo(a, 2), new Set([1, "plain"]));
  }
});

Deno.test("a stream is answered in the key of its request", () => {
  const a = new Driver({ keyring: keyringOf(1, 2) });
  for (const key of [2, 1]) {
    assert.equal(a.connect().send(ping(), { key }).written[0]?.key, key);
  }
});

Deno.test("a request is repeated in the key of the peer's error", () => {
  const a = new Driver({ keyring: keyringOf(1, 2) });
  const outcomes = a.join(1);
  a.dial().accept().send(ERROR, { key: 2 });
  a.dial().accept().send(pushPull([member(1)]), { key: 2 });
  assert.deepEqual(
    a.dials.map(({ written, state }) => [written[0]?.key, state]),
    [[1, "closed"], [2, "closed"]],
  );
  assert.deepEqual(outcomes, JOINED);
});

Deno.test("a request is repeated at most once, and not after an error in its own key", () => {
  for (const keys of [[1], [2, 3]]) {
    const a = new Driver({ keyring: keyringOf(1, 2, 3) });
    const outcomes = a.join(1);
    for (const key of keys) a.dial().accept().send(ERROR, { key });
    assert.equal(a.dials.length, keys.length);
    assert.deepEqual(outcomes, failedJoin("remote error: no"));
  }
});

Deno.test("a state in another installed key is accepted at once", () => {
  const a = new Driver({ keyring: keyringOf(1, 2) });
  const outcomes = a.join(1);
  a.dial().accept().send(pushPull([member(1)]), { key: 2 });
  assert.deepEqual(outcomes, JOINED);
});

Deno.test("OtherKeys.expectsDuplicates holds only while a peer may use two keys", () => {
  const cases: [keys: number[], speaksBoth: boolean, expected: boolean][] = [
    [[], false, false],
    [[1], false, false],
    [[1], true, true],
    [[1, 2], false, true],
  ];
  for (const [keys, speaksBoth, expected] of cases) {
    const keyring = keys.length > 0 ? keyringOf(...keys) : undefined;
    const otherKeys = new OtherKeys({ keyring, speaksBoth });
    assert.equal(otherKeys.expectsDuplicates, expected);
  }
});
