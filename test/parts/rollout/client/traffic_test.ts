/**
 * Which members of a rollout go together, and when it keeps a server, with whole agents in
 * virtual time. `simulated_waves_test.ts` has more cases.
 *
 * @slow it starts about 80 agents
 */

import assert from "node:assert/strict";
import {
  outcomeOf,
  runVirtual,
  type Settings,
  testVirtual,
  type VirtualCluster,
} from "../../../tools/virtual/cluster.ts";
import { BALANCER, CHECKED, Fleet, OPERATOR } from "../fleet.ts";

type Tags = Readonly<Record<string, string>>;

const WEB: Tags = { role: "web", port: "80" };
const DRAINED: Tags = { ...WEB, drain: "yes" };
/** If a member has this, all servers get a check, and its own always fails. */
const UNHEALTHY: Tags = { ...WEB };
const DB: Tags = { role: "db", port: "5432" };
const WORKER: Tags = { role: "db" };

const PLAIN = [
  "rollout",
  "deploy",
  "v42",
  "-where=role=web|db",
  "-settle=1s",
  "-timeout=1m",
  "-unverified",
];
const DRAINING = [...PLAIN, "-drain", "-drain-wait=20s"];
const RESUME = ["rollout", "-resume", "deploy", "v42"];
const WITH_BALANCER = { b1: { ...OPERATOR, ...BALANCER } };

/** Starts the members n0, n1 and so on with these tags, and `op`, at which the commands run. */
async function start(
  cluster: VirtualCluster,
  tags: readonly Tags[],
  others: Readonly<Record<string, Settings>> = {},
  common: Settings = {},
): Promise<Fleet> {
  const servers = tags.map((
    own,
    i,
  ) => [`n${i}`, {
    ...common,
    tags: own,
    ...(tags.includes(UNHEALTHY) && CHECKED),
  }]);
  const fleet = await Fleet.start(cluster, {
    op: { ...OPERATOR, bodies_dir: "/tmp/bodies" },
    ...Object.fromEntries(servers),
    ...others,
  });
  fleet.isHealthy = (name) => tags[Number(name.slice(1))] !== UNHEALTHY;
  if (tags.includes(UNHEALTHY)) await cluster.pause(40_000);
  return fleet;
}

interface Report {
  /** Such as `n0 n1, n2`. */
  readonly waves: string;
  readonly error: string;
  readonly warnings: string;
  readonly stdout: string;
}

/** @param onWave runs when the wave with this number has begun */
async function roll(
  cluster: VirtualCluster,
  args: readonly string[],
  onWave: Readonly<Record<number, () => unknown>> = {},
): Promise<Report> {
  const command = cluster.at("op").spawn(...args);
  const actions = Object.entries(onWave).map(async ([wave, action]) => {
    await cluster.until(
      `wave ${wave}`,
      () => command.stdout.includes(`Wave ${wave}:`),
    );
    await action();
  });
  const [{ code, stdout, stderr }] = await Promise.all([
    outcomeOf(command),
    ...actions,
  ]);
  const waves = (stdout.match(/(?<=^Wave \d+: ).*/gm) ?? []).map((wave) =>
    wave.replaceAll(",", "")
  ).join(", ");
  const error = code === 0
    ? ""
    : /^\S.*(?=: \d+ \w+(, \d+ \w+)*$)/m.exec(stdout)?.[0] ?? stdout;
  const warnings = stderr.match(/(?<=^Warning: ).*(?=\.$)/gm)?.join("\n") ?? "";
  return { waves, error, warnings, stdout };
}

const lastServer = (node: string) =>
  `Stopped, because ${node} is the last server of role web that gets traffic`;

interface Case {
  readonly tags: readonly Tags[];
  readonly args: readonly string[];
  readonly waves: string;
  readonly error?: string;
  readonly warning?: RegExp;
}

