/** Follows the advice about tags and joining, and checks its effect after a restart. */

import assert from "node:assert/strict";
import {
  outcomeOf,
  testVirtual,
  type VirtualCluster,
  type VirtualMember,
} from "../tools/virtual/cluster.ts";

/** Runs a command on a terminal that is too wide to wrap, and returns what a person sees. */
async function seen(
  cluster: VirtualCluster,
  { machine }: VirtualMember,
  ...args: string[]
): Promise<string> {
  const process = machine.startSerf(cluster.release, args, {}, 1_000);
  return (await outcomeOf(process)).stdout;
}

testVirtual(
  "a deleted tag stays deleted after what serf tags advises",
  async (cluster) => {
    const [a] = await cluster.start(["a"], {
      tags: { role: "web", backup: "yes" },
    });
    assert.match(
      await seen(cluster, a, "tags", "-delete=backup"),
      /Make the same change in "tags" of its settings/,
    );
    await a.restart({ tags: { role: "web" } });
    assert.deepEqual(await a.tags(), { role: "web" });
  },
);

testVirtual(
  "an agent waits for the seed in its file after what the failed join advises",
  async (cluster) => {
    const [seed, b] = await cluster.start(["seed", "b"]);
    for (const member of [seed, b]) await member.stop("SIGKILL");
    const failed = await seen(
      cluster,
      b,
      "agent",
      "-config-file=/etc/serf/agent.json",
    );
    const [, write = "", remove = ""] =
      /write "(\w+)" instead of "(\w+)"/.exec(failed) ??
        assert.fail(failed);
    await b.restart({ [remove]: undefined, [write]: [seed.machine.ip] });
    await seed.restart({ start_join: [] });
    await cluster.until(
      "b has joined",
      async () => /^seed .* alive/m.test((await b.serf("members")).stdout),
    );
  },
);
