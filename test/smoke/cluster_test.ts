/** The main job, with three agents of the executable and their default timings. */

import assert from "node:assert/strict";
import { type Agent, randomKey, testCluster } from "../tools/e2e/harness.ts";
import { tempFolder } from "../tools/folder.ts";

testCluster("an encrypted cluster does its job", async (cluster, step) => {
  using folder = tempFolder({ handled: "" });
  const encrypt = randomKey(32);
  const start = (name: string, role: string, ...seeds: Agent[]) =>
    cluster.start({
      kind: "ours",
      name,
      encrypt,
      tags: { role },
      join: seeds.map(({ gossip }) => gossip.text),
      extraArgs: [
        `-snapshot=${folder.at(`${name}.snapshot`)}`,
        "-event-handler=query:release=echo v42 on $SERF_SELF_NAME",
        `-event-handler=user:deploy=echo $SERF_SELF_NAME $(cat) >> ${
          folder.at("handled")
        }`,
      ],
    });
  const lists = (observer: Agent, expected: string) =>
    cluster.eventually(`${observer.name} lists ${expected}`, async () => {
      const members = [...(await observer.members()).values()];
      const listed = members.map(({ Name, Status }) => `${Name} ${Status}`);
      return listed.sort().join(", ") === expected || listed;
    });
  const everyone = "lb alive, web1 alive, web2 alive";

  const lb = await start("lb", "lb");
  const web1 = await start("web1", "web", lb);
  let web2 = await start("web2", "web", lb);

  await step("members learn of each other through the seed", async () => {
    for (const agent of [lb, web1, web2]) await lists(agent, everyone);
  });

  await step("an agent with another key cannot join", async () => {
    const outsider = cluster.launch({
      kind: "ours",
      name: "outsider",
      encrypt: randomKey(32),
      join: [lb.gossip.text],
    });
    assert.equal((await cluster.exitOf(outsider)).code, 1);
    assert.ok(!(await lb.members()).has("outsider"));
  });

  await step("an event runs the handler of each member", async () => {
    await web1.succeed("ours", "event", ["deploy", "v42"]);
    await cluster.eventually("each has handled it once", () => {
      const lines = folder.read("handled").trim().split("\n").sort();
      return lines.join() === "lb v42,web1 v42,web2 v42" || lines;
    });
  });

  await step("a query gets the output of the selected members", async () => {
    const args = ["-results", "-timeout=1m", "-where=role=web", "release"];
    const text = await lb.succeed("ours", "query", args);
    assert.match(text, /^web1 +ok .* v42 on web1$/m);
    assert.match(text, /^web2 +ok .* v42 on web2$/m);
    assert.match(text, /^2 of 2 succeeded$/m);
  });

  await step("a killed agent is failed everywhere", async () => {
    await cluster.eventually(
      "its snapshot has a member",
      () => /^alive: lb /m.test(folder.read("web2.snapshot")),
    );
    await web2.process.kill();
    for (const agent of [lb, web1]) {
      await lists(agent, "lb alive, web1 alive, web2 failed");
    }
  });

  await step("it restarts without a seed, and rejoins", async () => {
    web2 = await cluster.restart(web2, { join: [] });
    for (const agent of [lb, web1, web2]) await lists(agent, everyone);
  });
});
