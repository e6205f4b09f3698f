/** What a node concludes from input that it cannot use, and from silence. */

import assert from "node:assert/strict";
import { Keyring } from "../../../lib/wire/keyring.ts";
import { encodeMessage } from "../../../lib/wire/messages.ts";
import { type CodecConfig, PacketCodec } from "../../../lib/wire/packet.ts";
import { addressOf, LoneEngine, pingFrom } from "./lone_engine.ts";

/** Delivers a ping from `b`, whose settings differ from ours as given. */
function pingWith(a: LoneEngine, settings: Partial<CodecConfig>): void {
  const codec = new PacketCodec({
    keyring: undefined,
    ...a.host.config,
    nextNonce: () => new Uint8Array(12),
    ...settings,
  });
  const packet = codec.seal(encodeMessage(pingFrom("b")));
  a.engine.handlePacket(addressOf("b"), packet);
}

function keyringOf(byte: number): Keyring {
  return new Keyring([new Uint8Array(16).fill(byte)]);
}

Deno.test("a packet with another key or label is a fact, and other unreadable packets are not", () => {
  const a = new LoneEngine("", { keyring: keyringOf(1) });
  a.engine.handlePacket(addressOf("c"), new Uint8Array(0));
  assert.deepEqual(a.facts(), []);
  pingWith(a, { keyring: keyringOf(2) });
  assert.deepEqual(a.facts(), ["keyDiffers 10.0.0.2:7946"]);
  pingWith(a, { label: "other" });
  assert.deepEqual(a.facts().slice(1), ["labelDiffers 10.0.0.2:7946"]);
});

Deno.test("with a factsMax of 0, a node runs and keeps no facts", () => {
  const a = new LoneEngine("b", { factsMax: 0 });
  pingWith(a, { label: "other" });
  assert.equal(a.engine.facts, undefined);
});

Deno.test("a packet is of another cluster only if both sides have a name, and the names differ", () => {
  const rows: [ours: number | undefined, number | undefined, acks: number][] = [
    [1, 1, 1],
    [1, 2, 0],
    [1, undefined, 1],
    [undefined, 2, 1],
  ];
  const marked = (clusterMark: number | undefined) =>
    clusterMark === undefined ? {} : { clusterMark };
  for (const [ours, theirs, acks] of rows) {
    const a = new LoneEngine("", marked(ours));
    pingWith(a, marked(theirs));
    assert.equal(a.sent("ack").length, acks, `${ours} and ${theirs}`);
  }
});

Deno.test("a node hears nobody from three probe intervals after the last message until the next", () => {
  const a = new LoneEngine("b");
  a.answersPings = false;
  a.advance(2_999);
  assert.equal(a.engine.hearsNobody(a.nowMs), false);
  a.advance(2);
  assert.equal(a.engine.hearsNobody(a.nowMs), true);
  a.receive(pingFrom("b"));
  assert.equal(a.engine.hearsNobody(a.nowMs), false);
});
