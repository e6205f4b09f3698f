/** Large payloads and configs between agents, with real sockets, files and scripts. */

import assert from "node:assert/strict";
import { command as configCommand } from "../../../cmd/config.ts";
import { command as eventCommand } from "../../../cmd/event.ts";
import type { PushedFileKeeper } from "../../../lib/parts/pushed_files/pushed_files.ts";
import { Random } from "../../../lib/kit/random.ts";
import { tempFolder } from "../../tools/folder.ts";
import { until } from "../../tools/until.ts";
import { Cluster, hasContent, hasStatus, run } from "./bodies_cluster.ts";
import { TestAgent } from "../../agent/test_agent.ts";

const KEY = "HvY8ubRZMgafUOWvrOadwOckVa1wN3QWAo46FVKbVN8=";

Deno.test("serf event -file brings a file to the scripts of all members", async () => {
  const names = ["a", "b", "c", "d", "e"];
  await using cluster = await Cluster.start(names, (folder, name) => ({
    encryptKey: KEY,
    eventLog: `${folder}/${name}.events`,
    // Every other one gets the event from its log, possibly before the file.
    eventHandlers: [{
      filter: "user:deploy",
      script: `cat > ${folder}/${name}.out`,
      ...("bd".includes(name) && { resume: "deploy" }),
    }],
  }));
  const { folder } = cluster;
  const payload = new Random(1).fill(new Uint8Array(1_500_000));
  await Deno.writeFile(`${folder}/app.tar`, payload);
  const args = [`-file=${folder}/app.tar`, "deploy"];
  assert.deepEqual(await run(cluster.at(0), eventCommand, [], ...args), {
    code: 0,
    stdout: "Event 'deploy' dispatched! Coalescing enabled: true. " +
      "2 other members have it already.\n",
  });
  for (const name of names) {
    await until(
      `the file at ${name}`,
      () => hasContent(`${folder}/${name}.out`, payload),
    );
  }
});

Deno.test("a push that no other member takes fails, and the next one does not", async () => {
  await using cluster = await Cluster.start(["a", "b"]);
  const file = `${cluster.folder}/app.conf`;
  await Deno.writeTextFile(file, "one\n");
  const push = () => run(cluster.at(0), configCommand, ["push"], "app", file);
  const keeper = cluster.at(0).agent.exchange?.pushedFiles as PushedFileKeeper;
  // As if the clock of the first agent was two days ahead.
  keeper.pushTime = () => Date.now() + 2 * 86_400_000;
  const refused = await push();
  assert.equal(refused.code, 1);
  assert.match(refused.stdout, /No other member takes it. Is the clock of the/);
  Reflect.deleteProperty(keeper, "pushTime");
  assert.equal((await push()).code, 0);
  await hasStatus(cluster.at(1), 0, /^ {2}a {2}has it\n {2}b {2}has it$/m);
});

Deno.test("an agent without bodies_dir says so", async () => {
  await using agent = await TestAgent.start("a");
  using folder = tempFolder({ new: "workers = 4" });
  const push = ["app", folder.at("new")];
  assert.deepEqual(await run(agent, configCommand, ["push"], ...push), {
    code: 1,
    stdout:
      "Error pushing config: This agent does not accept large payloads; see bodies_dir\n",
  });
  assert.deepEqual(await run(agent, configCommand, ["status"]), {
    code: 1,
    stdout: "This agent does not accept configs; see bodies_dir\n",
  });
});
