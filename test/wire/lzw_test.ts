import assert from "node:assert/strict";
import { V8_FLAGS } from "../../build/v8_flags.ts";
import { run } from "../tools/run.ts";
import {
  assertBytes,
  bytesIn,
  bytesOfRecipe,
  type Vector,
  vectorsOf,
  withTrailing,
} from "../tools/wire/vectors.ts";
import { lzwDecode, lzwEncode } from "../tools/wire/whole.ts";

const LIMIT = 1 << 20;

/** Vectors of Go's encoder; the others only say what a decoder does. */
function isEncoded(vector: Vector): boolean {
  return vector["input"] !== undefined &&
    vector.name !== "lzw-full-table-no-clear";
}

function encode(input: Uint8Array): Uint8Array {
  return lzwEncode(input) as Uint8Array;
}

Deno.test("lzwEncode() produces Go's bytes", () => {
  for (const vector of vectorsOf("lzw", 28, isEncoded)) {
    assertBytes(vector, "hex", encode(bytesOfRecipe(vector["input"])));
  }
});

Deno.test("lzwDecode() decodes Go's bytes and ignores what follows", () => {
  for (const vector of vectorsOf("lzw", 28, isEncoded)) {
    const input = bytesOfRecipe(vector["input"]);
    const encoded = vector.hex === undefined
      ? encode(input)
      : bytesIn(vector, "hex");
    assert.equal(lzwDecode(encoded, LIMIT).toHex(), input.toHex(), vector.name);
    assert.equal(
      lzwDecode(withTrailing(encoded), LIMIT).toHex(),
      input.toHex(),
      vector.name,
    );
  }
});

Deno.test("lzwDecode() agrees with Go on unusual input", () => {
  for (const vector of vectorsOf("lzw", 5, (vector) => !isEncoded(vector))) {
    const error = vector["error"] as string | undefined;
    if (vector.name === "lzw-full-table-no-clear") {
      const literals = bytesOfRecipe(vector["input"]);
      const encoded = encodeWithoutClear(literals);
      assertBytes(vector, "hex", encoded);
      assert.equal(lzwDecode(encoded, LIMIT).toHex(), literals.toHex());
    } else if (error === undefined) {
      const { bytes_hex } = vector["decoded"] as { bytes_hex: string };
      assert.equal(lzwDecode(bytesIn(vector, "hex"), LIMIT).toHex(), bytes_hex);
    } else {
      assert.throws(() => lzwDecode(bytesIn(vector, "hex"), LIMIT), {
        name: "WireError",
        code: "badCompression",
        detail: error,
      });
    }
  }
});

/** One clear code, a literal code for each byte, the end code: 12 bits is the limit. */
function encodeWithoutClear(literals: Uint8Array): Uint8Array {
  const output: number[] = [];
  let bits = 0;
  let bitCount = 0;
  let width = 9;
  let lastCode = 257;
  const write = (code: number) => {
    bits |= code << bitCount;
    for (bitCount += width; bitCount >= 8; bitCount -= 8) {
      output.push(bits & 0xff);
      bits >>>= 8;
    }
  };
  write(256);
  for (const literal of literals) {
    write(literal);
    lastCode++;
    if (lastCode >= 1 << width && width < 12) width++;
  }
  write(257);
  if (bitCount > 0) output.push(bits);
  return Uint8Array.from(output);
}

Deno.test("lzwEncode() does not depend on earlier calls", () => {
  const text = bytesOfRecipe({
    repeat_hex: "746865206665656420",
    length: 2_000,
  });
  const expected = encode(text).toHex();
  // More than 4,096 tables, so that the stamps start over.
  for (let i = 0; i < 5_000; i++) encode(Uint8Array.of(i, i >> 8, i, i >> 8));
  assert.equal(encode(text).toHex(), expected);
});

Deno.test("lzwDecode() allocates nothing for output beyond the limit", () => {
  const bomb = encode(new Uint8Array(8_000_000));
  assert.ok(bomb.length < 10_000);
  const { external } = Deno.memoryUsage();
  for (let i = 0; i < 50; i++) {
    assert.throws(() => lzwDecode(bomb, 7_999_999), {
      detail: "decompressed message is larger than limit (7999999)",
    });
  }
  // Some 40 KB each, for what nobody knows yet to be too long.
  assert.ok(Deno.memoryUsage().external - external < 4_000_000);
  assert.equal(lzwDecode(bomb, 8_000_000).length, 8_000_000);
});

Deno.test("a garbage collection leaves the machine code of LZW in place", async () => {
  const module = new URL("../tools/wire/whole.ts", import.meta.url);
  const program = `
    import { lzwDecode, lzwEncode } from "${module}";
    const input = Uint8Array.from({ length: 1_000 }, (_, i) => i % 50);
    for (let i = 0; i < 3_000; i++) lzwDecode(lzwEncode(input), input.length);
    for (let i = 0; i < 5; i++) gc();
  `;
  const traces = "--no-concurrent-recompilation,--trace-opt,--trace-deopt";
  const flags = `${V8_FLAGS},--expose-gc,${traces}`;
  const { stdout } = await run([Deno.execPath(), "eval", flags, program]);
  for (const name of ["lzwEncode", "lzwDecode"]) {
    assert.match(stdout, RegExp(`completed compiling .* ${name} `));
    assert.doesNotMatch(stdout, RegExp(`${name}>.*weak objects cleared`));
  }
});
