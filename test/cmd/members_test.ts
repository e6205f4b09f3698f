/** `serf members` warns of a mistyped exclusion, whatever its other flags are. */

import assert from "node:assert/strict";
import { CLEAR } from "../../cmd/cli/watch.ts";
import { serf } from "../tools/command.ts";
import { FakeTarget, member } from "../tools/fake_agent.ts";
import { FakeTerminal } from "../tools/fake_terminal.ts";
import { until } from "../tools/until.ts";
import { testVirtual } from "../tools/virtual/cluster.ts";

const TYPO = "-where=role!=web,db";

function warningsIn(text: string): number {
  return text.match(/excludes no member/g)?.length ?? 0;
}

testVirtual("members warns once of a mistyped exclusion", async (cluster) => {
  const [a] = await cluster.start(["a", "b"], (name) => ({
    tags: { role: name === "a" ? "web" : "web,api" },
  }));
  for (
    const flag of ["-detailed", "-status=alive", "-name=a", "-tag=role=web"]
  ) {
    const typo = await a.serf("members", flag, TYPO);
    assert.deepEqual([typo.code, warningsIn(typo.stderr)], [0, 1], flag);
    const meant = await a.serf("members", flag, "-where=role!=web,api");
    assert.equal(meant.stderr, "", flag);
  }
  const watch = a.spawn("members", "-watch", TYPO);
  await cluster.pause(5_000);
  assert.deepEqual([watch.stdout, watch.stderr].map(warningsIn), [0, 1]);
});

Deno.test("members -watch keeps the warning on the screen", async () => {
  const terminal = new FakeTerminal();
  terminal.isTerminal = true;
  const agent = new FakeTarget({
    members: () => [member("a", { tags: { role: "web" } })],
  });
  const watching = serf(["members", "-watch", TYPO], { agent, terminal });
  await until("it draws", () => terminal.stdout.includes(CLEAR));
  terminal.interrupt();
  const { stdout } = await watching;
  assert.equal(warningsIn(stdout.split(CLEAR).at(-1) ?? ""), 1);
});
