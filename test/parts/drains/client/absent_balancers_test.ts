/** A drain fails while the agent of a load balancer is down, and each way on works. */

import assert from "node:assert/strict";
import {
  testVirtual,
  type VirtualCluster,
  type VirtualMember,
} from "../../../tools/virtual/cluster.ts";

const WEB = {
  allow_drain: true,
  snapshot_path: "/tmp/snapshot",
  event_handlers: ["query:deploy=deploy"],
  tags: { role: "web", port: "8080" },
};
const NGINX = { use: "nginx", file: "/tmp/servers", where: { role: "web" } };
const LIST = { ...NGINX, use: "servers-file" };
const ROLLOUT = ["rollout", "-drain", "-where=role=web", "-settle=0s"];

/** Starts two servers, a working list at lb1, and nginx's plug-in at lb2. */
async function startSite(
  cluster: VirtualCluster,
): Promise<{ w1: VirtualMember; lb2: VirtualMember; deploys: string[] }> {
  const deploys: string[] = [];
  cluster.install("deploy", (_, { name }) => (deploys.push(name), 0));
  cluster.install("nginx", () => 1);
  const [w1] = await cluster.start(["w1", "w2"], WEB);
  await cluster.start(["db"], { tags: { role: "db" } });
  await cluster.start(["lb1"], { plugins: [LIST] });
  const [lb2] = await cluster.start(["lb2"], { plugins: [NGINX] });
  await cluster.pause(10_000);
  return { w1, lb2, deploys };
}

async function stop(
  cluster: VirtualCluster,
  member: VirtualMember,
  signal: Deno.Signal = "SIGKILL",
): Promise<void> {
  await member.stop(signal);
  await cluster.pause(30_000);
}

/** Runs `serf drain -wait`, and returns its exit code and all of its output. */
async function drain(
  member: VirtualMember,
  ...flags: string[]
): Promise<[number, string]> {
  const { code, stdout, stderr } = await member.serf(
    "drain",
    "-wait",
    ...flags,
  );
  // Standard error repeats a failure.
  const repeated = code === 0 ? "" : stdout;
  return [code, stdout + stderr.replace(repeated, "")];
}

for (const signal of ["SIGKILL", "SIGINT"] as const) {
  testVirtual(
    `a drain fails after a load balancer's agent got ${signal}, until it is ignored or forgotten`,
    async (cluster) => {
      const { w1, lb2 } = await startSite(cluster);
      await stop(cluster, lb2, signal);
      assert.deepEqual(await drain(w1), [
        1,
        "Error draining: w1 is drained, but after 10s, the agent of lb2 is down, so its load balancer has the old list\n" +
        "If no requests go through lb2, -ignore-balancer=lb2 goes on without it\n" +
        "If lb2 will not return, run 'serf force-leave lb2'\n",
      ]);
      assert.equal((await drain(w1, "-force"))[0], 1);
      assert.deepEqual(await drain(w1, "-ignore-balancer=lb2"), [
        0,
        "w1 gets no new traffic from plug-in servers-file at lb1\nNot asked: lb2\n",
      ]);
      // The other protections stay on.
      const [code, text] = await drain(w1, "-ignore-balancer=lb2", "w2");
      assert.equal(code, 1);
      assert.match(text, /w2 is the last available server/);
      const undo = await w1.serf("drain", "-wait", "-undo");
      assert.deepEqual(
        [undo.code, undo.stdout],
        [
          3,
          "w1 is no longer drained, but the agent of lb2 is down, so its load balancer has the old list\n",
        ],
      );
      assert.match(
        undo.stderr,
        /^Start the agent of lb2\n.* -ignore-balancer=lb2 /,
      );
      assert.equal((await drain(w1, "-undo", "-ignore-balancer=lb2"))[0], 0);

      await w1.serf("force-leave", "lb2");
      assert.deepEqual(await drain(w1), [
        0,
        "w1 gets no new traffic from plug-in servers-file at lb1\n",
      ]);
    },
  );
}

testVirtual(
  "a drain fails for a load balancer's agent that has just crashed",
  async (cluster) => {
    const { w1, lb2 } = await startSite(cluster);
    await lb2.stop("SIGKILL");
    assert.match((await drain(w1))[1], /the agent of lb2 is down/);
  },
);

