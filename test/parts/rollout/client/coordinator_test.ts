/**
 * The rules of a rollout, with whole agents in virtual time: failures, checks, members that go
 * away, and commands that are killed, resumed and aborted.
 *
 * @slow it starts about 150 agents
 */

import assert from "node:assert/strict";
import {
  runVirtual,
  type Settings,
  testVirtual,
  type VirtualCluster,
} from "../../../tools/virtual/cluster.ts";
import type { VirtualProcess } from "../../../tools/virtual/process.ts";
import { BALANCER, CHECKED, Fleet, OPERATOR, servers } from "../fleet.ts";

/** A new rollout with the defaults: one member at a time, and one failure stops it. */
const BEGIN = ["deploy", "v42", "-where=role=web", "-timeout=1m"];
const DRAINING = [...BEGIN, "-batch=1/3", "-settle=1s", "-drain"];
const RESUME = ["-resume", "deploy", "v42"];
const RETRY = [...RESUME, "-retry"];
const ONE_FAILED = "Stopped, because 1 failed";
const CANARY_FAILED = "Stopped, because the canary failed";

interface Report {
  /** Why the command has failed; empty if it has not. */
  readonly error: string;
  readonly states: Readonly<Record<string, string>>;
  readonly gone: number;
  readonly away: readonly { name: string; status: string }[];
  readonly stderr: string;
}

/** Starts the members, and `op`, at which the commands run. */
function start(
  cluster: VirtualCluster,
  members: Readonly<Record<string, Settings>>,
): Promise<Fleet> {
  return Fleet.start(cluster, { op: OPERATOR, ...members });
}

function spawn({ cluster }: Fleet, ...args: string[]): VirtualProcess {
  return cluster.at("op").spawn("rollout", ...args);
}

/** Runs `serf rollout` to its end. */
async function finish(fleet: Fleet, ...args: string[]): Promise<Report> {
  const { code, stdout, stderr } = await fleet.rollout(
    "op",
    "-format=json",
    ...args,
  );
  const { error, members = [], gone, away } = JSON.parse(stdout);
  assert.equal(code, error ? 1 : away?.length > 0 ? 3 : 0, stdout);
  const states = Object.fromEntries(
    members.map(({ name, state }: Record<string, string>) => [name, state]),
  );
  return { error: error ?? "", states, gone, away, stderr };
}

async function errorOf(fleet: Fleet, ...args: string[]): Promise<string> {
  return (await finish(fleet, ...args)).error;
}

/** Lets each member's check fail when this time has passed since its deploy. */
function breakAfter(fleet: Fleet, ms: number): void {
  fleet.isHealthy = (name) =>
    fleet.cluster.nowMs < (fleet.deployed.get(name)?.atMs ?? Infinity) + ms;
}

/** Lets the check of a member fail, and waits until all members know it. */
async function sicken(fleet: Fleet, name: string): Promise<void> {
  const { isHealthy, cluster } = fleet;
  fleet.isHealthy = (each) => each !== name && isHealthy(each);
  await cluster.at(name).serf("check", "run", "web");
  await cluster.pause(40_000);
}

/** Destroys a machine, and makes the others forget it. */
async function destroy(cluster: VirtualCluster, name: string): Promise<void> {
  await cluster.at(name).serf("leave");
  await cluster.at("op").serf("force-leave", "-prune", name);
  await cluster.spread();
}

/** Resolves shortly after the handlers of so many members have ended. */
async function afterDeploys(fleet: Fleet, count: number): Promise<void> {
  await fleet.cluster.until("the deploys", () => fleet.deployed.size >= count);
  await fleet.cluster.pause(3_000);
}

