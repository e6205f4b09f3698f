/** The exit code of a rollout is true, and its report is current: whole agents in virtual time. */

import assert from "node:assert/strict";
import type { Outcome } from "../../tools/run.ts";
import {
  outcomeOf,
  testVirtual,
  type VirtualCluster,
} from "../../tools/virtual/cluster.ts";
import { CHECKED, Fleet, OPERATOR, servers } from "./fleet.ts";
import { downIn, loop, PUSHED, Site } from "./releases.ts";

function deploy(fleet: Fleet, ...args: string[]): Promise<Outcome> {
  return fleet.rollout("op", "deploy", "-where=role=web", ...args);
}

function statesOf({ stdout }: Outcome): string {
  const results: { node: string; state: string }[] = JSON.parse(stdout).results;
  return results.map(({ node, state }) => `${node} ${state}`).join(", ");
}

/** Starts two workers that report every 10 s, unless they have the release `dead`. */
async function startWorkers(
  cluster: VirtualCluster,
  ttl: string,
): Promise<Fleet> {
  const fleet = await Fleet.start(cluster, {
    ...servers(2, { checks: [{ name: "jobs", ttl }] }),
    op: OPERATOR,
  });
  for (const name of ["n0", "n1"]) {
    await cluster.at(name).serf("check", "pass", "jobs");
  }
  return fleet;
}

async function whileReporting(
  fleet: Fleet,
  work: Promise<Outcome>,
): Promise<Outcome> {
  let isOver = false;
  const ended = work.finally(() => isOver = true);
  while (!isOver) {
    for (const name of ["n0", "n1"]) {
      if (fleet.deployed.get(name)?.release === "dead") continue;
      await fleet.cluster.at(name).serf("check", "pass", "jobs");
    }
    await fleet.cluster.pause(10_000);
  }
  return await ended;
}

testVirtual(
  "a ttl check must report after the handler, or expire",
  async (cluster) => {
    const fleet = await startWorkers(cluster, "30s");
    const dead = await whileReporting(
      fleet,
      deploy(fleet, "dead", "-canary=n0"),
    );
    assert.match(dead.stdout, /n0 failed after .*: its check jobs fails/);
    assert.deepEqual([dead.code, fleet.runs], [1, [1, 0]]);
    const back = await whileReporting(fleet, deploy(fleet, "good"));
    assert.equal(back.code, 0, back.stdout);
    assert.doesNotMatch(back.stdout, /not verified/);
    assert.deepEqual(fleet.log.slice(1), ["n0 good", "n1 good"]);
  },
);

testVirtual(
  "the way back waits a whole ttl for the first report",
  async (cluster) => {
    const fleet = await startWorkers(cluster, "2m");
    assert.equal((await whileReporting(fleet, deploy(fleet, "dead"))).code, 1);
    const back = deploy(fleet, "good");
    await cluster.pause(60_000);
    assert.equal((await whileReporting(fleet, back)).code, 0);
  },
);

testVirtual(
  "a ttl that is too long verifies nothing, unless a report comes",
  async (cluster) => {
    const fleet = await startWorkers(cluster, "24h");
    const refused = await deploy(fleet, "dead", "-canary=n0");
    assert.match(
      refused.stdout,
      /^The check jobs of n0, n1 has a ttl of over 5m0s, [^]*-unverified/,
    );
    assert.deepEqual([refused.code, fleet.log], [1, []]);
    const dead = await deploy(fleet, "dead", "-canary=n0", "-unverified");
    assert.match(
      dead.stdout,
      /\nn0, n1: not verified, because the check jobs has not reported .*\nDone: 2 ok\n$/,
    );
    const good = await whileReporting(fleet, deploy(fleet, "good"));
    assert.doesNotMatch(good.stdout, /not verified/);
  },
);

testVirtual(
  "a member without a check is not verified, and a canary is refused",
  async (cluster) => {
    const fleet = await Fleet.start(cluster, {
      n0: CHECKED,
      n1: {},
      op: OPERATOR,
    });
    const refused = await deploy(fleet, "v2", "-canary=n0", "-format=json");
    const { error, sent } = JSON.parse(refused.stdout);
    assert.match(
      error,
      /^No health check would test the release on n1, [^]*-unverified/,
    );
    assert.deepEqual([refused.code, sent, fleet.log], [1, false, []]);
    for (const flags of [[], ["-canary=n0", "-unverified"]]) {
      const { code, stdout } = await deploy(
        fleet,
        "v2",
        "-format=json",
        ...flags,
      );
      assert.deepEqual(
        [code, JSON.parse(stdout).unverified],
        [0, [
          { name: "n1", reason: "no health check has tested the release" },
        ]],
      );
    }
    await cluster.at("n1").serf("drain");
    await cluster.spread();
    assert.equal((await deploy(fleet, "v3", "-canary=n0", "-force")).code, 0);
    assert.equal((await deploy(fleet, "v4", "-canary=n0")).code, 0);
  },
);

