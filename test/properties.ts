/**
 * fast-check with the same cases in each run.
 *
 * A property that is wrong in one of a million cases would otherwise fail a run that has nothing
 * to do with it. To look for such cases, set `PROPERTY_SEED` to any whole number, many times.
 */

import * as fc from "fast-check";

fc.configureGlobal({ seed: Number(Deno.env.get("PROPERTY_SEED") ?? 1) });

export { fc };

/**
 * A character: any code point but half surrogate pairs. The unit `binary` of fast-check is the
 * same, but lists all of them first, which takes a second of CPU time in each process.
 */
export const ANY_CHARACTER: fc.Arbitrary<string> = fc
  .integer({ min: 0, max: 0x10_ffff - 0x800 })
  .map((n) => String.fromCodePoint(n < 0xd800 ? n : n + 0x800));

/** Texts that end a line for some reader, or mean something in one of our formats. */
const AWKWARD_UNIT: fc.Arbitrary<string> = fc.constantFrom(
  ...'\n\r\0\t\x1b\x7f\x85\u2028\u2029\u202e\ufeff\ufffd "\\{}#:\u{1f680}',
  "\n\n",
  "\\ud83d",
  "__proto__",
);

/** A text of valid Unicode. Awkward characters are too rare by chance, so half of it are those. */
export const VALID_TEXT: fc.Arbitrary<string> = fc.string({
  unit: fc.oneof(ANY_CHARACTER, AWKWARD_UNIT),
});

/** Any string of JavaScript, also with lone surrogates. */
export const ANY_TEXT: fc.Arbitrary<string> = fc.string({
  unit: fc.oneof(
    { arbitrary: ANY_CHARACTER, weight: 2 },
    { arbitrary: AWKWARD_UNIT, weight: 3 },
    fc.integer({ min: 0xd800, max: 0xdfff }).map((n) => String.fromCharCode(n)),
  ),
});

/** Any bytes. Random ones are seldom UTF-8, so half of the cases are a text. */
export const ANY_BYTES: fc.Arbitrary<Uint8Array> = fc.oneof(
  fc.uint8Array(),
  VALID_TEXT.map((text) => new TextEncoder().encode(text)),
);