testVirtual("a rollout stops when too many have failed", async (cluster) => {
  const fleet = await start(cluster, servers(10));
  fleet.broken.add("n1").add("n4").add("n7");
  assert.equal(
    await errorOf(fleet, ...BEGIN, "-max-failed=1", "-settle=1s"),
    "Stopped, because 2 failed",
  );
  assert.deepEqual(fleet.runs, [1, 1, 1, 1, 1, 0, 0, 0, 0, 0]);
  fleet.broken.clear();
  assert.equal(await errorOf(fleet, ...RETRY), "");
  assert.deepEqual(fleet.runs, [1, 2, 1, 1, 2, 1, 1, 1, 1, 1]);
});

testVirtual(
  "a canary that fails stops the rollout in any case",
  async (cluster) => {
    const fleet = await start(cluster, servers(5));
    fleet.broken.add("n3");
    assert.equal(
      await errorOf(
        fleet,
        ...BEGIN,
        "-canary=n3",
        "-unverified",
        "-batch=1/3",
        "-max-failed=100",
      ),
      CANARY_FAILED,
    );
    assert.deepEqual(fleet.log, ["n3 v42"]);
  },
);

testVirtual(
  "a resumed rollout stops for what has failed before",
  async (cluster) => {
    const fleet = await start(cluster, servers(5));
    fleet.broken.add("n1").add("n3");
    await finish(
      fleet,
      ...BEGIN,
      "-canary=n3",
      "-unverified",
      "-max-failed=1",
      "-settle=1s",
    );
    for (let round = 0; round < 2; round++) {
      assert.equal(await errorOf(fleet, ...RESUME), CANARY_FAILED);
      assert.deepEqual(fleet.runs, [0, 0, 0, 1, 0]);
    }
    fleet.broken.delete("n3");
    const { error, states } = await finish(fleet, ...RETRY);
    assert.equal(error, "1 failed", "as many may fail as at first");
    assert.equal(states.n1, "failed");
    assert.deepEqual(fleet.runs, [1, 1, 1, 2, 1]);
    assert.equal(await errorOf(fleet, ...RESUME), "1 failed");
    assert.deepEqual(fleet.runs, [1, 1, 1, 2, 1]);
  },
);

testVirtual(
  "a resumed rollout waits for handlers that still run",
  async (cluster) => {
    const fleet = await start(cluster, servers(4));
    fleet.hung.add("n0");
    for (
      const [flags, error] of [
        [[], ONE_FAILED],
        [["-canary=n0", "-unverified"], CANARY_FAILED],
      ] as const
    ) {
      for (
        const args of [[...BEGIN, "-timeout=10s", ...flags], RESUME, RESUME]
      ) {
        assert.equal(await errorOf(fleet, ...args), error);
      }
      await cluster.at("n0").restart();
    }
    assert.deepEqual(fleet.runs, [2, 0, 0, 0]);
  },
);

testVirtual(
  "a member that is gone counts as failed until a retry",
  async (cluster) => {
    const fleet = await start(cluster, servers(5));
    fleet.broken.add("n0");
    await finish(fleet, ...BEGIN, "-settle=1s");
    await destroy(cluster, "n0");
    const { error, gone } = await finish(fleet, ...RESUME);
    assert.deepEqual([error, gone], [ONE_FAILED, 1]);
    assert.equal(await errorOf(fleet, ...RETRY), "");
    assert.equal(await errorOf(fleet, ...RESUME), "");
    assert.deepEqual(fleet.runs, [1, 1, 1, 1, 1]);
  },
);

testVirtual(
  "a rollout whose command was killed is resumed with the pause after its last wave",
  async (cluster) => {
    const fleet = await start(cluster, servers(2));
    const command = spawn(fleet, ...BEGIN, "-settle=200s");
    await cluster.pause(50_000);
    assert.deepEqual(fleet.runs, [1, 0]);
    command.signal("SIGKILL");
    const { nowMs } = cluster;
    assert.equal(await errorOf(fleet, ...RESUME), "");
    assert.ok(cluster.nowMs - nowMs > 200_000);
  },
);

