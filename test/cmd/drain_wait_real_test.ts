/**
 * `serf drain -wait` with real agents. The guide for patching tries it with HAProxy and a pool.
 *
 * @realtime it waits for a slow script
 */

import assert from "node:assert/strict";
import { SerfNode } from "../../lib/mod.ts";
import { checkEntries } from "../../lib/parts/plugins/entry.ts";
import { TestAgent } from "../agent/test_agent.ts";
import { serf } from "../tools/command.ts";
import { tempFolder } from "../tools/folder.ts";
import { rawEntry } from "../tools/plugins/harness.ts";
import { until } from "../tools/until.ts";

Deno.test("serf drain -wait ends when a slow load balancer has the change", async () => {
  using folder = tempFolder({});
  const server = (name: string, more: Record<string, string>) => ({
    snapshotPath: folder.at(`${name}.snapshot`),
    allowDrain: true,
    tags: new Map(Object.entries({ role: "web", port: "8080", ...more })),
  });
  await using agent = await TestAgent.start("lb");
  await using w1 = await TestAgent.start("w1", server("w1", {}));
  await using w2 = await TestAgent.start("w2", server("w2", { backup: "yes" }));
  await agent.agent.join([w1.gossipAddress, w2.gossipAddress], false);
  await until(
    "all know all",
    () => [agent, w1, w2].every(({ agent }) => agent.aliveCount === 3),
  );
  const script = `read -r members; sleep 1; echo "$members" > ${
    folder.at("got")
  }`;
  const entry = rawEntry({ use: "exec", command: ["/bin/sh", "-c", script] });
  const { plugins } = agent.agent.services;
  await plugins.replace(await checkEntries([entry]));
  await until(
    "the plug-in",
    () => plugins.report().every(({ in_step }) => in_step),
  );
  const drain = (...args: string[]) => serf(["drain", ...args], { agent });
  const drained = () =>
    (JSON.parse(folder.read("got")).members as {
      name: string;
      service: { drain: boolean };
    }[]).filter(({ service }) => service.drain).map(({ name }) => name);
  // The backup takes over from w1, and never gets traffic after its own drain.
  for (const name of ["w1", "w2"]) {
    assert.equal((await drain("-wait", name)).code, 0);
    assert.deepEqual(drained(), [name]);
    assert.equal((await drain("-wait", "-undo", name)).code, 0);
    assert.deepEqual(drained(), []);
  }
});

Deno.test("an embedded node, which never answers, fails no drain and no abort", async () => {
  await using agent = await TestAgent.start("web1");
  await using node = await SerfNode.start({ name: "app", bind: "127.0.0.1:0" });
  await node.join([agent.gossipAddress]);
  await until("the node", () => agent.agent.aliveCount === 2);
  assert.equal(
    agent.agent.members().find(({ name }) => name === "app")?.hasBalancer,
    false,
  );
  for (const args of [
    ["drain", "-wait", "-temporary"],
    ["rollout", "-abort", "deploy"],
  ]) {
    const { code, stdout } = await serf(args, { agent });
    assert.equal(code, 0, stdout);
  }
});
