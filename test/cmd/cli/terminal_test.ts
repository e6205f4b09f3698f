import assert from "node:assert/strict";
import type { TerminalSize } from "../../../cmd/cli/terminal.ts";
import { FakeTerminal } from "../../tools/fake_terminal.ts";

/** As after a logout, while an agent goes on running in the background. */
class ClosedTerminal extends FakeTerminal {
  override size(): TerminalSize {
    throw new Error("Input/output error");
  }
}

Deno.test("text stays unwrapped when the terminal has been closed", () => {
  const terminal = new ClosedTerminal();
  terminal.isTerminal = true;
  const text = `${"word ".repeat(30)}end\n`;
  assert.equal(terminal.wrap(text), text);
  terminal.err(text);
  assert.equal(terminal.stderr, text);
});