Deno.test("a release that fails within the settle time reaches only the first wave", async () => {
  for (const flags of [[], ["-drain"]]) {
    for (const size of [1, 3]) {
      await runVirtual(async (cluster) => {
        const fleet = await start(cluster, servers(size, CHECKED));
        breakAfter(fleet, 8_000);
        for (const args of [[...BEGIN, ...flags], RESUME]) {
          assert.equal(await errorOf(fleet, ...args), ONE_FAILED);
          assert.deepEqual(fleet.runs, [1, 0, 0].slice(0, size));
        }
        // The member has recorded its failure, so a retry deploys it again.
        fleet.isHealthy = () => true;
        assert.equal(await errorOf(fleet, ...RETRY), "");
        assert.deepEqual(fleet.runs, [2, 1, 1].slice(0, size));
      });
    }
  }
});

testVirtual(
  "a release that fails slowly is found at the oldest live server",
  async (cluster) => {
    const fleet = await start(cluster, servers(9, CHECKED));
    breakAfter(fleet, 40_000);
    // The first was unhealthy before, and the second is terminated after its wave.
    await sicken(fleet, "n0");
    const work = finish(fleet, ...BEGIN);
    await afterDeploys(fleet, 3);
    await cluster.at("n1").serf("leave");
    const { error, states } = await work;
    assert.deepEqual([error, states.n2], [ONE_FAILED, "failed"]);
    assert.equal(fleet.runs.at(-1), 0);
  },
);

Deno.test("the last wave settles for ten seconds at most, and only if it has checks", async () => {
  for (
    const [settings, minMs, maxMs] of [
      [{}, 0, 8_000],
      [CHECKED, 10_000, 19_000],
    ] as const
  ) {
    await runVirtual(async (cluster) => {
      const fleet = await start(cluster, servers(2, settings));
      const startMs = cluster.nowMs;
      assert.equal(
        await errorOf(fleet, ...BEGIN, "-batch=1/1", "-settle=500s"),
        "",
      );
      const ms = cluster.nowMs - startMs;
      assert.ok(ms > minMs && ms < maxMs, `${ms}`);
    });
  }
});

testVirtual(
  "a member may shut down or restart its agent after the last wave",
  async (cluster) => {
    const fleet = await start(cluster, servers(2, CHECKED));
    const work = errorOf(fleet, ...BEGIN, "-batch=1/1");
    await afterDeploys(fleet, 2);
    await Promise.all([
      cluster.at("n0").serf("leave"),
      cluster.at("n1").restart(),
    ]);
    assert.equal(await work, "");
  },
);

Deno.test("a server with checks that crashes after the last wave has failed", async () => {
  for (
    const [size, settings, error] of [
      [2, CHECKED, ONE_FAILED],
      [1, {}, ""],
    ] as const
  ) {
    await runVirtual(async (cluster) => {
      const fleet = await start(cluster, servers(size, settings));
      const work = errorOf(fleet, ...BEGIN, "-batch=1/1");
      await afterDeploys(fleet, size);
      await cluster.at("n0").stop("SIGKILL");
      assert.equal(await work, error);
    });
  }
});

testVirtual(
  "another member goes first and alone if the canary is gone before any success",
  async (cluster) => {
    const fleet = await start(cluster, servers(4, CHECKED));
    breakAfter(fleet, 8_000);
    await finish(fleet, ...BEGIN, "-batch=1/1", "-canary=n0");
    await destroy(cluster, "n0");
    assert.equal(await errorOf(fleet, ...RETRY), ONE_FAILED);
    assert.deepEqual(fleet.runs, [1, 1, 0, 0]);
  },
);

testVirtual(
  "a rollout warns if it has not required all checks of a member",
  async (cluster) => {
    const fleet = await start(cluster, servers(2, CHECKED));
    await sicken(fleet, "n1");
    const { stderr } = await finish(fleet, ...BEGIN, "-batch=1/1");
    assert.deepEqual(stderr.match(/^Warning: .*check.*/gm), [
      "Warning: checks fail at n1 (unhealthy or drained before the deploy), so the service may be down there.",
    ]);
  },
);

