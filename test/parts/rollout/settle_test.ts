/** Members watch their checks while a deploy settles: whole agents in virtual time. */

import assert from "node:assert/strict";
import { testVirtual } from "../../tools/virtual/cluster.ts";
import {
  type Behaviour,
  downIn,
  loop,
  PUSHED,
  Site,
  STEADY,
} from "./releases.ts";

const MANUAL = Deno.readTextFileSync(
  new URL("../../../docs/reference/rollouts.md", import.meta.url),
);
const CANARY_FAILED = /\nStopped, because the canary failed: /;

const BAD: Record<string, readonly [Behaviour, ...flags: string[]]> = {
  "is up for 4 s, and down for 5 s": [loop(4, 5)],
  "is up for 2 s, and down for 1 s": [loop(2, 1), "-drain"],
  "is up for 15 s, and down for 5 s": [loop(15, 5), "-settle=20s"],
  "fails every second request": [(_, run) => run % 2 === 0 ? 2 : 0],
  "hangs after 5 s": [(age) => age < 5 ? 0 : "hangs"],
  "dies after 9.5 s": [downIn([9.5, Infinity])],
};

for (const [what, [behaviour, ...flags]] of Object.entries(BAD)) {
  testVirtual(`a release that ${what} stops at the canary`, async (cluster) => {
    const site = await Site.start(cluster);
    site.releases.set("bad", behaviour);
    const { code, stdout } = await site.deploy("bad", ...flags);
    assert.match(stdout, CANARY_FAILED);
    assert.deepEqual([code, site.fleet.log], [1, ["n1 bad"]]);
  });
}

/** Each has the most seconds that its rollout to two servers may take. */
const GOOD: Record<string, readonly [Behaviour, number, ...flags: string[]]> = {
  "is steady": [STEADY, 24],
  "has no settle time": [loop(4, 5), 4, "-settle=0s"],
  "starts slowly": [downIn([0, 12]), 50],
  "restarts after its handler": [downIn([1, 4]), 32],
  "restarts twice": [downIn([2, 5], [7, 10]), 46, "-drain", "-drain-wait=0s"],
  "fails one probe": [(_, run) => run === 4 ? 2 : 0, 32],
  "hangs for one probe": [(_, run) => run === 4 ? "hangs" : 0, 50],
  "warns now and then": [(_, run) => run % 4 === 0 ? "warns" : 0, 26],
  "stumbles twice in a long settle time": [
    downIn([37, 40], [75, 78]),
    85,
    "-settle=45s",
  ],
};

for (const [what, [behaviour, secondsMax, ...flags]] of Object.entries(GOOD)) {
  testVirtual(`a release that ${what} is deployed`, async (cluster) => {
    const site = await Site.start(cluster);
    site.releases.set("good", behaviour);
    const { code, stdout, stderr, seconds } = await site.deploy(
      "good",
      ...flags,
    );
    assert.deepEqual([code, stderr], [0, ""], stdout);
    assert.deepEqual(site.fleet.runs, [1, 1]);
    assert.ok(seconds <= secondsMax, `${seconds} s`);
  });
}

testVirtual("the timeline in the manual is right", async (cluster) => {
  const site = await Site.start(cluster);
  const rows = [...MANUAL.matchAll(/^(\w[\w ]+?) +([+-]+) (ok|failed)$/gm)];
  assert.equal(rows.length, 4);
  for (const [, release = "", runs = "", end] of rows) {
    site.releases.set(
      release,
      (age) => (runs[Math.floor(age)] ?? runs.at(-1)) === "+" ? 0 : 2,
    );
    const { code, seconds } = await site.deploy(release, "-where=name=n1");
    assert.equal(code, end === "ok" ? 0 : 1, release);
    // The handler and the command's polling add up to 3 s.
    assert.ok(
      seconds >= runs.length && seconds < runs.length + 3,
      `${release}: ${seconds} s`,
    );
    await site.deploy("good");
    await cluster.pause(600_000);
  }
});

