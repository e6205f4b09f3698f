import assert from "node:assert/strict";
import { concatBytes, equalBytes, utf8Bytes } from "../../lib/kit/bytes.ts";
import { decodeLossless, encodeLossless } from "../../lib/kit/lossless_text.ts";
import { fc } from "../properties.ts";

Deno.test("decodeLossless() reads each right character, and keeps all other bytes", () => {
  const bytes = Uint8Array.of(
    ...[0xef, 0xbb, 0xbf, 0x63, 0x61, 0x66, 0xe9, 0x0d, 0x0a],
    ...utf8Bytes("wéb 🦊"),
  );
  const text = decodeLossless(bytes);
  assert.equal(text, "\ufeffcaf\udce9\r\nwéb 🦊");
  assert.deepEqual(encodeLossless(`${text}!`), Uint8Array.of(...bytes, 0x21));
});

Deno.test("encodeLossless() gives back whatever decodeLossless() has read", async () => {
  const pieces = ["é", "🦊", "\ufffd", "a\n"].map(utf8Bytes);
  const broken = [[0xe9], [0xc3], [0xed, 0xa0, 0x80], [0xf0, 0x9f], [0xa9]];
  const bytes = fc.array(
    fc.constantFrom(...pieces, ...broken.map((each) => Uint8Array.from(each))),
  );
  await fc.assert(fc.property(bytes, (parts) => {
    const all = concatBytes(parts);
    assert.ok(equalBytes(encodeLossless(decodeLossless(all)), all));
  }));
});