Deno.test("checks are ignored only if an operator has drained all members, also absent ones", async () => {
  const cases = [
    [{ reason: "disk" }, true],
    [{ reason: "disk", isDown: true }, true],
    [{ reason: "disk", flags: ["-canary=n0"] }, false],
    [{ reason: "rollout old did not succeed" }, false],
    [{ isDown: true }, false],
    [{}, false],
  ] as [{ reason?: string; isDown?: boolean; flags?: string[] }, boolean][];
  for (const [other, isIgnored] of cases) {
    await runVirtual(async (cluster) => {
      const { reason, isDown, flags = [] } = other;
      const fleet = await start(cluster, servers(2, CHECKED));
      await cluster.at("n0").serf("drain");
      if (reason) {
        await cluster.at("n1").serf(
          "tags",
          "-set=drain=yes",
          `-set=drain.reason=${reason}`,
        );
      }
      await cluster.spread();
      if (isDown) await cluster.at("n1").stop("SIGKILL");
      await cluster.pause(15_000);
      const { stderr } = await finish(fleet, ...BEGIN, ...flags);
      assert.equal(
        stderr.includes("checks are ignored"),
        isIgnored,
        JSON.stringify(other),
      );
    });
  }
});

testVirtual(
  "a waiting member that has left, or no longer matches, is away",
  async (cluster) => {
    const fleet = await start(cluster, servers(4, CHECKED));
    const work = finish(fleet, ...BEGIN);
    await afterDeploys(fleet, 1);
    await Promise.all([
      cluster.at("n1").serf("leave"),
      cluster.at("n2").serf("tags", "-set=role=db"),
    ]);
    const { error, away } = await work;
    assert.equal(error, "");
    assert.deepEqual(fleet.runs, [1, 0, 0, 1]);
    assert.deepEqual(away, [
      { name: "n1", status: "left" },
      { name: "n2", status: "alive" },
    ]);
  },
);

testVirtual(
  "checks that still fail at the timeout are no success",
  async (cluster) => {
    const fleet = await start(cluster, servers(1, CHECKED));
    breakAfter(fleet, 5_000);
    assert.equal(await errorOf(fleet, ...BEGIN, "-timeout=9s"), ONE_FAILED);
  },
);

testVirtual(
  "a rollout ends when the load balancers use its last wave again",
  async (cluster) => {
    const fleet = await start(cluster, {
      n0: {},
      b1: { ...OPERATOR, ...BALANCER },
    });
    fleet.balanceMs = 15_000;
    assert.equal(await errorOf(fleet, ...DRAINING), "");
    assert.deepEqual([fleet.drainedAtDeploys, fleet.drained], [[["n0"]], []]);
  },
);

testVirtual(
  "a resume refuses another payload or selection, and changes nothing",
  async (cluster) => {
    const fleet = await start(cluster, servers(3));
    fleet.broken.add("n0");
    await finish(fleet, "deploy", "v42", "-where=name=(n0|n1)");
    fleet.broken.clear();
    const others = [
      [["v43"], /has the payload "v42", not "v43"\nNothing was/],
      [[""], /has the payload "v42", not ""\n/],
      [[], /has a payload, which -resume must repeat\n/],
      [["v42", "-where=name=n2"], /name=n0\|n1, not -where name=n2\n/],
    ] as const;
    for (const [other, complaint] of others) {
      assert.match(
        await errorOf(fleet, "-resume", "-retry", "deploy", ...other),
        complaint,
      );
    }
    assert.equal(await errorOf(fleet, ...RESUME), ONE_FAILED);
    assert.equal(
      await errorOf(fleet, ...RETRY, "-where=name=n1|n0"),
      "",
    );
    assert.deepEqual(fleet.runs, [2, 1, 0]);
  },
);