testVirtual("a staged push needs no check", async (cluster) => {
  await Site.start(cluster, { ...PUSHED, checks: [] });
  const op = cluster.at("op");
  op.disk.writeText("/tmp/new", "one");
  const { code, stdout } = await op.serf(
    "config",
    "push",
    "-canary=n1",
    "app",
    "/tmp/new",
  );
  assert.equal(code, 0, stdout);
  assert.doesNotMatch(stdout, /not verified/);
});

for (const age of [5, 15]) {
  testVirtual(
    `a restart of the agent after ${age} s does not hide a failed canary`,
    async (cluster) => {
      const site = await Site.start(cluster);
      site.releases.set("bad", downIn([3, Infinity]));
      const command = site.spawn("bad");
      await site.untilAge("bad", age);
      await cluster.at("n1").stop("SIGSTKFLT");
      await cluster.at("n1").restart();
      const { code, stdout } = await outcomeOf(command);
      assert.deepEqual([code, site.fleet.log], [1, ["n1 bad"]], stdout);
      assert.match(stdout, /n1 failed/);
      assert.equal((await site.deploy("old")).code, 0);
      assert.deepEqual(site.fleet.log.slice(1), ["n1 old", "n2 old"]);
    },
  );
}

for (
  const [signal, flags] of [
    ["SIGSTKFLT", []],
    ["SIGKILL", [
      "-resume",
      "-retry",
    ]],
  ] as const
) {
  testVirtual(
    `a broken check is no older problem after ${signal} and [${flags}]`,
    async (cluster) => {
      const site = await Site.start(cluster);
      site.releases.set("dead", () => 2);
      assert.equal((await deploy(site.fleet, "dead")).code, 1);
      await cluster.at("n1").stop(signal);
      await cluster.at("n1").restart();
      await cluster.pause(15_000);
      assert.equal((await deploy(site.fleet, "dead", ...flags)).code, 1);
      assert.deepEqual(site.fleet.runs, [2, 0]);
    },
  );
}

testVirtual(
  "a slow release passes beside a disk that was full before",
  async (cluster) => {
    cluster.install("df", () => 0);
    const site = await Site.start(cluster, {
      checks: [
        { name: "web", exec: ["health"], start: "1m" },
        { name: "disk", exec: ["df"] },
      ],
    });
    cluster.install("df", (_, { name }) => name === "n2" ? 2 : 0);
    await cluster.pause(30_000);
    site.releases.set("slow", downIn([0, 40]));
    const { code, stdout, stderr } = await site.deploy("slow");
    assert.equal(code, 0, stdout);
    assert.match(stderr, /checks fail at n2 /);
  },
);

for (const signal of ["SIGINT", "SIGKILL"] as const) {
  testVirtual(
    `a rollout exits with 3 if a member is absent after ${signal}`,
    async (cluster) => {
      const fleet = await Fleet.start(cluster, {
        ...servers(3, CHECKED),
        op: OPERATOR,
      });
      await cluster.at("n2").stop(signal);
      await cluster.pause(30_000);
      assert.equal((await deploy(fleet, "v2", "-where=status=alive")).code, 0);
      assert.equal((await deploy(fleet, "v2", "-where=name=n0|n2")).code, 1);
      const missed = await deploy(fleet, "v3", "-format=json");
      assert.deepEqual(
        [missed.code, JSON.parse(missed.stdout).error],
        [3, null],
      );
      assert.equal(statesOf(missed), "n0 ok, n1 ok, n2 no-answer");

      await cluster.at("n2").restart();
      await cluster.spread();
      assert.equal((await deploy(fleet, "-resume", "-retry", "v3")).code, 0);
      assert.equal(fleet.log.at(-1), "n2 v3");

      await cluster.at("n2").stop(signal);
      fleet.broken.add("n1");
      assert.equal((await deploy(fleet, "v4")).code, 1);
    },
  );
}

