import assert from "node:assert/strict";
import { Scenario } from "../tools/sim/scenario.ts";

Deno.test("run() refuses invalid commands, nodes, durations and conditions", () => {
  const scenario = new Scenario(1);
  scenario.run("nodes a b");
  for (
    const command of [
      "fly a",
      "crash z",
      "advance 3",
      "advance soon",
      "until a dreams b",
      "ask a about z",
    ]
  ) {
    assert.throws(() => scenario.run(command), SyntaxError, command);
  }
});