testVirtual(
  "a canary that is gone does not prevent a resume",
  async (cluster) => {
    const fleet = await start(cluster, servers(3));
    fleet.broken.add("n1");
    await finish(fleet, ...BEGIN, "-canary=n0", "-unverified");
    fleet.broken.clear();
    await destroy(cluster, "n0");
    assert.equal(await errorOf(fleet, ...RETRY), "");
    assert.deepEqual(fleet.runs, [1, 2, 1]);
  },
);

/** Runs `serf rollout -abort`, and returns the members that took part, with their states. */
async function abort(fleet: Fleet): Promise<Report["states"]> {
  return (await finish(fleet, "-abort", "deploy")).states;
}

testVirtual(
  "a hung handler delays only its member, and an abort ends it",
  async (cluster) => {
    const fleet = await start(cluster, servers(3));
    fleet.hung.add("n0");
    await finish(fleet, ...BEGIN);
    assert.equal(await errorOf(fleet, ...BEGIN, "-where=name=n[^0]"), "");
    assert.match(
      await errorOf(fleet, ...BEGIN),
      /^Not all members can take part:\nn0: it is still busy with rollout \w+ of deploy; 'serf rollout -abort deploy' ends that$/,
    );
    assert.deepEqual(await abort(fleet), { n0: "failed" });
    assert.deepEqual(await abort(fleet), {});
    fleet.hung.clear();
    assert.equal(await errorOf(fleet, ...BEGIN), "");
    assert.deepEqual(fleet.runs, [2, 2, 2]);
  },
);

testVirtual(
  "an abort does not list members outside of the rollout",
  async (cluster) => {
    const fleet = await start(cluster, servers(5));
    spawn(fleet, ...DRAINING, "-where=name=n[01]", "-drain-wait=30s");
    await cluster.pause(20_000);
    assert.deepEqual(await abort(fleet), { n0: "waiting", n1: "waiting" });
  },
);

Deno.test("an abort stops the command that steers, and ends all drains", async () => {
  for (const loss of [0, 0.05]) {
    await runVirtual(async (cluster) => {
      const fleet = await start(cluster, servers(9));
      cluster.system.network.loss = loss;
      const work = errorOf(fleet, ...DRAINING, "-drain-wait=30s");
      // The members finish their open work.
      await cluster.pause(20_000);
      assert.equal((await fleet.drainsAt("op")).length, 3);
      assert.deepEqual(
        Object.values(await abort(fleet)),
        Array(9).fill("waiting"),
      );
      assert.match(await work, /^n\d: this rollout was aborted$/);
      await cluster.spread();
      assert.deepEqual([fleet.log, await fleet.drainsAt("op")], [[], []]);
      cluster.system.network.loss = 0;
      assert.equal(await errorOf(fleet, ...RESUME), "");
      assert.deepEqual(fleet.runs, Array(9).fill(1));
    });
  }
});

/** Starts six servers, and a load balancer that no longer applies changes. */
async function startStuck(cluster: VirtualCluster): Promise<Fleet> {
  const fleet = await start(cluster, {
    ...servers(6),
    b1: { ...OPERATOR, ...BALANCER },
  });
  await cluster.pause(5_000);
  fleet.balanceMs = Infinity;
  return fleet;
}

testVirtual(
  "a load balancer that does not follow stops a rollout",
  async (cluster) => {
    const fleet = await startStuck(cluster);
    const { error, states } = await finish(fleet, ...DRAINING);
    assert.match(
      error,
      /^Stopped after 1m0s, because b1 has not applied the drain to its load balancer/,
    );
    assert.deepEqual(Object.values(states), Array(6).fill("waiting"));
    await cluster.spread();
    assert.deepEqual(await fleet.drainsAt("op"), []);
    fleet.balanceMs = 100;
    await cluster.pause(60_000);
    assert.equal(await errorOf(fleet, ...RESUME), "");
    assert.deepEqual(fleet.runs, Array(6).fill(1));
    for (const [i, line] of fleet.log.entries()) {
      assert.ok(fleet.drainedAtDeploys[i]?.includes(line.slice(0, 2)), line);
    }
  },
);
