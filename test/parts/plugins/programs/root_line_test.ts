import assert from "node:assert/strict";
import { rootLine } from "../../../../lib/parts/plugins/programs/as_root.ts";

Deno.test("rootLine() takes only words that root reads back as they are", {
  ignore: Deno.build.os === "windows",
}, () => {
  assert.equal(rootLine(["nginx", "-s", "reload"]), "nginx -s reload");
  for (const word of ["", "-s reload", "a\tb", "a\n", "a;b", "$a", "a*"]) {
    assert.equal(rootLine(["nginx", word]), undefined, word);
  }
});
