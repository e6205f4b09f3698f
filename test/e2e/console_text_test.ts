import assert from "node:assert/strict";
import { untangled, wholeLines } from "../tools/e2e/console_text.ts";

const ONE = "    2026/12/20 14:39:22 [INFO] serf: one";
const TWO = "    2026/12/20 14:39:22 [WARN] agent: two";

Deno.test("untangled() gives each message its line, however the ends of lines come", () => {
  const said = "==> Caught signal: hangup";
  for (
    const [written, meant] of [
      [`${ONE}\n${TWO}\n`, `${ONE}\n${TWO}\n`],
      [`${ONE}${TWO}\n\n`, `${ONE}\n${TWO}\n`],
      [`${ONE}${said}\n\n${TWO}\n`, `${ONE}\n${said}\n${TWO}\n`],
      [`${ONE}${said}\n${TWO}\n\n`, `${ONE}\n${said}\n${TWO}\n`],
      [`${said}${ONE}${TWO}\n\n\n\n`, `${said}\n${ONE}\n${TWO}\n\n`],
    ] as const
  ) {
    assert.equal(untangled(written), meant);
  }
});

Deno.test("untangled() and wholeLines() never take back what they have shown", () => {
  const written = `==> A\n\n${ONE}${TWO}\n${ONE}\n\n==> B${TWO}\n\n${ONE}\n`;
  let shown = "";
  for (let length = 0; length <= written.length; length++) {
    const next = wholeLines(untangled(written.slice(0, length)));
    assert.ok(next.startsWith(shown), JSON.stringify([shown, next]));
    shown = next;
  }
  assert.equal(
    shown,
    `==> A\n\n${ONE}\n${TWO}\n${ONE}\n==> B\n${TWO}\n${ONE}\n`,
  );
});
