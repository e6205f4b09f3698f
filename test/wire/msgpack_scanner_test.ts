import assert from "node:assert/strict";
import { encode } from "@msgpack/msgpack";
import { fc } from "../properties.ts";
import {
  MsgpackScanner,
  STRUCT_LIMITS,
} from "../../lib/wire/msgpack_scanner.ts";

const values = fc.letrec((tie) => ({
  value: fc.oneof(
    { maxDepth: 4 },
    fc.constantFrom<unknown>(null, true, false),
    fc.integer(),
    fc.bigInt(0n, 0xffff_ffff_ffff_ffffn).map(Number),
    fc.double(),
    fc.string({ maxLength: 300 }),
    fc.uint8Array({ maxLength: 300 }),
    fc.date({ noInvalidDate: true }),
    fc.array(tie("value"), { maxLength: 20 }),
    fc.dictionary(fc.string({ maxLength: 4 }), tie("value"), { maxKeys: 20 }),
  ),
})).value;

function scanner(): MsgpackScanner {
  const made = new MsgpackScanner(STRUCT_LIMITS);
  made.restart(0);
  return made;
}

Deno.test("MsgpackScanner finds the end byte by byte, and not too early", async () => {
  await fc.assert(fc.property(values, (value) => {
    const bytes = encode(value);
    const slow = scanner();
    for (let available = 0; available < bytes.length; available++) {
      assert.equal(slow.scan(bytes, available), undefined);
    }
    assert.equal(slow.scan(bytes, bytes.length), bytes.length);
  }));
});

Deno.test("MsgpackScanner refuses lengths beyond its limit before they arrive", () => {
  const limited = new MsgpackScanner({ bytesMax: 100, valuesMax: 10 });
  for (const hex of ["da0062", "c40100", "dc0064", "df00000032"]) {
    const bytes = Uint8Array.fromHex(hex);
    limited.restart(0);
    const scan = () => limited.scan(bytes, bytes.length);
    if (hex === "da0062" || hex === "dc0064" || hex === "df00000032") {
      assert.throws(scan, { code: "oversized" }, hex);
    } else {
      assert.equal(scan(), 3, hex);
    }
  }
});
