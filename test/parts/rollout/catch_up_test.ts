/** Members with `catch_up` run the deploys that they have missed, and no others. */

import assert from "node:assert/strict";
import {
  outcomeOf,
  type Settings,
  testVirtual,
  type VirtualCluster,
} from "../../tools/virtual/cluster.ts";
import { BALANCER, CHECKED, Fleet, OPERATOR, servers } from "./fleet.ts";

const SNAPSHOT = "/var/lib/serf/snapshot";
const STORES: Settings = {
  bodies_dir: "/var/lib/serf/bodies",
  snapshot_path: SNAPSHOT,
};
const SERVER: Settings = {
  ...STORES,
  ...CHECKED,
  tags: { role: "web" },
  allow_drain: true,
  event_handlers: ["query:deploy=deploy"],
  catch_up: ["deploy"],
};
const QUICK = ["-settle=0s", "-drain-wait=1s", "-drain"];
const WEB = "-where=role=web";

/** A load balancer, and servers that have release v1. */
class Site {
  private constructor(
    readonly cluster: VirtualCluster,
    readonly fleet: Fleet,
  ) {}

  static async start(
    cluster: VirtualCluster,
    count = 2,
    server = SERVER,
  ): Promise<Site> {
    const fleet = await Fleet.start(cluster, {
      lb: { ...OPERATOR, ...BALANCER, ...STORES },
      ...servers(count, server),
    });
    const site = new Site(cluster, fleet);
    await site.deploy(0, "v1", WEB);
    return site;
  }

  async deploy(code: number, ...args: string[]): Promise<string> {
    const outcome = await this.fleet.rollout("lb", ...QUICK, "deploy", ...args);
    assert.equal(outcome.code, code, outcome.stdout + outcome.stderr);
    return outcome.stdout;
  }

  async add(name: string, settings: Settings = {}): Promise<void> {
    await this.cluster.start([name], { ...SERVER, ...settings });
  }

  /** The releases that a member's handler has got, after everything has come to rest. */
  async releasesOf(name: string): Promise<string> {
    await this.cluster.pause(45_000);
    return this.fleet.log.filter((line) => line.startsWith(`${name} `))
      .map((line) => line.split(" ")[1]).join(" ");
  }

  async reasonOf(name: string): Promise<string | undefined> {
    return (await this.cluster.at(name).tags())["drain.reason"];
  }

  async status(): Promise<string> {
    const { stdout, stderr } = await this.fleet.rollout(
      "lb",
      "-status",
      "deploy",
    );
    return stdout + stderr;
  }

  /** Collects the releases that a member has while the load balancer sends it requests. */
  watch(name: string): ReadonlySet<string> {
    const served = new Set<string>();
    this.fleet.onBalance = (serving) => {
      if (serving.includes(name)) {
        served.add(this.fleet.deployed.get(name)?.release ?? "none");
      }
    };
    return served;
  }
}

testVirtual(
  "a new server gets the release before any traffic, and the others do not deploy again",
  async (cluster) => {
    const site = await Site.start(cluster);
    site.fleet.balanceMs = 1;
    const served = site.watch("n2");
    await site.add("n2");
    assert.equal(await site.releasesOf("n2"), "v1");
    assert.deepEqual([...served], ["v1"]);
    assert.deepEqual(site.fleet.runs, [1, 1, 1]);
    assert.match(await site.status(), /3 ok/);
  },
  3,
);

testVirtual(
  "a server that was off runs only the last deploy, and a reboot of all repeats none",
  async (cluster) => {
    const site = await Site.start(cluster, 3);
    await cluster.at("n2").stop("SIGKILL");
    await cluster.pause(30_000);
    assert.match(await site.deploy(3, "v2", WEB), /deploy themselves/);
    await site.deploy(3, "v3", WEB);
    await cluster.at("n2").restart();
    assert.equal(await site.releasesOf("n2"), "v1 v3");

    for (const member of cluster.members) await member.stop("SIGKILL");
    for (const member of cluster.members) await member.restart();
    await cluster.pause(45_000);
    assert.deepEqual(site.fleet.runs, [3, 3, 2]);
    assert.deepEqual(await site.fleet.drainsAt("lb"), []);
  },
);

testVirtual(
  "a canary keeps its release, and a rollout that has failed or lists names is not recorded",
  async (cluster) => {
    const site = await Site.start(cluster, 3);
    await site.deploy(0, "v2", "-where=name=n0");
    site.fleet.broken.add("n2");
    await site.deploy(1, "v3", WEB, "-canary=n1", "-where=name!=n0");
    await cluster.at("n0").restart();
    await site.add("n3");
    assert.equal(await site.releasesOf("n0"), "v1 v2");
    assert.equal(await site.releasesOf("n1"), "v1 v3");
    assert.equal(await site.releasesOf("n3"), "v1");
  },
);

