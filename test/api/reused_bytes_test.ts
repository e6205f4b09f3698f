/**
 * A program may reuse or wipe its bytes as soon as a call has returned. The tests use a `Buffer`
 * of Node, whose `slice()` does not copy.
 */

import assert from "node:assert/strict";
import { Buffer } from "node:buffer";
import { loadKeyring } from "../../lib/api/keyring_loader.ts";
import { ReceivedUserEvent } from "../../lib/api/received.ts";
import { payloadBytes } from "../../lib/api/requests.ts";
import { utf8Bytes, utf8Text } from "../../lib/kit/bytes.ts";
import { Keyring } from "../../lib/wire/keyring.ts";
import { Memo } from "../../lib/wire/message_codec.ts";
import { joined, type Node } from "../tools/serf/cluster.ts";

/** Calls `use` with the bytes of a text, and overwrites them right afterwards. */
function lend<T>(text: string, use: (bytes: Uint8Array) => T): T {
  const bytes = Buffer.from(text);
  const result = use(bytes);
  bytes.fill("!");
  return result;
}

const KEY = "0123456789abcdef";

Deno.test("an engine does not send what the caller writes into its payload later", () => {
  const { cluster, nodes } = joined(["a", "b"]);
  const [a, b] = nodes as [Node, Node];
  cluster.call(a, (engine, nowMs) => {
    lend(
      "v1",
      (bytes) => engine.userEvent("deploy", bytes, { coalesce: false }, nowMs),
    );
    lend("now", (payload) => engine.query({ name: "load", payload }, nowMs));
  });
  // Long enough for an exchange of state, which has the remembered events.
  cluster.run(90_000);
  for (const { events } of [a, b]) {
    const texts = events.map((line) => line.replace(/@\d+/, "")).sort();
    assert.deepEqual(texts, ["query: load=now", "user: deploy=v1"]);
  }
});

Deno.test("keys and payloads are copied before a call returns", async () => {
  const keyring = lend(KEY, (key) => new Keyring([key]));
  const loaded = await lend(KEY, (key) => loadKeyring([key]));
  for (const { primary } of [keyring, loaded]) {
    assert.deepEqual(primary, utf8Bytes(KEY));
  }
  assert.equal(utf8Text(lend("v1", payloadBytes)), "v1");
  const memo = new Memo((bytes) => bytes, { slots: 1, bytesMax: 8 });
  assert.equal(utf8Text(lend("packet", (bytes) => memo.get(bytes))), "packet");
});

Deno.test("a program that changes a received payload does not change the remembered event", () => {
  const payload = utf8Bytes("v1");
  const event = { name: "deploy", ltime: 1n, coalesce: false, payload };
  new ReceivedUserEvent(event).payload.fill(0);
  assert.equal(utf8Text(payload), "v1");
});