testVirtual(
  "an absent database neither fails a drain nor causes a warning",
  async (cluster) => {
    const { w1, lb2 } = await startSite(cluster);
    await lb2.reload({ plugins: [] });
    await cluster.spread();
    for (const member of [cluster.at("db"), lb2]) await stop(cluster, member);
    const { code, stdout, stderr } = await w1
      .serf("drain", "-wait", "-format=json");
    assert.deepEqual([code, stderr], [0, ""]);
    assert.deepEqual(JSON.parse(stdout), {
      node: "w1",
      draining: true,
      changed: true,
      lists: [{ agent: "lb1", name: "plug-in servers-file" }],
      unmanaged: [],
      ignored: [],
    });
  },
);

testVirtual(
  "members remember a plug-in that a reload has added, even if they all restart",
  async (cluster) => {
    const { w1, lb2 } = await startSite(cluster);
    const db = cluster.at("db");
    await db.reload({ plugins: [NGINX] });
    await cluster.spread();
    await stop(cluster, db);
    for (const member of cluster.members) await member.stop("SIGKILL");
    for (const name of ["w1", "w2", "lb1"]) await cluster.at(name).restart();
    await cluster.pause(30_000);
    const [code, text] = await drain(w1);
    assert.equal(code, 1);
    assert.match(text, RegExp(`the agents of db, ${lb2.name} are down`));
    assert.match(text, /-ignore-balancer=db -ignore-balancer=lb2 goes on/);
  },
);

testVirtual(
  "a server that joins while a load balancer is down learns of it from the others",
  async (cluster) => {
    const { lb2 } = await startSite(cluster);
    await stop(cluster, lb2);
    const [w3] = await cluster.start(["w3"], WEB);
    assert.doesNotMatch((await w3.serf("members")).stdout, /lb2/);
    assert.match((await drain(w3))[1], /the agent of lb2 is down/);
    assert.equal((await w3.serf("force-leave", "lb2")).code, 0);
    assert.equal((await drain(w3))[0], 0);
  },
);

testVirtual(
  "a rollout runs no handler while a load balancer's agent is down, and its advice goes on",
  async (cluster) => {
    const { w1, lb2, deploys } = await startSite(cluster);
    await stop(cluster, lb2);
    const { code, stdout } = await w1.serf(...ROLLOUT, "-force", "deploy");
    assert.deepEqual([code, deploys], [1, []]);
    assert.equal("drain" in await w1.tags(), false);
    const advised = /'serf (rollout [^']*-ignore-balancer=lb2[^']*)'/
      .exec(stdout)?.[1] ?? assert.fail(stdout);
    const resumed = await w1.serf(...advised.split(" "));
    assert.deepEqual([resumed.code, deploys], [0, ["w1", "w2"]]);
    assert.match(
      resumed.stdout,
      /^Drains confirmed by plug-in servers-file at lb1\nNot asked: lb2\n.*not verified.*\nDone: 2 ok$/m,
    );
  },
);

testVirtual(
  "-ignore-balancer goes on without a standby whose load balancer is stopped",
  async (cluster) => {
    const { w1, deploys } = await startSite(cluster);
    const [code, text] = await drain(w1);
    assert.equal(code, 1);
    assert.match(text, /-ignore-balancer=lb2 goes on without it/);
    assert.equal((await drain(w1, "-undo", "-ignore-balancer=lb2"))[0], 0);
    const rollout = await w1.serf(...ROLLOUT, "-ignore-balancer=lb2", "deploy");
    assert.deepEqual([rollout.code, deploys], [0, ["w1", "w2"]]);
  },
);

testVirtual(
  "a drain fails if the plug-in that it waits for is removed, and then succeeds",
  async (cluster) => {
    const { w1, lb2 } = await startSite(cluster);
    const waiting = drain(w1);
    await cluster.pause(10_000);
    await lb2.reload({ plugins: [] });
    const [code, text] = await waiting;
    assert.equal(code, 1);
    assert.match(text, /a plug-in of lb2 was removed/);
    assert.equal((await drain(w1))[0], 0);
  },
);

for (const signal of ["SIGKILL", "SIGINT"] as const) {
  testVirtual(
    `a load balancer that got ${signal} stays forgotten when a member returns with an older snapshot`,
    async (cluster) => {
      const { w1, lb2 } = await startSite(cluster);
      const w2 = cluster.at("w2");
      await stop(cluster, w2);
      await stop(cluster, lb2, signal);
      await w1.serf("force-leave", "lb2");
      await cluster.spread();
      await w2.restart();
      const [w3] = await cluster.start(["w3"], WEB);
      await cluster.pause(10_000);
      for (const member of [w2, w3]) {
        const [code, text] = await drain(member);
        assert.equal(code, 0, text);
      }
    },
  );
}