testVirtual(
  "a member follows the newest rollout that selects it, whatever its drain and health",
  async (cluster) => {
    const site = await Site.start(cluster);
    await site.add("db0", { tags: { role: "db" } });
    assert.equal(await site.releasesOf("db0"), "");
    assert.equal(await site.reasonOf("db0"), undefined);
    await site.deploy(0, "d1", "-where=role=db", "-force");
    await site.deploy(
      0,
      "v2",
      "-where=role=w.*",
      "-where=status=alive",
      "-where=drain!=no",
    );
    await site.add("db1", { tags: { role: "db" } });
    site.fleet.isHealthy = (name) => site.fleet.deployed.has(name);
    await site.add("n2");
    assert.equal(await site.releasesOf("db1"), "d1");
    assert.equal(await site.releasesOf("n2"), "v2");
    assert.deepEqual(await site.fleet.drainsAt("lb"), []);
  },
);

testVirtual(
  "adding the setting repeats no deploy, but a clone does",
  async (cluster) => {
    const site = await Site.start(cluster, 1);
    await site.add("n1", { catch_up: [] });
    await site.deploy(0, "v2", WEB);
    await cluster.at("n1").restart();
    await cluster.at("n1").reload({ catch_up: ["deploy"] });
    assert.equal(await site.releasesOf("n1"), "v2");
    await cluster.at("n1").restart({ node_name: "clone" });
    assert.equal(await site.releasesOf("n1"), "v2 v2");
  },
);

testVirtual(
  "after a failure a member stays drained, until an undo or a newer rollout lets it succeed",
  async (cluster) => {
    const site = await Site.start(cluster);
    site.fleet.balanceMs = 1;
    const served = site.watch("n2");
    site.fleet.broken.add("n2");
    await site.add("n2");
    assert.equal(await site.releasesOf("n2"), "v1");
    assert.match(
      await site.status(),
      /Behind: n2 lacks .* failed to catch up: exit status 1/,
    );
    await cluster.at("n2").restart();
    assert.equal(await site.releasesOf("n2"), "v1");
    assert.equal(await site.reasonOf("n2"), "rollout deploy did not succeed");

    await cluster.at("lb").serf("drain", "-undo", "n2");
    assert.equal(await site.releasesOf("n2"), "v1 v1");
    assert.deepEqual([...served], []);

    await site.deploy(0, "v2", WEB, "-where=drain!=yes");
    site.fleet.broken.clear();
    await cluster.pause(45_000);
    await cluster.at("lb").serf("drain", "-undo", "n2");
    assert.match(await site.releasesOf("n2"), /^v1 v1 v2( v2)?$/);
    assert.deepEqual([...served], ["v2"]);
  },
);

testVirtual(
  "a check that fails keeps the member drained, and a rollout to it alone repairs it",
  async (cluster) => {
    const site = await Site.start(cluster);
    site.fleet.isHealthy = (name) =>
      name !== "n2" || site.fleet.deployed.get(name)?.release === "v0";
    await site.add("n2");
    await cluster.pause(120_000);
    assert.match(await site.status(), /Behind: n2 .* its check web/);
    await site.deploy(0, "v0", "-where=name=n2");
    assert.equal(await site.releasesOf("n2"), "v1 v0");
    assert.deepEqual(await site.fleet.drainsAt("lb"), []);
  },
);

testVirtual(
  "a rollout waits for a catch-up, and an abort ends one that hangs",
  async (cluster) => {
    const site = await Site.start(cluster);
    site.fleet.deployMs = 100_000;
    await site.add("n2");
    await cluster.until("n2 deploys", () => site.fleet.log.includes("n2 v1"));
    site.fleet.deployMs = 1_000;
    assert.match(await site.deploy(0, "v2", WEB), /n2 is catching up/);
    assert.equal(site.fleet.deployed.get("n2")?.release, "v2");

    site.fleet.hung.add("n3");
    await site.add("n3");
    await cluster.until("n3 deploys", () => site.fleet.log.includes("n3 v2"));
    assert.match(
      await site.deploy(1, "v3", WEB, "-timeout=20s"),
      /n3 has not finished catching up/,
    );
    site.fleet.hung.clear();
    assert.equal((await site.fleet.rollout("lb", "-abort", "deploy")).code, 0);
    await site.deploy(0, "v3", WEB);
    assert.equal(await site.releasesOf("n3"), "v2 v3");
    assert.deepEqual(await site.fleet.drainsAt("lb"), []);
  },
);

