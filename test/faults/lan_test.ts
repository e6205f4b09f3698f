/** The rig for faults says at once what a test has done wrong. */

import assert from "node:assert/strict";
import { testLan } from "../tools/faults/lan.ts";
import { WAIT_TIMEOUT_MS } from "../tools/until.ts";

testLan(
  "a Lan reports incorrect use by a test",
  [{ kind: "ours", name: "a1" }],
  async (lan) => {
    assert.throws(() => lan.host("a9"), /No host "a9", only a1/);
    const a1 = lan.host("a1");
    assert.throws(() => lan.launch(a1), /a1 already runs/);
    await a1.kill();
    lan.launch(a1, ["-nonsense"]);
    // A wait that ran into its deadline would begin with "Not seen within".
    await assert.rejects(
      lan.until("nothing", () => false, WAIT_TIMEOUT_MS),
      { message: /^a1 ended with 1\n[^]*nonsense/ },
    );
  },
);
