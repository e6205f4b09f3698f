/**
 * `serf why` with real agents.
 *
 * @realtime the verdicts mention any stall of the machine
 */

import assert from "node:assert/strict";
import { TestAgent } from "../agent/test_agent.ts";
import { serf } from "../tools/command.ts";
import { until } from "../tools/until.ts";

const why = (agent: TestAgent, ...args: string[]) =>
  serf(["why", ...args], { agent });

Deno.test("serf why tells a member that is healthy from one that has left or crashed", async () => {
  await using a = await TestAgent.start("a");
  await using b = await TestAgent.start("b");
  await using c = await TestAgent.start("c");
  for (const { agent } of [b, c]) await agent.join([a.gossipAddress], false);
  await until("three members", () => b.agent.members().length === 3);

  const well = await why(a, "-all", "b");
  assert.equal(well.code, 0);
  const [verdict = "", advice] = well.stdout.split("\n");
  // On a busy machine, this process may have stood still, which is then the truth.
  if (
    !/^Most likely: b is healthy|stalled|is overloaded|jumped ahead|delays|loses packets/
      .test(verdict)
  ) {
    assert.deepEqual([verdict, advice], ["b is healthy.", "Nothing to do."]);
    // Only a healthy verdict has this line.
    assert.match(
      well.stdout,
      /^Checked from a: \d+ of \d+ pings.*, other members\.$/m,
    );
  }
  assert.match(well.stdout, /\n\nSeen by a, b, c:\n/);
  assert.match(well.stdout, / ago {2}(a and c|c and a) saw b join/);

  assert.match(
    (await why(a, "x")).stdout,
    /no member 'x' that this agent knows\. With -all/,
  );

  await b.agent.leaveCluster();
  await b.agent.shutdown();
  const status = (name: string) =>
    a.agent.members().find((member) => member.name === name)?.status;
  await until("the leave", () => status("b") === "left");
  assert.match((await why(a, "b")).stdout, /^b has left the cluster\.\n/);

  await c.agent.shutdown();
  await until("the failure", () => status("c") === "failed");
  const { code, stdout } = await why(a, "c", "-all", "-format=json");
  const report = JSON.parse(stdout);
  assert.equal(code, 0);
  assert.equal(report.cause, "crashed");
  assert.deepEqual(report.blamed, ["c"]);
  assert.ok(
    report.timeline.some(({ fact }: { fact: string }) => fact === "refused"),
  );
});

Deno.test("serf why explains why it cannot answer", async () => {
  await using a = await TestAgent.start("a", { facts: false });
  const keepsNone =
    "This agent records no observations; see the setting 'facts'\n";
  assert.equal((await why(a, "a")).stdout, `Error explaining: ${keepsNone}`);
  await using b = await TestAgent.start("b");
  for (
    const [name, hint] of [
      ["nosuch", ""],
      ["bb", ". Did you mean 'b'?"],
    ] as const
  ) {
    const text = `Error explaining: There is no member '${name}'${hint}\n`;
    assert.deepEqual(await why(b, name), {
      code: 1,
      stdout: text,
      stderr: text,
    });
  }
  assert.match((await why(b)).stdout, /^A node must be specified\n/);
  assert.match((await why(b, "a", "b")).stdout, /^Too many command line/);
});
