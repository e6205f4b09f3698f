/** `serf tags` beyond HashiCorp's Serf; `captures_test.ts` has the rest. */

import assert from "node:assert/strict";
import { TestAgent } from "../agent/test_agent.ts";
import { serf } from "../tools/command.ts";
import { FakeTarget } from "../tools/fake_agent.ts";
import { FakeTerminal } from "../tools/fake_terminal.ts";
import { tempFolder } from "../tools/folder.ts";
import type { Outcome } from "../tools/run.ts";

function run(agent: FakeTarget, ...args: string[]): Promise<Outcome> {
  return serf(["tags", ...args], { agent });
}

Deno.test("serf tags -format=json lists what was changed", async () => {
  const { code, stdout } = await run(
    new FakeTarget(),
    ...["-format=json", "-set", "b=2", "-set", "a=1"],
    ...["-delete", "b", "-delete", "c", "-delete", "c"],
  );
  assert.equal(code, 0);
  assert.equal(
    stdout,
    '{\n  "set": {\n    "a": "1",\n    "b": "2"\n  },\n' +
      '  "deleted": [\n    "c"\n  ]\n}\n',
  );
});

Deno.test("serf tags -format=json says why the agent refused", async () => {
  const target = new FakeTarget();
  target.tagsError = "Failed to write tags file: open /t: permission denied";
  const { code, stdout } = await run(target, "-format=json", "-delete", "a");
  assert.equal(code, 1);
  assert.deepEqual(JSON.parse(stdout), {
    error: `Error setting tags: ${target.tagsError}`,
  });
});

Deno.test("serf tags says which tags load balancers ignore", async () => {
  const { code, stderr } = await run(new FakeTarget(), "-set", "port=http");
  assert.equal(code, 0);
  assert.match(stderr, /ignore the tag "port=http", which takes a number/);
});

Deno.test("serf tags warns at a terminal if a restart would undo the change", async () => {
  const typed = async (agent: TestAgent, flag: string): Promise<string> => {
    const terminal = new FakeTerminal();
    terminal.isTerminal = true;
    return (await serf(["tags", flag], { agent, terminal })).stderr;
  };
  const warning = /^Warning: this change is lost when the agent stops/;
  await using plain = await TestAgent.start("a", {
    tags: new Map([["role", "cache"]]),
  });
  assert.match(await typed(plain, "-set=slot=cache3"), warning);
  assert.match(await typed(plain, "-delete=role"), warning);
  // These two restore what the settings have.
  assert.equal(await typed(plain, "-delete=slot"), "");
  assert.equal(await typed(plain, "-set=role=cache"), "");
  const script = await serf(["tags", "-set=slot=cache3"], { agent: plain });
  assert.equal(script.stderr, "");

  using folder = tempFolder();
  await using storing = await TestAgent.start("b", {
    tagsFile: folder.at("tags"),
  });
  assert.equal(await typed(storing, "-set=slot=cache3"), "");
});
