import assert from "node:assert/strict";
import { EMPTY_BYTES } from "../../lib/kit/bytes.ts";
import { open, seal } from "../../lib/wire/aead.ts";
import {
  type EncryptionVersion,
  sealedLength,
} from "../../lib/wire/seal_size.ts";
import { peelLabel } from "../../lib/wire/label.ts";
import { bytesIn, type Vector, vectorsOf } from "../tools/wire/vectors.ts";

/** One vector is a whole packet, with the label that it authenticates in front. */
function sealedBytesIn(vector: Vector): Uint8Array {
  return peelLabel(bytesIn(vector, "hex"))?.rest as Uint8Array;
}

Deno.test("seal() and open() agree with memberlist's bytes", () => {
  for (const vector of vectorsOf("encrypt", 31)) {
    const version = vector["version"] as EncryptionVersion;
    const message = bytesIn(vector, "plaintext_hex");
    const sealed = seal(message, {
      version,
      key: bytesIn(vector, "key_hex"),
      nonce: bytesIn(vector, "nonce_hex"),
      associated: bytesIn(vector, "aad_hex"),
    });
    assert.equal(sealed.toHex(), sealedBytesIn(vector).toHex(), vector.name);
    const keys = [bytesIn(vector, "key_hex")];
    const opened = open(sealed, keys, bytesIn(vector, "aad_hex"));
    assert.equal(opened.toHex(), message.toHex(), vector.name);
    assert.equal(sealedLength(version, message.length), sealed.length);
    assert.ok(sealed.length - message.length <= sealedLength(version, 0));
  }
});

const KEY = new Uint8Array(16).fill(1);
const NONCE = new Uint8Array(12);
const MESSAGE = Uint8Array.fromHex("0868656c6c6f");

function sealed(
  version: EncryptionVersion,
  message: Uint8Array = MESSAGE,
): Uint8Array {
  return seal(message, {
    version,
    key: KEY,
    nonce: NONCE,
    associated: EMPTY_BYTES,
  });
}

Deno.test("open() refuses any changed bit", () => {
  for (const version of [0, 1] as const) {
    const bytes = sealed(version);
    for (let i = 0; i < bytes.length; i++) {
      const changed = bytes.slice();
      changed[i] = (changed[i] as number) ^ 0x10;
      assert.throws(() => open(changed, [KEY], EMPTY_BYTES), {
        name: "WireError",
      });
    }
  }
});

Deno.test("open() refuses short input and unknown versions", () => {
  const openHex = (bytes: Uint8Array) => () => open(bytes, [KEY], EMPTY_BYTES);
  assert.throws(openHex(EMPTY_BYTES), {
    detail: "cannot decrypt empty payload",
  });
  assert.throws(openHex(Uint8Array.of(2, 1)), {
    detail: "unsupported encryption version 2",
  });
  assert.throws(openHex(new Uint8Array(44)), {
    detail: "payload is too small to decrypt: 44",
  });
  assert.throws(openHex(Uint8Array.of(1, ...new Uint8Array(27))), {
    detail: "payload is too small to decrypt: 28",
  });
});

Deno.test("open() refuses invalid padding", () => {
  // Version 0 bytes around a block of our own making: version 1 seals it as it is.
  for (const last of [0, 17, 255]) {
    const block = new Uint8Array(16).fill(last);
    const bytes = sealed(1, block);
    bytes[0] = 0;
    assert.throws(() => open(bytes, [KEY], EMPTY_BYTES), { code: "badValue" });
  }
});