const CASES: Readonly<Record<string, Case>> = {
  "members without traffic go first, and a wave gets smaller": {
    tags: [WEB, WEB, DRAINED, DRAINED],
    args: [...DRAINING, "-batch=1/2"],
    waves: "n2 n3, n0, n1",
  },
  "it stops before the last server": {
    tags: [WEB, DRAINED],
    args: DRAINING,
    waves: "n1",
    error: lastServer("n0"),
  },
  "the canary is not the last server either": {
    tags: [WEB, DRAINED],
    args: [...DRAINING, "-canary=n0"],
    waves: "",
    error: lastServer("n0"),
  },
  "members with the weight 0 or without a port are no servers": {
    tags: [WEB, { ...WEB, weight: "0" }, { role: "web" }],
    args: DRAINING,
    waves: "n1, n2",
    error: lastServer("n0"),
  },
  "a backup takes over, but not while it is drained itself": {
    tags: [WEB, { ...WEB, backup: "yes" }],
    args: [...DRAINING, "-batch=2"],
    waves: "n1, n0",
  },
  "each role keeps a server": {
    tags: [DB, DB, WEB, WEB],
    args: [...DRAINING, "-batch=1/1"],
    waves: "n0 n2, n1 n3",
  },
  "servers outside of the rollout count": {
    tags: [WEB, WEB, WEB],
    args: [...DRAINING, "-batch=2", "-where=name=n[01]"],
    waves: "n0 n1",
  },
  "a member without a port is not the last server": {
    tags: [WORKER, { ...WORKER, drain: "yes" }],
    args: DRAINING,
    waves: "n1, n0",
  },
  "the only member of a role causes a warning": {
    tags: [DB, WEB, WEB],
    args: DRAINING,
    waves: "n0, n1, n2",
    warning: /^no server of role db gets traffic while n0 is drained$/,
  },
  "so does a rollout to one member": {
    tags: [WEB, DRAINED],
    args: [...DRAINING, "-where=name=n0"],
    waves: "n0",
    warning: /while n0 is drained$/,
  },
  "without a drain, all go at once if the operator says so": {
    tags: [WEB, WEB],
    args: [...PLAIN, "-batch=1/1"],
    waves: "n0 n1",
    warning: /^if the handler stops the service, /,
  },
  "without a drain, waves get smaller": {
    tags: [WEB, WEB, UNHEALTHY, UNHEALTHY],
    args: [...PLAIN, "-batch=2"],
    waves: "n2 n3, n0, n1",
    warning: /^checks fail at n2, n3 .* may be down there$/,
  },
  "without a drain, the last server causes a warning": {
    tags: [WEB, DRAINED],
    args: PLAIN,
    waves: "n1, n0",
    warning: /the wave with n0 leaves no server of role web$/,
  },
  "a config keeps a server, too": {
    tags: [WEB, WEB, DB],
    args: ["config", "push", "-settle=1s", "-batch=2", "app", "/tmp/new"],
    waves: "n0 n2, n1",
    warning:
      /^if the file breaks the service, the wave with n2 leaves no server of role db$/,
  },
  "a member whose check stays critical is not ok": {
    tags: [WEB, UNHEALTHY],
    args: DRAINING,
    waves: "n1",
    error: "Stopped, because n1 failed",
  },
};

for (const [name, expected] of Object.entries(CASES)) {
  testVirtual(`rollout: ${name}`, async (cluster) => {
    const { tags, args, waves, error = "", warning = /^$/ } = expected;
    const plugins = [{ use: "config-sync", config: "app", file: "/tmp/app" }];
    await start(
      cluster,
      tags,
      {},
      args[0] === "config" ? { bodies_dir: "/tmp/bodies", plugins } : {},
    );
    cluster.at("op").disk.writeText("/tmp/new", "one\n");
    const report = await roll(cluster, args);
    assert.deepEqual([report.waves, report.error], [waves, error]);
    assert.match(report.warnings, warning);
  });
}

