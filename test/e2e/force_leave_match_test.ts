/** `serf force-leave -match` removes many members, and says what happened to each. */

import assert from "node:assert/strict";
import { type Agent, testCluster } from "../tools/e2e/harness.ts";

testCluster("many failed members are forced out at once", async (cluster) => {
  const first = await cluster.start({ kind: "ours", name: "n1" });
  const join = [first.gossip.text];
  const other = await cluster.start({ kind: "ours", name: "n2", join });
  const gone: Agent[] = await Promise.all(
    ["web-1", "web-2", "db-1"].map((name) =>
      cluster.start({ kind: "ours", name, join })
    ),
  );
  const statuses = async (agent: Agent) =>
    [...(await agent.members()).values()]
      .map(({ Name, Status }) => `${Name} ${Status}`).sort().join();
  const all = "db-1 alive,n1 alive,n2 alive,web-1 alive,web-2 alive";
  // One that has never heard of a member does not learn of its failure.
  for (const agent of [first, other]) {
    await cluster.eventually("five members", async () => {
      const seen = await statuses(agent);
      return seen === all || seen;
    });
  }
  for (const agent of gone) await agent.process.kill();
  const failed = "db-1 failed,n1 alive,n2 alive,web-1 failed,web-2 failed";
  for (const agent of [first, other]) {
    await cluster.eventually("three have failed", async () => {
      const seen = await statuses(agent);
      return seen === failed || seen;
    });
  }
  const forceLeave = (...flags: string[]) =>
    first.command("ours", "force-leave", flags);

  const preview = await forceLeave("-match=web-.*", "-dry-run");
  assert.deepEqual([preview.code, preview.stdout], [0, "web-1\nweb-2\n"]);
  const young = await forceLeave("-match=web-.*", "-older-than=1h");
  assert.equal(young.stdout.match(/not gone for so long/g)?.length, 2);
  const youngPreview = await forceLeave("-older-than=1h", "-dry-run");
  assert.deepEqual([youngPreview.code, youngPreview.stdout], [0, ""]);
  const allPreview = await forceLeave("-older-than=1ms", "-dry-run");
  assert.equal(allPreview.stdout, "db-1\nweb-1\nweb-2\n");
  const onePreview = await forceLeave("-dry-run", "db-1");
  assert.equal(onePreview.stdout, "db-1\n");
  assert.equal(await statuses(first), failed);

  const done = await forceLeave("-match=web-.*", "-prune");
  assert.deepEqual(
    [done.code, done.stdout],
    [0, "web-1  forgotten\nweb-2  forgotten\n"],
  );
  const left = await forceLeave("-match=.*");
  assert.deepEqual([left.code, left.stdout], [0, "db-1  left\n"]);
  for (const agent of [first, other]) {
    await cluster.eventually("the others know", async () => {
      const seen = await statuses(agent);
      return seen === "db-1 left,n1 alive,n2 alive" || seen;
    });
  }
  // One that lives comes back, though it was forgotten.
  await cluster.restart(gone[0] as Agent, { join: [other.gossip.text] });
  for (const agent of [first, other]) {
    await cluster.eventually("web-1 is back", async () => {
      const seen = await statuses(agent);
      return seen.endsWith("web-1 alive") || seen;
    });
  }
  const none = await forceLeave("-match=x.*");
  assert.equal(none.stdout, "No member matches\n");
});