testVirtual("a stopped rollout says what state it leaves", async (cluster) => {
  const site = await Site.start(cluster);
  site.releases.set("loop", loop(4, 5)).set("dead", () => 2);
  const advice =
    "'serf rollout -resume -retry -where role=web deploy PAYLOAD' also runs it again where it has failed\n" +
    "To go back, roll out the previous release to the same members";
  const stopped = "Stopped, because the canary failed: 1 failed, 1 waiting\n";
  const late = await site.deploy("loop", "-drain");
  assert.equal(
    late.stdout.replace(/^Rollout \w+|after [\d.]+s/g, "_"),
    "_ of deploy at 2 members\nWave 1: n1\n  n1 ok _: loop runs\n  next wave in 10s\n" +
      "  n1 has not settled yet: its check web has failed: exit status 2\n" +
      "  n1 failed _: was healthy at first, but its check web fails now and then: exit status 2\n" +
      `${stopped}Failed, but not drained (traffic continues while checks pass): n1\n` +
      `${advice}, with -canary n1 unless all other servers are down\n` +
      "Never force out a version that crashes, not even in a rollback. If this one is good, and servers " +
      "without it fail that check too, or it fails only under the load of servers that are down, run a new command with -settle=0s; -resume refuses it.\n" +
      "That flag lets a crash loop pass, and also ends the pause between waves\n",
  );
  assert.deepEqual(await site.fleet.drainsAt("op"), []);

  const early = await site.deploy("dead", "-drain");
  assert.ok(
    early.stdout.endsWith(`${stopped}Drained: n1\n${advice}\n`),
    early.stdout,
  );
  assert.deepEqual(await site.fleet.drainsAt("op"), ["n1"]);

  const back = await site.deploy("old", "-drain");
  assert.match(back.stdout, /\nDone: 2 ok\n$/);
  assert.deepEqual(await site.fleet.drainsAt("op"), []);
});

testVirtual(
  "a member that got its traffic back is not reported as drained",
  async (cluster) => {
    const site = await Site.start(cluster);
    const command = site.spawn("v2", "-drain", "-drain-wait=1m");
    await cluster.until(
      "the drain",
      async () => (await site.fleet.drainsAt("op")).length > 0,
    );
    command.signal("SIGINT");
    const { stdout } = await site.timed(command);
    assert.match(
      stdout,
      /: 2 waiting\n'serf rollout -resume -where role=web deploy PAYLOAD' continues, from any node\n$/,
    );
  },
);

testVirtual(
  "a drained member that has left is not reported as drained",
  async (cluster) => {
    const site = await Site.start(cluster);
    await cluster.at("n2").serf("drain");
    site.releases.set("dead", () => 2);
    const command = site.spawn("dead");
    await site.untilAge("dead", 1);
    await cluster.at("n2").stop("SIGINT");
    const { stdout } = await site.timed(command);
    assert.match(stdout, CANARY_FAILED);
    assert.doesNotMatch(stdout, /Drained:/);
  },
);

testVirtual(
  "a drained member that hangs does not hold up the report after Ctrl-C",
  async (cluster) => {
    const site = await Site.start(cluster);
    site.fleet.hung.add("n1");
    const command = site.spawn("v2", "-drain");
    await cluster.until("the handler", () => site.fleet.log.length > 0);
    await cluster.pause(5_000);
    cluster.at("n1").agent.signal("SIGSTOP");
    command.signal("SIGINT");
    const { stdout, seconds } = await site.timed(command);
    assert.match(stdout, /\nDrained: n1\n/);
    assert.ok(seconds < 3, `${seconds} s`);
  },
);

testVirtual(
  "a crash loop in the last wave fails the rollout, and is named",
  async (cluster) => {
    const site = await Site.start(cluster);
    site.releases.set("bad", loop(4, 5));
    const { code, stdout } = await site.timed(
      cluster.at("op").spawn(
        "rollout",
        "deploy",
        "bad",
        "-where=name=n2",
        "-settle=5m",
      ),
    );
    assert.equal(code, 1);
    assert.match(stdout, /^Rollout \w+ of deploy at 1 member\n/);
    assert.match(stdout, /\nStopped, because n2 failed: 1 failed\n/);
  },
);

