/**
 * Deploys by `serf rollout` in a cluster with HashiCorp's agents, which do not say that a
 * handler has failed. `test/parts/rollout/client/coordinator_test.ts` has the rules.
 */

import assert from "node:assert/strict";
import { type Agent, testCluster } from "../tools/e2e/harness.ts";

testCluster("members with HashiCorp's agent take part", async (cluster) => {
  const log = cluster.writeFile("log", "");
  const handler = cluster.writeFile(
    "deploy.sh",
    `read release; echo "$SERF_SELF_NAME $release" >> ${log}; echo "$release runs"; ` +
      `test "$release" != hung || sleep 1000; ` +
      `test "$SERF_SELF_NAME $release" != "g2 bad"`,
  );
  const start = (name: string) =>
    cluster.start({
      kind: name.startsWith("g") ? "hashicorp" : "ours",
      name,
      tags: { role: "web" },
      join: cluster.agents.slice(0, 1).map(({ gossip }) => gossip.text),
      extraArgs: [`-event-handler=query:deploy=sh ${handler}`],
    });
  const ours = await start("n1");
  const options = ["-settle=0s", "-batch=3", "-unverified", "-format=json"];
  const deploy = async (at: number, ...args: string[]) => {
    const agent = cluster.agents[at] as Agent;
    const { code, stdout } = await agent.command("ours", "rollout", [
      ...options,
      ...args,
    ]);
    const { members = [], error } = JSON.parse(stdout);
    return {
      code,
      error,
      states: members.map((m: { name: string; state: string }) =>
        `${m.name} ${m.state}`
      ),
    };
  };

  // A canary that hangs stops every attempt, also when it was aborted.
  const stopped = {
    code: 1,
    error: "Stopped, because the canary failed",
    states: ["n1 unknown"],
  };
  const hang = ["deploy", "hung", "-canary=n1", "-timeout=1s"];
  assert.deepEqual(await deploy(0, ...hang), stopped);
  assert.deepEqual(await deploy(0, "-resume", "deploy", "hung"), stopped);
  const aborted = await deploy(0, "-abort", "deploy");
  assert.deepEqual([aborted.code, aborted.states], [0, ["n1 failed"]]);
  const failed = { ...stopped, states: ["n1 failed"] };
  assert.deepEqual(await deploy(0, "-resume", "deploy", "hung"), failed);

  await start("g1");
  await start("g2");
  await cluster.eventually(
    "all know all",
    async () => (await ours.members()).size === 3,
  );
  assert.deepEqual(await deploy(0, "deploy", "good", "-timeout=2m"), {
    code: 0,
    error: null,
    states: ["g1 ok", "g2 ok", "n1 ok"],
  });
  // HashiCorp's agent does not answer when a handler fails, so this takes the whole time.
  // Steered through it, too.
  assert.deepEqual(await deploy(1, "deploy", "bad", "-timeout=15s"), {
    code: 1,
    error: "Stopped, because 1 failed",
    states: ["g1 ok", "g2 failed", "n1 ok"],
  });
  // It is remembered, so that nobody is deployed again.
  assert.deepEqual(await deploy(2, "-resume", "deploy", "bad"), {
    code: 1,
    error: "Stopped, because 1 failed",
    states: ["g1 ok", "g2 failed", "n1 ok"],
  });
  assert.deepEqual(Deno.readTextFileSync(log).trim().split("\n").sort(), [
    "g1 bad",
    "g1 good",
    "g2 bad",
    "g2 good",
    "n1 bad",
    "n1 good",
    "n1 hung",
  ]);
  const drained = await deploy(0, "deploy", "v3", "-drain");
  assert.equal(drained.code, 1);
  assert.match(drained.error, /g1: it runs HashiCorp's agent, which a rollout/);

  // The timeline also has the rollout that was steered through another member.
  const expectedLines = [
    /rollout deploy hung begins at 1 member, with the canary n1, from n1$/,
    /n1 has no known result in rollout deploy hung: not finished within 1s$/,
    /rollout deploy good is done: 3 of 3 succeeded$/,
    /rollout deploy bad begins at 3 members, from g1$/,
    /n1 succeeded in rollout deploy bad/,
    /g2 failed in rollout deploy bad after .*: its handler has not answered$/,
    /rollout deploy bad has ended: 2 of 3 succeeded. Stopped, because 1 failed$/,
    /rollout deploy v3 has deployed nothing. Not all members can take part/,
  ];
  const { stdout: told } = await ours.command("ours", "timeline", []);
  for (const { source } of expectedLines) {
    assert.match(told, new RegExp(source, "m"));
  }
  assert.doesNotMatch(told, /serf-rollout/);
}, { needs: ["serf"] });