testVirtual(
  "a server that joins during a rollout ends with its release",
  async (cluster) => {
    const site = await Site.start(cluster);
    site.fleet.deployMs = 20_000;
    const rollout = cluster.at("lb").spawn(
      "rollout",
      ...QUICK,
      WEB,
      "deploy",
      "v2",
    );
    await cluster.until("it deploys", () => site.fleet.log.includes("n0 v2"));
    await site.add("n2");
    assert.equal((await outcomeOf(rollout)).code, 3);
    assert.match(await site.releasesOf("n2"), /v2$/);
  },
);

testVirtual(
  "a member stays drained while a load balancer has not confirmed, also across a planned restart",
  async (cluster) => {
    const site = await Site.start(cluster);
    const [lb, n1] = [cluster.at("lb"), cluster.at("n1")];
    lb.install("balance", () => 1);
    n1.disk.remove(`${SNAPSHOT}.rollouts`);
    await n1.restart();
    assert.equal(await site.releasesOf("n1"), "v1");
    assert.match(await site.status(), /Behind: n1 .* waits, because lb/);
    const why = await lb.serf("why", "n1");
    assert.match(
      why.stdout,
      /behind\s+on\s+rollout\s+deploy[^]*rollout -status/,
    );

    await n1.stop("SIGSTKFLT");
    await n1.restart();
    assert.equal(await site.reasonOf("n1"), "behind on rollout deploy");
    lb.install("balance", () => 0);
    await cluster.pause(120_000);
    assert.equal(await site.releasesOf("n1"), "v1 v1");
  },
);

testVirtual(
  "a member without peers starts drained for 30 s, except at a planned restart",
  async (cluster) => {
    const [n0] = await cluster.start(["n0"], { ...SERVER, checks: [] });
    await cluster.pause(25_000);
    assert.equal((await n0.tags()).drain, "yes");
    await cluster.pause(6_000);
    assert.equal((await n0.tags()).drain, undefined);
    await n0.stop("SIGSTKFLT");
    await n0.restart();
    assert.equal((await n0.tags()).drain, undefined);
  },
);

testVirtual("no client may push the record", async (cluster) => {
  const site = await Site.start(cluster);
  const lb = cluster.at("lb");
  lb.disk.writeText("/tmp/record", "{}", 0o644);
  for (
    const args of [
      ["config", "push", "serf-rollout.deploy", "/tmp/record"],
      ["event", "config:serf-rollout.deploy", '{"claim":1}'],
    ]
  ) {
    const { code, stdout, stderr } = await lb.serf(...args);
    assert.equal(code, 1);
    assert.match(stdout + stderr, /written only by 'serf rollout'/);
  }
  await site.add("n2");
  assert.equal(await site.releasesOf("n2"), "v1");
});

testVirtual(
  "a rollout that cannot be recorded exits with 3, and its advice records it",
  async (cluster) => {
    const site = await Site.start(cluster);
    const heals = cluster.members.map(({ machine }) =>
      cluster.system.network.cut([machine.ip], [7947])
    );
    const report = await site.deploy(3, "v2", WEB);
    assert.match(
      report,
      /Not recorded[^]*'serf rollout -resume -where role=web deploy PAYLOAD'/,
    );
    for (const heal of heals) heal();
    const resumed = await site.fleet.rollout(
      "lb",
      "-resume",
      WEB,
      "deploy",
      "v2",
    );
    assert.equal(resumed.code, 0, resumed.stdout);
    await site.add("n2");
    assert.equal(await site.releasesOf("n2"), "v2");
    assert.deepEqual(site.fleet.runs, [2, 2, 1]);
  },
);

testVirtual(
  "after a reboot, `drain -undo -wait` succeeds only when the member has caught up",
  async (cluster) => {
    const site = await Site.start(cluster);
    await cluster.at("lb").serf("drain", "n1");
    await cluster.at("n1").stop("SIGKILL");
    await cluster.pause(30_000);
    await site.deploy(3, "v2", WEB, "-force");
    site.fleet.deployMs = 20_000;
    await cluster.at("n1").restart();
    const undo = await cluster.at("lb").serf("drain", "-undo", "-wait", "n1");
    assert.equal(undo.code, 0, undo.stderr);
    assert.equal(site.fleet.deployed.get("n1")?.release, "v2");
    assert.deepEqual(site.fleet.drained, []);
  },
);

