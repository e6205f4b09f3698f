import assert from "node:assert/strict";
import { concatBytes, utf8Bytes } from "../../lib/kit/bytes.ts";
import { decodeTextFile, TextSyntaxError } from "../../lib/kit/text_file.ts";
import { ANY_CHARACTER, fc } from "../properties.ts";

const CLEAN = '{\n  "role": "wéb 🦊"\n}\n';

function utf16(text: string, isLittle: boolean): Uint8Array {
  const view = new DataView(new ArrayBuffer(2 * text.length));
  for (let i = 0; i < text.length; i++) {
    view.setUint16(2 * i, text.charCodeAt(i), isLittle);
  }
  return new Uint8Array(view.buffer);
}

Deno.test("decodeTextFile() gives the same text however it was saved", () => {
  const forms: Record<string, Uint8Array> = {
    "with a mark": utf8Bytes(`\ufeff${CLEAN}`),
    "with CRLF": utf8Bytes(CLEAN.replaceAll("\n", "\r\n")),
    "UTF-16 of Windows": utf16(`\ufeff${CLEAN.replaceAll("\n", "\r\n")}`, true),
    "UTF-16, big-endian": utf16(`\ufeff${CLEAN}`, false),
  };
  for (const [form, bytes] of Object.entries(forms)) {
    assert.equal(decodeTextFile(bytes), CLEAN, form);
  }
  assert.equal(decodeTextFile(new Uint8Array(0)), "");
});

Deno.test("decodeTextFile() refuses other encodings, and says to save the file as UTF-8", () => {
  const forms: Record<string, Uint8Array> = {
    "ISO 8859-1": concatBytes([
      utf8Bytes('{"a": "'),
      Uint8Array.of(0xe4, 0x22),
    ]),
    "UTF-16 without a mark": utf16("role=web", true),
    "UTF-16, big-endian, without a mark": utf16("role=web", false),
    "damaged UTF-16": utf16("\ufeffa\ud800", true),
  };
  for (const [form, bytes] of Object.entries(forms)) {
    assert.throws(
      () => decodeTextFile(bytes),
      (error: TextSyntaxError) =>
        /a\.json, .*save the file as UTF-8$/.test(error.textIn("a.json")),
      form,
    );
  }
});

Deno.test("decodeTextFile() finds an error in any bytes, or reads them", async () => {
  await fc.assert(fc.property(fc.uint8Array({ maxLength: 40 }), (bytes) => {
    try {
      decodeTextFile(bytes);
    } catch (error) {
      assert.ok(error instanceof TextSyntaxError, String(error));
    }
  }));
  await fc.assert(fc.property(fc.string({ unit: ANY_CHARACTER }), (text) => {
    fc.pre(!/\r\n|\0/.test(text) && !text.startsWith("\ufeff"));
    assert.equal(decodeTextFile(utf8Bytes(text)), text.toWellFormed());
  }));
});
