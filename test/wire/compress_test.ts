import assert from "node:assert/strict";
import { compressIfShorter } from "../../lib/wire/compress.ts";
import {
  assertBytes,
  bytesIn,
  bytesOfRecipe,
  vectorsOf,
  withTrailing,
} from "../tools/wire/vectors.ts";
import { compress, decompress } from "../tools/wire/whole.ts";

const LIMIT = 1 << 20;

Deno.test("compress() produces memberlist's bytes", () => {
  for (const vector of vectorsOf("compress", 14)) {
    assertBytes(vector, "hex", compress(bytesOfRecipe(vector["input"])));
  }
});

Deno.test("decompress() decodes memberlist's bytes", () => {
  for (const vector of vectorsOf("compress", 14)) {
    const input = bytesOfRecipe(vector["input"]);
    const message = vector.hex === undefined
      ? compress(input)
      : bytesIn(vector, "hex");
    assert.equal(
      decompress(message, LIMIT).toHex(),
      input.toHex(),
      vector.name,
    );
    assert.equal(
      decompress(withTrailing(message), LIMIT).toHex(),
      input.toHex(),
      vector.name,
    );
  }
});

Deno.test("compressIfShorter() compresses if that saves at least one byte", () => {
  let ties = 0;
  for (let length = 1; length < 400; length++) {
    // Half noise, half pattern: around the length at which it begins to pay.
    const message = bytesOfRecipe({ lcg_seed: length, length });
    message.fill(8, length >> 1);
    const whole = compress(message);
    const expected = whole.length < length ? whole.toHex() : undefined;
    const actual = compressIfShorter(message);
    assert.equal(actual && actual.toHex(), expected, `length ${length}`);
    if (whole.length === length) ties++;
  }
  assert.ok(ties > 0);
});

Deno.test("decompress() refuses other algorithms", () => {
  const message = Uint8Array.fromHex("0982a4416c676f01a3427566a101");
  assert.throws(() => decompress(message, LIMIT), {
    code: "badCompression",
    detail: "cannot decompress unknown algorithm 1",
  });
});
