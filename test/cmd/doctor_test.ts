/** `serf doctor` with real agents. */

import assert from "node:assert/strict";
import type { Check } from "../../lib/parts/why/check.ts";
import type { WhyReport } from "../../lib/parts/why/report.ts";
import { TestAgent } from "../agent/test_agent.ts";
import { serf } from "../tools/command.ts";
import { until } from "../tools/until.ts";

const doctor = (agent: TestAgent, ...args: string[]) =>
  serf(["doctor", ...args], { agent });

async function checksOf(agent: TestAgent): Promise<Map<string, Check>> {
  const { stdout } = await doctor(agent, "-all", "-format=json");
  const { checks } = JSON.parse(stdout) as { checks: Check[] };
  return new Map(checks.map((check) => [check.name, check]));
}

Deno.test("serf doctor finds what is wrong, and says of failed members what serf why says", async () => {
  await using a = await TestAgent.start("a", {
    retryJoin: ["file:/no/such/seeds"],
  });
  await using b = await TestAgent.start("b_b");
  const alone = await doctor(a);
  assert.equal(alone.code, 2);
  assert.match(
    alone.stdout,
    /^FAIL {2}members {6}This agent is alone\n {19}Look/,
  );

  await b.agent.join([a.gossipAddress], false);
  await until("two members", () => a.agent.members().length === 2);
  let checks = await checksOf(a);
  const levelOf = (name: string) => checks.get(name)?.level;
  // They remember for minutes if the machine has stopped them.
  const others =
    /^2 members do not report stalls|(a|b_b) (is healthy; it|lost packets|is overloaded)/;
  // A busy machine may stop this process while it waits for the answers.
  await until("b answers in all ways", async () => {
    checks = await checksOf(a);
    return others.test(checks.get("others")?.text ?? "") &&
      ["udp", "tcp", "packet-size", "members"]
        .every((name) => levelOf(name) === "ok");
  });
  assert.equal(levelOf("seeds"), "warn");
  assert.match(
    checks.get("seeds")?.text ?? "",
    /\/no\/such\/seeds: no such file/,
  );
  assert.equal(checks.get("names")?.text, "Not valid in DNS: b_b");
  await until("no failure", async () => (await doctor(a)).code === 1);

  await b.agent.shutdown();
  await until(
    "b has failed",
    () => a.agent.members().some(({ status }) => status === "failed"),
  );
  const why = await serf(["why", "-format=json", "b_b"], { agent: a });
  const { verdict, advice } = JSON.parse(why.stdout) as WhyReport;
  assert.match(verdict, /^The agent of b_b has crashed or was stopped/);
  const { code, stdout } = await doctor(a);
  assert.equal(code, 2);
  const first = `FAIL  members      ${verdict}\n${" ".repeat(19)}${advice}\n`;
  assert.ok(stdout.startsWith(first), stdout);
  assert.doesNotMatch(stdout, /its network/);
  await a.agent.shutdown();
  assert.equal((await doctor(a)).code, 2, "it does not answer");
});

Deno.test("serf doctor accepts an agent whose peers have left", async () => {
  await using a = await TestAgent.start("a");
  await using b = await TestAgent.start("b");
  await b.agent.join([a.gossipAddress], false);
  await until("two members", () => a.agent.members().length === 2);
  await serf(["leave"], { agent: b });
  await until(
    "b has left",
    () => a.agent.members().some(({ status }) => status === "left"),
  );
  const { level, text } = (await checksOf(a)).get("members") ?? {};
  assert.deepEqual([level, text], ["ok", "All other members have left"]);
  assert.match((await doctor(a)).stdout, /NOTE .*All other members have/);
});
