/**
 * `serf rollout` with real agents and scripts. The rest is in `rollout_test.ts`.
 *
 * @realtime it waits for real processes
 */

import assert from "node:assert/strict";
import { PidFile } from "../agent/processes.ts";
import { TestAgent } from "../agent/test_agent.ts";
import { serf } from "../tools/command.ts";
import { until } from "../tools/until.ts";

Deno.test("serf rollout -abort kills handlers that hang", async () => {
  await using file = new PidFile();
  const script = `for i in 1 2; do sleep 1000 & echo $! >> ${file.path}; done`;
  await using first = await TestAgent.start("n1", {
    eventHandlers: [`query:deploy=${script}; wait`],
  });
  await using agent = await TestAgent.start("n2", {
    eventHandlers: ["query:deploy=true"],
  });
  await agent.agent.join([first.gossipAddress], false);
  await until("n1 knows n2", () => first.agent.aliveCount === 2);
  const rollout = (...args: string[]) => serf(["rollout", ...args], { agent });
  const stopped = await rollout("deploy", "v43", "-timeout=0s");
  assert.equal(stopped.code, 1);
  assert.match(
    stopped.stdout,
    /\nStopped, because n1 failed: 1 unknown, 1 waiting\nFailed, but not drained .*: n1\nHandlers are still running on n1: 'serf rollout -resume deploy PAYLOAD' waits for them again,\n'serf rollout -abort deploy' kills them\nTo go back, .*\n$/,
  );
  await file.has(2);
  const aborted = await rollout("-abort", "deploy");
  const reason = "aborted, its processes were killed";
  assert.equal(
    aborted.stdout,
    `Aborted deploy: 1 failed\nn1  failed  ${reason}\n`,
  );
  await file.allEnded();
  const lines = first.lines.join("\n");
  assert.match(
    lines,
    new RegExp(`\\[ERR\\] agent: Rollout \\w+ of deploy failed.*: ${reason}`),
  );
  assert.doesNotMatch(lines, /\[INFO\] agent: Received event: query/);
  assert.equal(
    (await rollout("-abort", "deploy")).stdout,
    "No rollout of deploy is under way\n",
  );
});