testVirtual(
  "a rollout counts the servers anew before each wave, and can be forced",
  async (cluster) => {
    const fleet = await start(cluster, [WEB, WEB, WEB], WITH_BALANCER);
    const stopped = await roll(cluster, [
      ...DRAINING,
      "-where=name=n[01]",
      "-settle=20s",
    ], {
      1: async () => {
        await cluster.until("the deploy", () => fleet.deployed.has("n0"));
        await cluster.spread();
        await cluster.at("n0").serf("drain");
        await cluster.at("n2").stop("SIGKILL");
      },
    });
    assert.deepEqual([stopped.waves, stopped.error], ["n0", lastServer("n1")]);
    assert.match(
      stopped.stdout,
      /-resume -force -where .* deploy PAYLOAD` continues without one/,
    );
    assert.match(
      (await roll(cluster, RESUME)).stdout,
      new RegExp(`^${lastServer("n1")}:`, "m"),
    );
    const forced = await roll(cluster, [...RESUME, "-force"]);
    assert.deepEqual([forced.waves, forced.error], ["n1", ""]);
  },
);

testVirtual(
  "a member that is away for a moment gets the last turn",
  async (cluster) => {
    await start(cluster, [WEB, WEB, WEB]);
    const cutOff = () =>
      cluster.system.network.cut([cluster.at("n1").machine.ip]);
    let heal = () => {};
    const { waves, error } = await roll(cluster, DRAINING, {
      1: () => heal = cutOff(),
      2: () => heal(),
    });
    assert.deepEqual([waves, error], ["n0, n2, n1", ""]);
  },
);

Deno.test("a wave gives its drain back if the other servers go before it begins", async () => {
  // While the load balancer is late, and while the member finishes its work.
  for (const afterMs of [0, 15_000]) {
    await runVirtual(async (cluster) => {
      const fleet = await start(cluster, [WEB, WEB], WITH_BALANCER);
      fleet.balanceMs = 5_000;
      const { error } = await roll(cluster, DRAINING, {
        1: () =>
          cluster.pause(afterMs).then(() => cluster.at("n1").serf("leave")),
      });
      assert.match(error, /no other server of role web .*, so n0 is needed$/);
      await cluster.pause(60_000);
      assert.deepEqual([fleet.log, await fleet.drainsAt("op")], [[], []]);
    });
  }
});

testVirtual(
  "a rollout names members and possible balancers that are away",
  async (cluster) => {
    await start(cluster, [WEB, WEB, WEB, WEB, WEB], WITH_BALANCER);
    for (const name of ["b1", "n2"]) await cluster.at(name).stop("SIGKILL");
    for (const name of ["n3", "n4"]) await cluster.at(name).serf("leave");
    await cluster.pause(20_000);
    await cluster.at("op").serf("force-leave", "n4");
    const { error, stdout } = await roll(cluster, DRAINING, {
      2: () => cluster.at("n3").restart(),
    });
    assert.equal(error, "Done, but not at n2, n3, and not confirmed by b1");
    assert.match(
      stdout,
      /^Not deployed, because they were away: n2 \(failed\), n3 \(alive\)$/m,
    );
    assert.match(stdout, /^Away during the drains: b1 \(failed\)$/m);
    assert.equal((await roll(cluster, [...RESUME, "-retry"])).waves, "n3");
  },
);

testVirtual(
  "a rollout names members that its restarted agent has not met again",
  async (cluster) => {
    await start(cluster, [WEB, WEB]);
    // HashiCorp's agent writes no tags into its snapshot.
    const op = cluster.at("op");
    op.disk.writeText("/tmp/snapshot", "alive: n9 10.0.0.99:7946\n");
    await op.restart({ snapshot_path: "/tmp/snapshot" });
    await cluster.spread();
    const { error, stdout } = await roll(cluster, DRAINING);
    assert.equal(error, "Done, but not at n9, and not confirmed by n9");
    assert.match(
      stdout,
      /^Not deployed, because they were away: n9 \(unknown\)$/m,
    );
  },
);

testVirtual(
  "a rollout stops for a balancer whose agent goes away",
  async (cluster) => {
    const fleet = await start(cluster, [WEB, WEB], WITH_BALANCER);
    const { error } = await roll(cluster, DRAINING, {
      1: () => cluster.at("b1").stop("SIGKILL"),
    });
    assert.match(
      error,
      /because the agent of b1 is down, so its load balancer has the old list$/,
    );
    assert.deepEqual(fleet.log, []);
  },
);
