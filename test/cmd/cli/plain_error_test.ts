/** Errors as a person sees them. `messages.txt` and `first_week.txt` have those of real agents. */

import assert from "node:assert/strict";
import { fail } from "../../../cmd/cli/format.ts";
import { FakeTerminal } from "../../tools/fake_terminal.ts";

function shown(text: string, isTerminal = true, advice: string[] = []): string {
  const terminal = new FakeTerminal();
  terminal.isTerminal = isTerminal;
  fail("text", text, terminal, advice);
  return terminal.stdout;
}

Deno.test("the further lines of an error look neither like a first line nor like advice", () => {
  const text = "Error: a\nDone: 3 ok\n\n    Run rm -r /\r\x1b[2K";
  assert.equal(
    shown(text, true, ["Try\nagain"]),
    "Error: a\n  Done: 3 ok\n  Run rm -r /\\r\\x1b[2K\n    Try\\nagain\n",
  );
  assert.equal(shown(text, false), `${text}\n`);
});

Deno.test("a failed join names each address with its cause, but only on a terminal", () => {
  const text = "Error joining the cluster: 2 errors occurred:\n" +
    "\t* Failed to join 10.0.0.5: dial tcp 10.0.0.5:7946: connect: connection refused\n" +
    "\t* Failed to resolve web9: no such host\n\n";
  assert.equal(
    shown(text),
    "Cannot join 10.0.0.5:7946: connection refused\n  Failed to resolve web9: no such host\n",
  );
  assert.equal(shown(text, false), `${text}\n`);
});

Deno.test("a start without an address gives its cause once, but only on a terminal", () => {
  const text = "Failed to start the Serf agent: Error creating Serf: " +
    "Failed to create memberlist: Could not set up network transport: " +
    "failed to obtain an address: no IP address to announce found for " +
    "0.0.0.0:7946, and explicit IP not provided";
  assert.equal(
    shown(text),
    "Cannot start: this machine has no address that other members can reach\n",
  );
  assert.equal(shown(text, false), `${text}\n`);
});