testVirtual(
  "a staged push stops at a crash loop, but not at a restart",
  async (cluster) => {
    const site = await Site.start(cluster, PUSHED);
    site.releases.set("good", downIn([2, 5])).set("bad", loop(4, 5));
    const push = (content: string) => {
      cluster.at("op").disk.writeText("/tmp/new", content);
      return cluster.at("op").serf(
        "config",
        "push",
        "-canary=n1",
        "app",
        "/tmp/new",
      );
    };
    assert.equal((await push("good")).code, 0);
    const { code, stdout } = await push("bad");
    assert.equal(code, 1);
    assert.match(stdout, CANARY_FAILED);
    assert.match((await push("bad")).stdout, CANARY_FAILED);
    assert.deepEqual(site.fleet.log.slice(0, 4), [
      "n1 good",
      "n2 good",
      "n1 bad",
      "n1 good",
    ]);
  },
);

testVirtual(
  "a check that a crash loop has made flap is watched at the next attempt",
  async (cluster) => {
    const checks = [{ name: "web", exec: ["health"], interval: "2s" }];
    const site = await Site.start(cluster, { checks });
    site.releases.set("bad", loop(4, 5));
    assert.match((await site.deploy("bad")).stdout, CANARY_FAILED);
    const retry = await site.fleet.rollout(
      "op",
      "-resume",
      "-retry",
      "deploy",
      "bad",
    );
    assert.match(retry.stdout, CANARY_FAILED);
    assert.equal((await site.deploy("old")).code, 0);
    // The good release has ended the flapping, so the check is watched again.
    assert.match((await site.deploy("bad")).stdout, CANARY_FAILED);
  },
);

testVirtual(
  "a check that keeps flapping stops a release, until the report's flag is given",
  async (cluster) => {
    let isFlapping = false;
    cluster.install(
      "lag",
      () => isFlapping ? loop(3, 3)(cluster.nowMs / 1_000, 0) as number : 0,
    );
    const site = await Site.start(cluster, {
      checks: [
        { name: "web", exec: ["health"] },
        { name: "lag", exec: ["lag"], interval: "2s" },
      ],
    });
    for (const release of ["typo", "bad"]) {
      site.releases.set("bad", loop(4, 5));
      if (release === "typo") {
        site.fleet.broken.add("n1");
      }
      assert.match((await site.deploy(release)).stdout, CANARY_FAILED);
      site.fleet.broken.clear();
      isFlapping = true;
      await cluster.pause(20_000);
      assert.match((await site.deploy("good")).stdout, /with -settle=0s/);
      const { code, stdout } = await site.deploy("good", "-settle=0s");
      assert.equal(code, 0, stdout);
      isFlapping = false;
      await cluster.pause(600_000);
    }
  },
);

testVirtual(
  "the watch never runs a check twice at once, or twice in a second",
  async (cluster) => {
    const busy = new Set<string>();
    const overlaps: number[] = [];
    cluster.install("locked", async ({ pause }, { name }) => {
      if (busy.has(name)) overlaps.push(cluster.nowMs / 1_000);
      busy.add(name);
      await pause(4_000);
      busy.delete(name);
      return 0;
    });
    const site = await Site.start(cluster, {
      checks: [
        { name: "web", exec: ["health"] },
        { name: "locked", exec: ["locked"] },
      ],
    });
    const command = site.spawn("v2", "-settle=2m");
    // The verification after the handler, and the recheck, have runs of their own.
    await site.untilAge("v2", 10);
    overlaps.length = site.runTimes.length = 0;
    await site.untilAge("v2", 115);
    const gaps = site.runTimes.slice(1).map((time, i) =>
      time - (site.runTimes[i] ?? 0)
    );
    assert.deepEqual(overlaps, []);
    assert.ok(gaps.length > 90 && gaps.every((gap) => gap >= 1), `${gaps}`);
    assert.equal((await site.timed(command)).code, 0);
  },
);

testVirtual(
  "the watch does not change a check's state, and serf check run is current",
  async (cluster) => {
    const checks = [{ name: "web", exec: ["health"], interval: "1m", fall: 1 }];
    const site = await Site.start(cluster, { checks });
    const n1 = cluster.at("n1");
    // The second regular run comes at a random time.
    await cluster.pause(60_000);
    const regularRuns = site.runTimes.length;
    await cluster.until(
      "a regular run",
      () => site.runTimes.length > regularRuns,
    );
    site.releases.set("v2", downIn([5, 14]));
    const command = site.spawn("v2", "-settle=40s");
    await site.untilAge("v2", 18.5);
    assert.doesNotMatch(n1.log, /Check web is critical/);
    site.releases.set("v2", () => 2);
    assert.equal((await n1.serf("check", "run", "web")).code, 2);
    site.releases.delete("v2");
    assert.equal((await site.timed(command)).code, 0);
  },
);