testVirtual(
  "a reload begins to catch up, and ends the drain if it removes the setting",
  async (cluster) => {
    const site = await Site.start(cluster);
    await site.add("n2", { catch_up: [] });
    site.fleet.broken.add("n2");
    await cluster.at("n2").reload({ catch_up: ["deploy"] });
    assert.equal(await site.releasesOf("n2"), "v1");
    await cluster.at("n2").reload({ catch_up: [] });
    await cluster.at("n2").serf("drain", "-undo");
    assert.equal(await site.releasesOf("n2"), "v1");
    assert.equal(await site.reasonOf("n2"), undefined);
  },
);

testVirtual(
  "a stored file of format 1 is read, and a damaged one is set aside",
  async (cluster) => {
    const site = await Site.start(cluster);
    const [id] = /(?<=Rollout )\w+/.exec(await site.status()) ?? [];
    const [n0, n1] = [cluster.at("n0"), cluster.at("n1")];
    n0.disk.writeText(
      `${SNAPSHOT}.rollouts`,
      `{"node":"n0","rollouts":[{"name":"deploy","settled":["${id}"]}],"format":1,"serf":"0.4.0"}\n`,
    );
    n1.disk.writeText(`${SNAPSHOT}.rollouts`, '{"node":"n1","roll');
    await n0.restart();
    await n1.restart();
    assert.equal(await site.releasesOf("n0"), "v1");
    assert.equal(await site.releasesOf("n1"), "v1 v1");
    assert.match(n1.log, /snapshot\.rollouts is damaged.*runs again/);
  },
);

testVirtual(
  "a catch-up does not settle a rollout that is recorded while it runs",
  async (cluster) => {
    const site = await Site.start(cluster);
    site.fleet.deployMs = 20_000;
    site.fleet.balanceMs = 1;
    const served = site.watch("n2");
    const rollout = cluster.at("lb").spawn(
      "rollout",
      ...QUICK,
      WEB,
      "deploy",
      "v2",
    );
    await cluster.until(
      "the last wave",
      () => site.fleet.log.includes("n1 v2"),
    );
    await cluster.pause(10_000);
    await site.add("n2");
    assert.equal((await outcomeOf(rollout)).code, 3);
    await cluster.pause(30_000);
    assert.equal(await site.releasesOf("n2"), "v1 v2");
    assert.deepEqual([...served], ["v2"]);
  },
);

testVirtual(
  "a member whose handler changes its tags runs each rollout that then selects it",
  async (cluster) => {
    const site = await Site.start(cluster, 1, {
      ...SERVER,
      tags: { role: "web", at: "a" },
    });
    await site.deploy(0, "v2", "-where=at=a");
    await cluster.at("n0").serf("tags", "-set=at=b");
    await site.deploy(0, "v3", "-where=at=b");
    await site.add("n1", { tags: { role: "web", at: "a" } });
    assert.equal(await site.releasesOf("n1"), "v2");
    await cluster.at("n1").serf("tags", "-set=at=b");
    assert.equal(await site.releasesOf("n1"), "v2 v3");
  },
);

testVirtual(
  "a rollout with a tolerated failure says that it is not recorded",
  async (cluster) => {
    const site = await Site.start(cluster, 3);
    site.fleet.broken.add("n0");
    assert.doesNotMatch(await site.deploy(1, "v2", WEB), /not recorded/);
    assert.match(
      await site.deploy(1, "v2", WEB, "-max-failed=1"),
      /not recorded/,
    );
  },
);

testVirtual(
  "a catch-up waits for a load balancer that its rollout has ignored, and its advice works",
  async (cluster) => {
    const site = await Site.start(cluster);
    const [standby] = await cluster.start(["standby"], BALANCER);
    await cluster.pause(5_000);
    standby.install("balance", () => 1);
    await site.deploy(0, "v2", WEB, "-ignore-balancer=standby");
    cluster.at("n1").disk.remove(`${SNAPSHOT}.rollouts`);
    await cluster.at("n1").restart();
    assert.equal(await site.releasesOf("n1"), "v1 v2");
    assert.match(await site.status(), /alone, with -ignore-balancer/);
    await site.deploy(0, "v2", "-where=name=n1", "-ignore-balancer=standby");
    assert.equal(await site.releasesOf("n1"), "v1 v2 v2");
    assert.equal(await site.reasonOf("n1"), undefined);
  },
);

testVirtual(
  "a member does not wait for a record that no member of its cluster can have",
  async (cluster) => {
    await cluster.start(["lb"], OPERATOR);
    const [n0] = await cluster.start(["n0"], { ...SERVER, checks: [] });
    await n0.restart();
    await cluster.pause(2_000);
    assert.equal((await n0.tags()).drain, undefined);
  },
);
