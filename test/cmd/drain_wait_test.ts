/** `serf drain -wait` in virtual time. */

import assert from "node:assert/strict";
import {
  type Settings,
  testVirtual,
  type VirtualCluster,
  type VirtualMember,
} from "../tools/virtual/cluster.ts";

/**
 * Starts servers that allow drains, and returns the member of their load balancer.
 *
 * @param servers the further tags of each server
 */
async function startSite(
  cluster: VirtualCluster,
  servers: Readonly<Record<string, Settings>>,
  plugins: readonly Settings[] = [],
): Promise<VirtualMember> {
  cluster.install("balance", ({ pause }) => pause(1_000).then(() => 0));
  cluster.install("deploy", () => 0);
  const [lb] = await cluster.start(["lb"], { plugins });
  await cluster.start(
    Object.keys(servers),
    (name) => ({
      allow_drain: true,
      snapshot_path: "/tmp/snapshot",
      event_handlers: ["query:deploy=deploy"],
      tags: { role: "web", port: "8080", ...servers[name] },
    }),
  );
  await cluster.pause(10_000);
  return lb;
}

async function isDrained(member: VirtualMember): Promise<boolean> {
  return "drain" in await member.tags();
}

testVirtual(
  "serf drain -wait -undo waits for the server's checks, even if no load balancer objects",
  async (cluster) => {
    const lb = await startSite(cluster, { w1: { check: "critical:web" } });
    await lb.serf("drain", "w1");
    let isRepaired = false;
    const undo = lb.serf("drain", "-wait", "-undo", "w1")
      .then(({ code }) => [code, isRepaired]);
    await cluster.until(
      "the undo",
      async () => !await isDrained(cluster.at("w1")),
    );
    // A command that did not wait would end in this time.
    await cluster.pause(20_000);
    isRepaired = true;
    await cluster.at("w1").serf("tags", "-delete=check");
    assert.deepEqual(await undo, [0, true]);
  },
);

testVirtual(
  "serf drain -wait refuses the last available server, unless it is forced",
  async (cluster) => {
    const lb = await startSite(cluster, {
      w1: {},
      w2: { check: "critical:web" },
    });
    const refused = await lb.serf("drain", "-wait", "w1");
    assert.deepEqual(
      [refused.code, refused.stdout],
      [
        1,
        "Error draining: w1 is the last available server of role web, so it is " +
        "not drained. -force drains it anyway\n",
      ],
    );
    assert.equal(await isDrained(cluster.at("w1")), false);
    const forced = await lb.serf("drain", "-wait", "-force", "w1");
    assert.equal(forced.code, 0);
    assert.match(forced.stderr, /^Warning: w1 was the last server of role web/);
    // A script that is run again finds the server drained.
    assert.equal((await lb.serf("drain", "-wait", "w1")).code, 0);
    assert.match(
      (await lb.serf("drain", "-force", "w1")).stdout,
      /^-force is for/,
    );
  },
);

for (const listed of ["web", "worker"]) {
  testVirtual(
    `the only worker has no port, and is the last server only in a list (of ${listed})`,
    async (cluster) => {
      const plugin = {
        use: "exec",
        command: ["balance"],
        where: { role: listed },
      };
      await startSite(cluster, { w1: {} }, [plugin]);
      const [worker] = await cluster.start(["worker"], {
        snapshot_path: "/tmp/snapshot",
        tags: { role: "worker" },
      });
      await cluster.pause(10_000);
      const isLast = listed === "worker";
      assert.equal((await worker.serf("drain", "-wait")).code, isLast ? 1 : 0);
      await worker.serf("drain", "-undo");
      const { stderr } = await worker.serf("drain");
      assert.equal(stderr.includes("was the last server"), isLast);
    },
  );
}