testVirtual(
  "a check with a long interval runs ten times as often, at most",
  async (cluster) => {
    const checks = [{ name: "web", exec: ["health"], interval: "5m" }];
    const site = await Site.start(cluster, { checks });
    const command = site.spawn("v2", "-settle=100s");
    await site.untilAge("v2", 1);
    assert.ok([3, 4].includes(await site.countRuns(98)));
    assert.ok((await site.timed(command)).seconds < 15);
  },
);

testVirtual("the reports of a TTL check are watched", async (cluster) => {
  const site = await Site.start(cluster, {
    checks: [{ name: "web", ttl: "8s" }],
  });
  const deployWhileReporting = async (behaviour: Behaviour) => {
    const began = site.now;
    const command = site.spawn("v2");
    while (command.status === undefined) {
      const state = behaviour(site.now - began, 0) === 0 ? "pass" : "fail";
      for (const name of ["n1", "n2"]) {
        await cluster.at(name).serf("check", state, "web");
      }
      await cluster.pause(1_000);
    }
    return command.stdout;
  };
  assert.match(await deployWhileReporting(STEADY), /\nDone: 2 ok\n/);
  assert.match(await deployWhileReporting(loop(4, 5)), CANARY_FAILED);
});

const ENDS: Record<
  string,
  (site: Site, command: { signal(name: Deno.Signal): void }) => unknown
> = {
  "an abort": ({ fleet }) => fleet.rollout("n2", "-abort", "deploy"),
  "Ctrl-C": (_, command) => command.signal("SIGINT"),
  "the lease of a killed command": ({ cluster }, command) => {
    command.signal("SIGKILL");
    return cluster.pause(15_000);
  },
  "an operator's drain": ({ cluster }) => cluster.at("n1").serf("drain"),
};

for (const [what, end] of Object.entries(ENDS)) {
  testVirtual(`the watch ends with ${what}`, async (cluster) => {
    const site = await Site.start(cluster);
    const command = site.spawn("v2", "-settle=10m");
    await site.untilAge("v2", 1);
    assert.ok(await site.countRuns(10) >= 9);
    await end(site, command);
    await cluster.pause(500);
    assert.ok(await site.countRuns(60) <= 6);
  });
}

testVirtual("the watch ends when a member begins to leave", async (cluster) => {
  const site = await Site.start(cluster);
  site.spawn("v2", "-settle=10m");
  await site.untilAge("v2", 3);
  // Without an acknowledgement, the leave takes long.
  for (const name of ["n2", "op"]) cluster.at(name).agent.signal("SIGSTOP");
  const before = site.runTimes.length;
  await cluster.at("n1").stop("SIGINT");
  assert.ok(site.runTimes.length - before <= 1, `${site.runTimes}`);
});

testVirtual(
  "the next deploy has a watch of its own, and only that one",
  async (cluster) => {
    const site = await Site.start(cluster);
    const first = site.spawn("v2", "-settle=10m");
    await site.untilAge("v2", 3);
    first.signal("SIGINT");
    await first.exited;
    const second = site.spawn("v3", "-settle=30s");
    await site.untilAge("v3", 1);
    assert.ok(await site.countRuns(20) <= 20);
    assert.equal((await site.timed(second)).code, 0);
    assert.ok(await site.countRuns(60) <= 6);
  },
);

for (const signal of ["SIGINT", "SIGKILL"] as const) {
  for (const age of [1, 14]) {
    testVirtual(
      `-resume watches again after ${signal} at ${age} s`,
      async (cluster) => {
        const site = await Site.start(cluster);
        site.releases.set("bad", loop(4, 5));
        const command = site.spawn("bad");
        await site.untilAge("bad", age);
        command.signal(signal);
        await cluster.pause(60_000);
        const { stdout } = await site.fleet.rollout(
          "n2",
          "-resume",
          "deploy",
          "bad",
        );
        assert.match(stdout, CANARY_FAILED);
        assert.deepEqual(site.fleet.log, ["n1 bad"]);
      },
    );
  }
}

