import assert from "node:assert/strict";
import { concatBytes } from "../../lib/kit/bytes.ts";
import {
  contentAt,
  endAt,
  kindAt,
  sizeAt,
  type ValueKind,
} from "../../lib/wire/msgpack_reader.ts";
import { endOfValue } from "../../lib/wire/msgpack_scanner.ts";

/** The sizes on both sides of each change of format in the msgpack specification. */
const FORMS: readonly [kind: ValueKind, size: number, head: string][] = [
  ["map", 0, "80"],
  ["map", 15, "8f"],
  ["map", 16, "de0010"],
  ["map", 65_535, "deffff"],
  ["map", 65_536, "df00010000"],
  ["array", 0, "90"],
  ["array", 15, "9f"],
  ["array", 16, "dc0010"],
  ["array", 65_535, "dcffff"],
  ["array", 65_536, "dd00010000"],
  ["text", 0, "a0"],
  ["text", 31, "bf"],
  ["text", 32, "d920"],
  ["text", 255, "d9ff"],
  ["text", 256, "da0100"],
  ["text", 65_535, "daffff"],
  ["text", 65_536, "db00010000"],
  ["bin", 0, "c400"],
  ["bin", 255, "c4ff"],
  ["bin", 256, "c50100"],
  ["bin", 65_535, "c5ffff"],
  ["bin", 65_536, "c600010000"],
];

/** Two of these bytes are one integer, so a number of items differs from a number of bytes. */
const FILLER = 0xcc;
const NO_LIMITS = { bytesMax: Infinity, valuesMax: Infinity };
const NIL = Uint8Array.of(0xc0);

Deno.test("maps, arrays and strings are read on both sides of each change of format", () => {
  for (const [kind, size, hex] of FORMS) {
    const head = Uint8Array.fromHex(hex);
    const itemBytes = kind === "map" ? 4 : kind === "array" ? 2 : 1;
    const content = new Uint8Array(size * itemBytes).fill(FILLER);
    const bytes = concatBytes([NIL, head, content, NIL]);
    const end = bytes.length - 1;
    assert.equal(kindAt(bytes, 1), kind, hex);
    assert.equal(sizeAt(bytes, 1), size, hex);
    assert.equal(contentAt(bytes, 1), 1 + head.length, hex);
    assert.equal(endAt(bytes, 1), end, hex);
    assert.equal(endOfValue(bytes, 1, NO_LIMITS), end, hex);
  }
});