for (const afterMs of [100, 5_000]) {
  testVirtual(
    `serf drain -wait fails if somebody undoes the drain after ${afterMs} ms`,
    async (cluster) => {
      const lb = await startSite(cluster, { w1: {}, w2: {} }, [{
        use: "exec",
        command: ["balance"],
      }]);
      const w1 = cluster.at("w1");
      cluster.install("balance", ({ pause }) => pause(10_000).then(() => 0));
      const waiting = lb.serf("drain", "-wait", "w1");
      await cluster.until("the drain", () => isDrained(w1));
      await cluster.pause(afterMs);
      await w1.serf("drain", "-undo");
      const { code, stdout } = await waiting;
      assert.equal(code, 1);
      assert.match(
        stdout,
        /drain of w1 has ended|may have undone it/,
      );
    },
  );
}

testVirtual(
  "serf drain -wait -undo waits for a rollout that repairs the server",
  async (cluster) => {
    const lb = await startSite(cluster, {
      w1: { check: "critical:web" },
      w2: {},
    });
    const w1 = cluster.at("w1");
    await lb.serf("drain", "w1");
    const undo = lb.serf("drain", "-wait", "-undo", "w1");
    await cluster.pause(5_000);
    cluster.install("deploy", ({ pause }) => pause(5_000).then(() => 0));
    const rollout = lb.serf("rollout", "-drain", "-where=name=w1", "deploy");
    await cluster.until("the rollout's drain", () => isDrained(w1));
    await cluster.pause(3_000);
    await w1.serf("tags", "-delete=check");
    assert.deepEqual([(await rollout).code, (await undo).code], [0, 0]);
  },
);

for (const lateMs of [0, 1, 3, 20]) {
  testVirtual(
    `of two drains that begin ${lateMs} ms apart, only one reaches the lists`,
    async (cluster) => {
      const plugins = [{ use: "exec", command: ["balance"] }];
      await startSite(cluster, { w1: {}, w2: {} }, plugins);
      await cluster.start(["lb2"], { plugins });
      let drainedMax = 0;
      cluster.install("balance", ({ input }) => {
        const drained = JSON.parse(input).members.filter((
          { service }: { service: { drain: boolean } },
        ) => service.drain);
        drainedMax = Math.max(drainedMax, drained.length);
        return 0;
      });
      const codes = await Promise.all(["w1", "w2"].map(async (name, i) => {
        await cluster.pause(i * lateMs);
        return (await cluster.at(name).serf("drain", "-wait")).code;
      }));
      assert.deepEqual([codes.sort(), drainedMax], [[0, 1], 1]);
    },
  );
}

testVirtual(
  "a drain that its member has refused does not delay the drain of the other server",
  async (cluster) => {
    const lb = await startSite(cluster, { w1: {}, w2: {} }, [{
      use: "servers-file",
      file: "/tmp/servers",
    }]);
    await cluster.at("w1").reload({ allow_drain: false });
    assert.equal((await lb.serf("drain", "-wait", "w1")).code, 1);
    const startMs = cluster.nowMs;
    assert.equal((await lb.serf("drain", "-wait", "w2")).code, 0);
    assert.ok(cluster.nowMs - startMs < 4_000);
  },
);

testVirtual(
  "a drain is undone if the partner on a named port dies during the wait",
  async (cluster) => {
    const api = { "port.api": "9000" };
    const lb = await startSite(cluster, { w1: api, w2: api }, [
      { use: "servers-file", file: "/tmp/servers", port: "api" },
      { use: "exec", command: ["balance"] },
    ]);
    cluster.install("balance", ({ pause }) => pause(20_000).then(() => 0));
    const waiting = lb.serf("drain", "-wait", "w2");
    await cluster.until("the drain", () => isDrained(cluster.at("w2")));
    await cluster.at("w1").serf("tags", "-set=check.api=critical:api");
    const { code, stdout } = await waiting;
    assert.equal(code, 1);
    assert.match(stdout, /last available server of plug-in servers-file/);
    assert.equal(await isDrained(cluster.at("w2")), false);
  },
);

testVirtual(
  "both kinds of drain know the last server in the list of a plug-in",
  async (cluster) => {
    const east = { dc: "east" };
    const plugin = {
      use: "servers-file",
      file: "/tmp/servers",
      where: { "tag.dc": "east" },
    };
    const lb = await startSite(cluster, { w1: east, w2: east, w3: {} }, [
      plugin,
    ]);
    assert.equal((await lb.serf("drain", "-wait", "w1")).code, 0);
    const last =
      /w2 (is|was) the last (available )?server of plug-in servers-file at lb/;
    assert.match((await lb.serf("drain", "-wait", "w2")).stdout, last);
    assert.match((await lb.serf("drain", "w2")).stderr, last);
  },
);

