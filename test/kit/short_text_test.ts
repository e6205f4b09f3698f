import assert from "node:assert/strict";
import { shortText } from "../../lib/kit/short_text.ts";

Deno.test("shortText() adds dots only if it has cut something off", () => {
  const cases = [
    ["ab", "ab"],
    ["abc", "abc"],
    ["abcd", "abc..."],
    ["a😀", "a😀"],
    ["ab😀", "ab..."],
  ] as const;
  for (const [text, short] of cases) assert.equal(shortText(text, 3), short);
});