testVirtual(
  "what an operator does while a member settles does not fail it",
  async (cluster) => {
    const site = await Site.start(cluster);
    const n1 = cluster.at("n1");
    cluster.install("moved", () => 0);
    const actions: Record<string, () => Promise<unknown>> = {
      async drained() {
        await n1.serf("drain");
        site.releases.set("drained", () => 2);
      },
      async moved() {
        site.releases.set("moved", () => 2);
        await cluster.pause(2_000);
        await n1.reload({ checks: [{ name: "web", exec: ["moved"] }] });
      },
    };
    for (const [release, act] of Object.entries(actions)) {
      const command = site.spawn(release, "-where=name=n1");
      await site.untilAge(release, 3);
      await act();
      const { code, stdout } = await site.timed(command);
      assert.equal(code, 0, stdout);
      site.releases.delete(release);
      await n1.serf("drain", "-undo");
      await cluster.pause(30_000);
    }
  },
);

testVirtual(
  "a member that has not settled within -timeout fails",
  async (cluster) => {
    const site = await Site.start(cluster);
    site.releases.set("bad", loop(4, 5));
    const { code, stdout } = await site.deploy("bad", "-timeout=20s");
    assert.match(stdout, /its check web has not settled within -timeout/);
    assert.deepEqual([code, site.fleet.log], [1, ["n1 bad"]]);
    const steady = await site.deploy("good", "-timeout=5s");
    assert.deepEqual([steady.code, steady.stderr], [0, ""]);
  },
);

testVirtual(
  "a member that restarts once has all of -timeout to settle",
  async (cluster) => {
    const site = await Site.start(cluster);
    site.releases.set("good", downIn([7, 10]));
    const { code, stdout } = await site.deploy("good", "-timeout=15s");
    assert.equal(code, 0, stdout);
  },
);

testVirtual("a quick -resume replaces the watch", async (cluster) => {
  const checks = [{ name: "web", exec: ["health"], interval: "1m" }];
  const site = await Site.start(cluster, { checks });
  const first = site.spawn("v2", "-settle=10m");
  await site.untilAge("v2", 2);
  first.signal("SIGINT");
  await first.exited;
  cluster.at("op").spawn("rollout", "-resume", "deploy", "v2");
  const runs = await site.countRuns(120);
  assert.ok(runs >= 19 && runs <= 22, `${runs}`);
});

testVirtual(
  "a slow check neither delays the recheck, nor replaces it",
  async (cluster) => {
    let isUp = true;
    cluster.install("slow", async ({ pause }) => {
      const code = isUp ? 0 : 2;
      await pause(8_000);
      return code;
    });
    const checks = [{
      name: "web",
      exec: ["slow"],
      interval: "1m",
      timeout: "30s",
    }];
    const site = await Site.start(cluster, { checks });
    const settling = async (release: string) => {
      const command = site.spawn(release, "-where=name=n1");
      await cluster.until(
        "the settle time",
        () => command.stdout.includes("last check"),
      );
      return { command };
    };
    const { code, seconds } = await site.timed(
      (await settling("steady")).command,
    );
    // The settle time, one run, and the pause between two polls.
    assert.ok(code === 0 && seconds < 20.5, `${seconds} s`);
    const { command } = await settling("dies");
    await cluster.pause(8_000);
    isUp = false;
    assert.match((await site.timed(command)).stdout, CANARY_FAILED);
  },
);

testVirtual(
  "a member that has settled again is not held as flapping",
  async (cluster) => {
    const checks = [{ name: "web", exec: ["health"], interval: "1s", fall: 1 }];
    const site = await Site.start(cluster, { checks });
    site.releases.set("v2", downIn([2, 4], [7, 9], [14, 16], [20, 22]));
    const { code, stdout } = await site.deploy("v2", "-drain");
    assert.equal(code, 0, stdout);
    assert.match(cluster.at("n1").log, /because it keeps failing/);
  },
);

testVirtual(
  "a crash loop does not excuse the next one, nor block a good release",
  async (cluster) => {
    const site = await Site.start(cluster);
    site.releases.set("new", loop(4, 3)).set("fix", loop(4, 3));
    assert.match((await site.deploy("new")).stdout, CANARY_FAILED);
    assert.match((await site.deploy("fix")).stdout, CANARY_FAILED);
    assert.deepEqual(site.fleet.runs, [2, 0]);
    assert.equal((await site.deploy("old")).code, 0);
  },
);

