/** Providers of seeds for `serf join` and `-join`, which ask once. */

import assert from "node:assert/strict";
import { testCluster } from "../tools/e2e/harness.ts";

testCluster("serf join asks providers itself", async (cluster) => {
  const ours = await cluster.start({ kind: "ours", name: "n1" });
  const theirs = await cluster.start({ kind: "hashicorp", name: "n2" });
  const file = cluster.writeFile("seeds", `${theirs.gossip.text}\n`);
  const alone = await theirs.command("ours", "join", [`file:${file}`]);
  assert.equal(alone.code, 1);
  assert.equal(
    alone.stdout,
    "Error joining the cluster: the only address found is this agent's own\n",
  );
  Deno.writeTextFileSync(file, `${ours.gossip.text}\n`, { append: true });
  assert.equal(
    await theirs.succeed("ours", "join", [`file:${file}`]),
    "Successfully joined cluster by contacting 1 nodes.\n",
  );
  const missing = await ours.command("ours", "join", ["exec:exit 3"]);
  assert.equal(missing.code, 1);
  assert.equal(
    missing.stdout,
    "Error joining the cluster: exec:exit 3: exit status 3\n",
  );
}, { needs: ["serf"] });

testCluster(
  "-join ends the agent if a provider has no seeds",
  async (cluster) => {
    const agent = cluster.launch({
      kind: "ours",
      name: "n1",
      extraArgs: ["-join=file:/missing/seeds"],
    });
    assert.equal((await cluster.exitOf(agent)).code, 1);
    assert.match(
      agent.output + agent.process.stderr,
      /No seeds from 'file:\/missing\/seeds': open .*: no such file or directory/,
    );
  },
);
