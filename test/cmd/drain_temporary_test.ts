/** `serf drain` for an agent that cannot store its drain, in virtual time. */

import assert from "node:assert/strict";
import {
  type Settings,
  testVirtual,
  type VirtualCluster,
  type VirtualMember,
} from "../tools/virtual/cluster.ts";

const SNAPSHOT = { snapshot_path: "/tmp/snapshot" };
const LIST = { use: "servers-file", where: { role: "web" }, file: "/tmp/list" };

/** Returns the load balancer, and the first of two servers. */
async function startSite(
  cluster: VirtualCluster,
  settings: Settings = {},
): Promise<[lb: VirtualMember, w1: VirtualMember]> {
  const [lb] = await cluster.start(["lb"], { plugins: [LIST] });
  const [w1] = await cluster.start(["w1", "w2"], {
    allow_drain: true,
    tags: { role: "web", port: "8080" },
    ...settings,
  });
  await cluster.pause(10_000);
  return [lb, w1];
}

async function isDrained(member: VirtualMember): Promise<boolean> {
  return "drain" in await member.tags();
}

for (const place of ["the member itself", "another member"]) {
  testVirtual(
    `serf drain -wait at ${place} refuses a drain that would not last, and both ways on work`,
    async (cluster) => {
      const [lb, w1] = await startSite(cluster);
      const drain = (...flags: string[]) =>
        (place === "another member" ? lb : w1).serf("drain", ...flags, "w1");
      for (const flags of [[], ["-force"]]) {
        const { code, stdout, stderr } = await drain("-wait", ...flags);
        assert.equal(code, 1, stdout);
        assert.match(stdout, /Nothing was done: .* w1 has no snapshot_path/);
        assert.match(
          stderr,
          /^Error draining: .*\nSet "snapshot_path" .* Or add -temporary/,
        );
        assert.doesNotMatch(w1.log, /EventMemberUpdate: w1/);
      }

      const accepted = await drain("-wait", "-temporary");
      assert.deepEqual([accepted.code, accepted.stderr], [0, ""]);
      assert.match(accepted.stdout, /^w1 gets no .* until its agent stops\n$/);
      const repeated = await drain("-wait");
      assert.equal(repeated.code, 1, repeated.stdout);
      assert.match(repeated.stderr, /^Set "snapshot_path" /m);
      assert.equal(await isDrained(w1), true);
      assert.equal((await drain("-wait", "-undo")).code, 0);

      await w1.restart(SNAPSHOT);
      await cluster.pause(10_000);
      const lasting = await drain("-wait");
      assert.deepEqual([lasting.code, lasting.stderr], [0, ""]);
      assert.doesNotMatch(lasting.stdout, /until/);
      await w1.restart();
      assert.equal(await isDrained(w1), true);
    },
  );
}

testVirtual(
  "serf drain without -wait goes on, and says until when",
  async (cluster) => {
    const [lb, w1] = await startSite(cluster);
    for (const at of [lb, w1]) {
      const { code, stdout } = await at.serf("drain", "w1");
      assert.deepEqual(
        [code, stdout],
        [0, "w1 is drained until its agent stops\n"],
      );
      const jsonOf = async (...flags: string[]) =>
        JSON.parse(
          (await at.serf("drain", "-format=json", ...flags, "w1")).stdout,
        );
      assert.equal((await jsonOf()).temporary, true);
      assert.deepEqual(await jsonOf("-undo"), {
        node: "w1",
        draining: false,
        changed: true,
      });
    }
  },
);

testVirtual(
  "a tags file, or a drain in the settings, lets a drain last",
  async (cluster) => {
    const [a] = await cluster.start(["a"], { tags_file: "/tmp/tags" });
    const [b] = await cluster.start(["b"], { tags: { drain: "yes" } });
    for (const member of [a, b]) {
      const { code, stdout, stderr } = await member.serf("drain", "-wait");
      assert.deepEqual([code, stderr], [0, ""]);
      assert.doesNotMatch(stdout, /until/);
      await member.restart();
      assert.equal(await isDrained(member), true);
    }
  },
);

testVirtual(
  "serf drain -wait fails on a full disk, and keeps the drain",
  async (cluster) => {
    const [lb, w1] = await startSite(cluster, SNAPSHOT);
    w1.disk.fullDirectory = "/tmp";
    for (const at of [lb, w1]) {
      const { code, stdout, stderr } = await at.serf("drain", "-wait", "w1");
      assert.equal(code, 1, stdout);
      assert.match(stdout, /w1 is drained, but .* not survive .*no space/i);
      assert.match(stderr, /repeat the command\. Or add -temporary/);
      assert.equal(await isDrained(w1), true);
      const accepted = await at.serf("drain", "-wait", "-temporary", "w1");
      assert.equal(accepted.code, 0);
    }
    w1.disk.fullDirectory = undefined;
    assert.equal((await lb.serf("drain", "-wait", "w1")).code, 0);
    await w1.restart();
    assert.equal(await isDrained(w1), true);
  },
);

testVirtual("-temporary is only for a drain with -wait", async (cluster) => {
  const [a] = await cluster.start(["a"]);
  for (const flags of [[], ["-wait", "-undo"]]) {
    const { code, stdout, stderr } = await a.serf(
      "drain",
      "-temporary",
      ...flags,
    );
    assert.equal(code, 1);
    assert.match(stdout + stderr, /-temporary is for a drain with -wait/);
  }
  assert.equal(await isDrained(a), false);
});
