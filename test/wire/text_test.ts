import assert from "node:assert/strict";
import { ANY_CHARACTER, fc } from "../properties.ts";
import { utf8Bytes } from "../../lib/kit/bytes.ts";
import { decodeText } from "../../lib/wire/text.ts";

Deno.test("decodeText() decodes any text, cached or not", async () => {
  await fc.assert(
    fc.property(fc.string({ unit: ANY_CHARACTER, maxLength: 80 }), (text) => {
      const bytes = utf8Bytes(text);
      assert.equal(decodeText(bytes), text);
      assert.equal(decodeText(bytes), text);
    }),
  );
});

Deno.test("decodeText() decodes a range of the bytes", () => {
  assert.equal(decodeText(utf8Bytes("alpha beta"), 6, 10), "beta");
  assert.equal(decodeText(utf8Bytes("alpha beta"), 6), "beta");
  assert.equal(decodeText(utf8Bytes("alpha"), 5), "");
});

Deno.test("decodeText() keeps a byte order mark", () => {
  assert.equal(decodeText(Uint8Array.fromHex("efbbbf61")), "\uFEFFa");
});

Deno.test("decodeText() refuses invalid UTF-8", () => {
  for (const hex of ["80", "c0af", "eda080", "f4908080", "e697", "61ff"]) {
    assert.equal(decodeText(Uint8Array.fromHex(hex)), undefined, hex);
    assert.equal(
      decodeText(Uint8Array.fromHex("61".repeat(60) + hex)),
      undefined,
      hex,
    );
  }
});