testVirtual(
  "serf drain -wait warns of an absent member with a list that enforces no drains",
  async (cluster) => {
    const lb = await startSite(cluster, {
      w1: {},
      w2: {},
      w3: {},
    });
    const plugins = [{ use: "exec", command: ["balance"] }];
    await cluster.start(["lb2"], { plugins });
    for (const name of ["w3", "lb2"]) await cluster.at(name).serf("leave");
    await cluster.spread();
    const { code, stderr } = await lb.serf("drain", "-wait", "w1");
    assert.equal(code, 0);
    assert.match(
      stderr,
      /^Warning: a load balancer at lb2 would not learn of/m,
    );
  },
);

testVirtual(
  "a drain and a rollout warn if they take a zone's last server while the other reboots",
  async (cluster) => {
    const east = { dc: "east" };
    const lb = await startSite(
      cluster,
      { w1: east, w2: east, w3: {}, w4: {} },
      [{
        use: "servers-file",
        file: "/tmp/servers",
        where: { "tag.dc": "east" },
      }],
    );
    assert.doesNotMatch((await lb.serf("drain", "-wait", "w2")).stderr, /last/);
    await cluster.at("w2").serf("leave");
    await cluster.spread();
    const warning =
      "was the last server of plug-in servers-file. See 'serf plugin status' on lb";

    const rollout = await lb.serf(
      "rollout",
      "-where=role=web",
      "-drain",
      "-batch=2",
      "-unverified",
      "deploy",
      "v1",
    );
    assert.equal(rollout.code, 3);
    assert.deepEqual(rollout.stderr.match(/.*last server.*/g), [
      `Warning: w1 or w3 ${warning}.`,
    ]);
    const drain = await lb.serf("drain", "-wait", "w1");
    assert.equal(drain.code, 0);
    assert.deepEqual(drain.stderr.match(/.*last server.*/g), [
      `Warning: w1 ${warning}.`,
    ]);
  },
);

testVirtual(
  "serf drain -wait and -undo end when the load balancer has them, while another server keeps changing",
  async (cluster) => {
    const plugins = [{ use: "exec", command: ["balance"] }];
    const lb = await startSite(cluster, { w1: {}, w2: {} }, plugins);
    let hasDrain = false;
    cluster.install("balance", async ({ input, pause }) => {
      await pause(3_000);
      hasDrain = JSON.parse(input).members.some((
        { service }: { service: { drain: boolean } },
      ) => service.drain);
      return 0;
    });
    let isChanging = true;
    const changes = (async () => {
      for (let weight = 1; isChanging; weight++) {
        await cluster.at("w2").serf("tags", `-set=weight=${weight}`);
        await cluster.pause(500);
      }
    })();
    await cluster.pause(5_000);
    const drain = await lb.serf("drain", "-wait", "w1");
    assert.deepEqual([drain.code, hasDrain], [0, true], drain.stdout);
    const undo = await lb.serf("drain", "-wait", "-undo", "w1");
    assert.deepEqual([undo.code, hasDrain], [0, false], undo.stdout);
    isChanging = false;
    await changes;
  },
);

testVirtual(
  "a drain that has ended does not make its member count as a server later",
  async (cluster) => {
    const api = { "port.api": "9000" };
    const lb = await startSite(cluster, { w1: api, w2: api }, [
      { use: "servers-file", file: "/tmp/servers", port: "api" },
    ]);
    assert.equal((await lb.serf("drain", "-wait", "w1")).code, 0);
    await lb.serf("drain", "-undo", "w1");
    for (const name of ["w1", "w2"]) {
      await cluster.at(name).serf("tags", "-set=check.api=critical:api");
    }
    await cluster.pause(20_000);
    assert.doesNotMatch((await lb.serf("drain", "w1")).stderr, /last server/);
  },
);