testVirtual(
  "status=alive also covers members that come and go meanwhile",
  async (cluster) => {
    const fleet = await Fleet.start(cluster, {
      ...servers(3, CHECKED),
      op: OPERATOR,
    });
    const work = deploy(fleet, "v2", "-where=status=alive");
    await cluster.until("the first wave", () => fleet.log.length > 0);
    await cluster.at("n2").stop("SIGINT");
    await cluster.start(["new"], { tags: { role: "web" } });
    const { code, stdout } = await work;
    assert.equal(code, 0, stdout);
  },
);

testVirtual(
  "-resume refuses options that the rollout does not have",
  async (cluster) => {
    const fleet = await Fleet.start(cluster, { ...servers(2), op: OPERATOR });
    fleet.broken.add("n0");
    const flags = ["-batch=1", "-settle=2s", "-timeout=60s"];
    await deploy(fleet, "v2", ...flags);
    fleet.broken.clear();
    const others = [
      "-drain",
      "-batch=2",
      "-canary=n1",
      "-max-failed=1",
      "-settle=0s",
      "-timeout=2m",
    ];
    for (const flag of others) {
      const { code, stdout } = await deploy(
        fleet,
        "-resume",
        "-retry",
        "v2",
        flag,
      );
      assert.ok(
        code === 1 && stdout.includes(flag.split("=")[0] ?? ""),
        stdout,
      );
    }
    assert.deepEqual(fleet.runs, [1, 0]);
    const same = await deploy(fleet, "-resume", "-retry", "v2", ...flags);
    assert.equal(same.code, 0, same.stdout);
    assert.doesNotMatch(same.stderr, /Ignoring/);
    assert.equal(
      (await deploy(fleet, "-resume", "v2")).code,
      0,
      "it can be repeated",
    );
  },
);

testVirtual(
  "-resume does not take an earlier rollout for one that has not begun",
  async (cluster) => {
    const fleet = await Fleet.start(cluster, { ...servers(2), op: OPERATOR });
    for (const mistake of ["-canary=n9", "-where=name=n9"]) {
      fleet.broken.add("n0");
      await deploy(fleet);
      fleet.broken.clear();
      assert.equal((await deploy(fleet, mistake)).code, 1);
      const { length } = fleet.log;
      const { code, stdout } = await deploy(fleet, "-resume", "-retry");
      assert.match(stdout, /has failed to begin/);
      assert.deepEqual([code, fleet.log.length], [1, length]);
      assert.equal((await deploy(fleet, "-resume", "-retry", "")).code, 0);
    }
  },
);

testVirtual(
  "-resume -retry deploys each absent member that returns",
  async (cluster) => {
    const fleet = await Fleet.start(cluster, { ...servers(3), op: OPERATOR });
    for (const name of ["n1", "n2"]) await cluster.at(name).stop("SIGINT");
    const codes = [(await deploy(fleet, "v2")).code];
    for (const name of ["n1", "n2"]) {
      await cluster.at(name).restart();
      await cluster.spread();
      codes.push((await deploy(fleet, "-resume", "-retry", "v2")).code);
    }
    assert.deepEqual([codes, fleet.runs], [[3, 3, 0], [1, 1, 1]]);
  },
);

testVirtual(
  "handlers that outlast -timeout count towards -batch",
  async (cluster) => {
    const fleet = await Fleet.start(cluster, { ...servers(5), op: OPERATOR });
    const flags = ["-batch=2", "-max-failed=9", "-timeout=3s", "-settle=0s"];
    fleet.hung.add("n0").add("n3");
    const { code, stdout } = await deploy(fleet, "v2", ...flags);
    assert.deepEqual(stdout.match(/(?<=^Wave \d: ).*/gm), [
      "n0, n1",
      "n2",
      "n3",
    ]);
    assert.match(
      stdout,
      /^Stopped, because the handlers on n0, n3 have outlasted/m,
    );
    assert.deepEqual([code, fleet.runs], [1, [1, 1, 1, 1, 0]]);

    await fleet.rollout("op", "-abort", "deploy");
    fleet.hung.clear();
    fleet.deployMs = 8_000;
    await deploy(fleet, "v3", ...flags, "-settle=10s");
    assert.deepEqual(
      fleet.runs,
      [2, 2, 2, 2, 1],
      "a handler that has ended makes room",
    );
  },
);