testVirtual(
  "a drained canary does not let the same crash loop pass",
  async (cluster) => {
    const checks = [{ name: "web", exec: ["health"], interval: "2s" }];
    const site = await Site.start(cluster, { checks });
    site.releases.set("bad", loop(4, 5));
    assert.match((await site.deploy("bad")).stdout, CANARY_FAILED);
    await cluster.at("n1").serf("drain");
    assert.match((await site.deploy("bad")).stdout, CANARY_FAILED);
  },
);

testVirtual(
  "checks that share a lock do not run at the same instant",
  async (cluster) => {
    const busy = new Set<string>();
    cluster.install("locked", async ({ pause }, { name }) => {
      if (busy.has(name)) return 2;
      busy.add(name);
      await pause(200);
      busy.delete(name);
      return 0;
    });
    const checks = ["a", "b"].map((name) => ({ name, exec: ["locked"] }));
    const site = await Site.start(cluster, { checks });
    await cluster.pause(700_000);
    const { code, stdout } = await site.deploy("v2");
    assert.equal(code, 0, stdout);
  },
);

testVirtual(
  "a crash loop is stopped in each of its phases",
  async (cluster) => {
    const site = await Site.start(cluster);
    for (let phase = 0; phase < 6; phase++) {
      site.releases.set("bad", (age, run) => loop(6, 3)(age + phase, run));
      assert.match((await site.deploy("bad")).stdout, CANARY_FAILED);
      assert.equal((await site.deploy("good")).code, 0);
    }
    assert.match(
      cluster.at("n1").log,
      /\[WARN\] agent: While this member settles, its check web fails: /,
    );
  },
);

testVirtual(
  "failures before the deploy do not excuse a crash loop",
  async (cluster) => {
    const site = await Site.start(cluster);
    site.releases.set("old", downIn([40, 55], [80, 95])).set("bad", loop(4, 3));
    assert.equal((await site.deploy("old")).code, 0);
    await cluster.pause(120_000);
    assert.match((await site.deploy("bad")).stdout, CANARY_FAILED);
  },
);

testVirtual(
  "after a total outage, the overload of the first server does not stop the way back",
  async (cluster) => {
    const site = await Site.start(cluster);
    const isAlone = () => site.fleet.deployed.get("n2")?.release !== "old";
    site.releases.set("dies", downIn([60, Infinity]))
      .set("old", (age, run) => isAlone() ? loop(3, 2)(age, run) : 0);
    assert.equal((await site.deploy("dies")).code, 0);
    await cluster.pause(120_000);
    // The guide says to give no canary then.
    const { code, stdout, stderr } = await site.fleet.rollout(
      "op",
      "deploy",
      "old",
      "-where=role=web",
    );
    assert.equal(code, 0, stdout);
    assert.match(stderr, /^Warning: checks fail at n1 /);
  },
);

testVirtual(
  "a crash loop stops at a canary that was broken before",
  async (cluster) => {
    const site = await Site.start(cluster);
    site.releases.set("dead", () => 2).set("bad", loop(4, 5));
    assert.match((await site.deploy("dead")).stdout, CANARY_FAILED);
    assert.match((await site.deploy("bad")).stdout, CANARY_FAILED);
  },
);

// At some of these times, a regular run shares the run of the watch.
for (const age of [20, 24, 28]) {
  testVirtual(
    `a reload that changes a check after ${age} s ends the watch's run, which may hold its lock`,
    async (cluster) => {
      let ends = 0;
      cluster.install("slow", async ({ pause }, { name }) => {
        await pause(3_000);
        if (name === "n1") ends++;
        return 0;
      });
      const site = await Site.start(cluster, {
        checks: [{ name: "web", exec: ["slow"] }],
      });
      const command = site.spawn("v2", "-settle=1m");
      await site.untilAge("v2", age);
      ends = 0;
      await cluster.until("the end of a run", () => ends === 1);
      await cluster.pause(3_500);
      const n1 = cluster.at("n1");
      await n1.reload({ checks: [{ name: "web", exec: ["health"] }] });
      assert.equal((await site.timed(command)).code, 0);
      assert.equal(ends, 1);
      assert.doesNotMatch(n1.log, /While this member settles/);
    },
  );
}
