import assert from "node:assert/strict";
import { decodeCompound, encodeCompound } from "../../lib/wire/compound.ts";
import {
  bytesIn,
  type Vector,
  vectorsOf,
  withTrailing,
} from "../tools/wire/vectors.ts";

/** The two largest are given by rule: parts 08 NN with NN counting up. */
function partsOf(vector: Vector): string[] {
  const { parts_hex } = (vector["decoded"] ?? vector) as {
    parts_hex: string[];
  };
  const count = (vector["part_count"] ?? parts_hex.length) as number;
  if (parts_hex.length === count) return parts_hex;
  return Array.from({ length: count }, (_, i) => Uint8Array.of(8, i).toHex());
}

Deno.test("decodeCompound() decodes memberlist's bytes", () => {
  for (const vector of vectorsOf("compound", 7)) {
    const isTruncated = vector.name === "compound-truncated";
    const variants = isTruncated
      ? [bytesIn(vector, "hex")]
      : [bytesIn(vector, "hex"), withTrailing(bytesIn(vector, "hex"))];
    for (const bytes of variants) {
      const { parts, truncated } = decodeCompound(bytes);
      assert.deepEqual(
        parts.map((bytes) => bytes.toHex()),
        partsOf(vector),
        vector.name,
      );
      assert.equal(truncated, isTruncated ? 1 : 0, vector.name);
    }
  }
});

Deno.test("encodeCompound() produces memberlist's bytes", () => {
  const isOurs = ({ part_count }: Vector) =>
    typeof part_count === "number" && part_count > 0 && part_count <= 127;
  for (const vector of vectorsOf("compound", 4, isOurs)) {
    const bytes = encodeCompound(partsOf(vector).map(Uint8Array.fromHex));
    assert.equal(bytes.toHex(), vector.hex, vector.name);
  }
});

Deno.test("encodeCompound() refuses compounds that memberlist 0.2 misreads", () => {
  const part = Uint8Array.of(8);
  assert.throws(() => encodeCompound([]));
  assert.throws(() => encodeCompound(new Array(128).fill(part)));
  assert.throws(() => encodeCompound([part, new Uint8Array(0)]));
  assert.throws(() => encodeCompound([new Uint8Array(65_536)]));
});

Deno.test("decodeCompound() counts missing parts", () => {
  const whole = encodeCompound([1, 2, 3].map((n) => Uint8Array.of(8, n)));
  const truncatedAt = (length: number) =>
    decodeCompound(whole.subarray(0, length)).truncated;
  assert.deepEqual([8, 9, 10, 11, 12, 13, 14].map(truncatedAt), [
    3,
    3,
    2,
    2,
    1,
    1,
    0,
  ]);
  assert.throws(() => truncatedAt(1), {
    detail: "missing compound length byte",
  });
  assert.throws(() => truncatedAt(7), { detail: "truncated len slice" });
});