testVirtual(
  "a stopped rollout does not count a dead server as ok",
  async (cluster) => {
    const fleet = await Fleet.start(cluster, {
      ...servers(3, CHECKED),
      op: OPERATOR,
    });
    fleet.deployMs = 30_000;
    fleet.broken.add("n2");
    fleet.isHealthy = (name) =>
      name !== "n1" || !fleet.log.includes("n2 v2") ||
      fleet.deployed.get(name)?.release !== "v2";
    const expected = "n0 ok, n1 failed, n2 failed";
    assert.equal(statesOf(await deploy(fleet, "v2", "-format=json")), expected);
    assert.equal(
      statesOf(await fleet.rollout("op", "-status", "-format=json")),
      expected,
    );
    fleet.broken.clear();
    assert.equal((await deploy(fleet, "v1")).code, 0);
    assert.equal(fleet.log[3], "n1 v1");
  },
);

testVirtual(
  "why names a failed deploy, until a later one succeeds",
  async (cluster) => {
    const site = await Site.start(cluster, {
      checks: [{ name: "web", exec: ["health"], fall: 5 }],
    });
    const why = async (name: string) =>
      (await cluster.at("op").serf("why", name)).stdout;
    site.releases.set("bad", loop(5, 2));
    await site.deploy("bad");
    assert.match(
      await why("n1"),
      /^n1 is up, but its last deploy has failed, in rollout deploy: .*now and then/,
    );
    assert.doesNotMatch(await why("n2"), /deploy/);
    await site.deploy("good");
    assert.doesNotMatch(await why("n1"), /deploy/);
  },
);

testVirtual(
  "a rollout does not pass over a member whose critical check displaces the tag that selects it",
  async (cluster) => {
    cluster.install("deploy", () => 0);
    const app = "a".repeat(495);
    const settings = { event_handlers: ["query:deploy=deploy"] };
    const [n0] = await cluster.start(["n0"], {
      ...settings,
      tags: { app: "a" },
    });
    const [n1] = await cluster.start(["n1"], {
      ...settings,
      tags: { app },
      checks: [{ name: "jobs", ttl: "1h" }],
    });
    await n1.serf("check", "fail", "jobs");
    await cluster.pause(20_000);
    const { code, stdout } = await n0
      .serf("rollout", "deploy", "v1", "-where=app=a+");
    assert.equal(code, 1, stdout);
    assert.match(stdout, /^-where cannot test n1, which omits the tag app /);
    const others = await n0
      .serf("rollout", "deploy", "v1", "-where=app=a+", "-where=name!=n1");
    assert.equal(others.code, 0, others.stdout);
  },
);

const WITH_DISK = {
  checks: [{ name: "web", exec: ["health"] }, { name: "disk", exec: ["df"] }],
};

testVirtual(
  "a disk that fills after its wave does not block the way back",
  async (cluster) => {
    let isFull = false;
    cluster.install("df", (_, { name }) => isFull && name === "n1" ? 2 : 0);
    const fleet = await Fleet.start(cluster, {
      ...servers(3, WITH_DISK),
      op: OPERATOR,
    });
    fleet.deployMs = 30_000;
    fleet.broken.add("n2");
    const work = deploy(fleet, "v2", "-format=json");
    await cluster.until("the last wave", () => fleet.log.includes("n2 v2"));
    isFull = true;
    assert.equal(statesOf(await work), "n0 ok, n1 failed, n2 failed");
    fleet.broken.clear();
    const back = await deploy(fleet, "v1");
    assert.equal(back.code, 0, back.stdout);
  },
);

testVirtual(
  "a retry does not blame a member that was absent for its full disk",
  async (cluster) => {
    cluster.install("df", () => 0);
    const fleet = await Fleet.start(cluster, {
      ...servers(3, WITH_DISK),
      op: OPERATOR,
    });
    await cluster.at("n2").stop("SIGINT");
    assert.equal((await deploy(fleet, "v2")).code, 3);
    await cluster.at("n2").restart();
    await cluster.pause(30_000);
    cluster.install("df", (_, { name }) => name === "n2" ? 2 : 0);
    await cluster.pause(30_000);
    const { code, stdout } = await deploy(fleet, "-resume", "-retry", "v2");
    assert.deepEqual([code, fleet.log.at(-1)], [0, "n2 v2"], stdout);
  },
);

testVirtual(
  "a healthy canary whose agent restarts is not verified, but does not fail",
  async (cluster) => {
    const site = await Site.start(cluster);
    const command = site.spawn("good");
    await site.untilAge("good", 3);
    await cluster.at("n1").stop("SIGSTKFLT");
    await cluster.at("n1").restart();
    const { code, stdout } = await outcomeOf(command);
    assert.equal(code, 0, stdout);
    assert.match(stdout, /^n1: not verified, because the agent has restarted/m);
  },
);
