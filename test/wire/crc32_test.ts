import assert from "node:assert/strict";
import { crc32 } from "../../lib/wire/crc32.ts";
import { bytesIn, bytesOfRecipe, vectorsOf } from "../tools/wire/vectors.ts";

Deno.test("crc32() agrees with Go's hash/crc32", () => {
  for (const vector of vectorsOf("crc", 8)) {
    const input = vector["input"] === undefined
      ? bytesIn(vector, "payload_hex")
      : bytesOfRecipe(vector["input"]);
    const hex = crc32(input).toString(16).padStart(8, "0");
    assert.equal(hex, vector["crc32_hex"], vector.name);
  }
});
