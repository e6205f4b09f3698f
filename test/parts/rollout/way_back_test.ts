/** An operator goes back as the report of a stopped rollout says: whole agents in virtual time. */

import assert from "node:assert/strict";
import type { Outcome } from "../../tools/run.ts";
import { outcomeOf, testVirtual } from "../../tools/virtual/cluster.ts";
import { CHECKED, Fleet, OPERATOR, servers } from "./fleet.ts";
import { downIn, loop, PUSHED, Site } from "./releases.ts";

const GUIDE = Deno.readTextFileSync(
  new URL("../../../docs/guides/deploys.md", import.meta.url),
);
/** With this check, a server in a crash loop never turns critical. */
const TOLERANT = { checks: [{ name: "web", exec: ["health"], fall: 5 }] };

function rollOut(
  { fleet }: Pick<Site, "fleet">,
  ...args: string[]
): Promise<Outcome> {
  return fleet.rollout("op", "deploy", "-where=role=web", ...args);
}

/** The flags that a report names for a new command. */
function advisedFlags({ stdout }: Outcome): string[] {
  return (stdout.match(/(?<=with )-canary \S+|-settle=0s/g) ?? [])
    .map((flag) => flag.replace(" ", "="));
}

/**
 * Lets a database stall for 3 of every 7 seconds while any server has the release `bad`. The
 * checks feel that only after `good` has reached its first server.
 */
function shareDatabase(site: Site): void {
  const isRunning = (wanted: string): boolean =>
    site.fleet.deployed.values().some(({ release }) => release === wanted);
  const stalls = (): number =>
    isRunning("bad") && isRunning("good") && site.now % 7 < 3 ? 2 : 0;
  site.releases.set("good", stalls).set("bad", stalls);
}

function releasesOf({ fleet }: Site): string[] {
  return [...fleet.deployed.values()].map(({ release }) => release);
}

for (const flags of [["-drain"], []]) {
  testVirtual(
    `the guide's way back spares a canary that has passed, with [${flags}]`,
    async (cluster) => {
      const fleet = await Fleet.start(cluster, {
        n1: CHECKED,
        n2: CHECKED,
        op: OPERATOR,
      });
      // A start takes 4 s, and v42 does not start on n2.
      fleet.isHealthy = (name) => {
        const { release, atMs = -Infinity } = fleet.deployed.get(name) ?? {};
        return cluster.nowMs >= atMs + 4_000 &&
          `${name} ${release}` !== "n2 v42";
      };
      const stopped = await rollOut({ fleet }, "v42", "-canary=n1", ...flags);
      assert.match(stopped.stdout, /\nStopped, because n2 failed: /);
      assert.deepEqual(advisedFlags(stopped), []);

      const [, command = ""] =
        /^## Go back\n\n```sh\nserf (.+)$/m.exec(GUIDE) ?? [];
      const args = command.split(" ").filter((word) =>
        word !== "-drain" || flags.includes(word)
      );
      const back = cluster.at("op").spawn(...args);
      await cluster.until("both servers have v41", () => {
        assert.ok(fleet.isHealthy("n1") || fleet.isHealthy("n2"), "an outage");
        return fleet.deployed.get("n1")?.release === "v41";
      });
      assert.ok(fleet.isHealthy("n2"));
      assert.equal((await outcomeOf(back)).code, 0);
      assert.deepEqual(fleet.log, ["n1 v42", "n2 v42", "n2 v41", "n1 v41"]);
      assert.deepEqual(await fleet.drainsAt("op"), []);
    },
  );
}

testVirtual("the way back begins with the crash loop", async (cluster) => {
  const site = await Site.start(cluster, TOLERANT);
  site.releases.set("bad", loop(4, 3));
  const stopped = await rollOut(site, "bad", "-canary=n2", "-drain");
  const [canary = ""] = advisedFlags(stopped);
  assert.equal(canary, "-canary=n2");
  assert.equal((await rollOut(site, "good", "-drain", canary)).code, 0);
  assert.deepEqual(site.fleet.log, ["n2 bad", "n2 good", "n1 good"]);
});

for (const stop of ["-abort", "Ctrl-C"]) {
  for (
    const [when, looping, flags, seconds] of [
      ["in its handler", "n2", ["-canary=n2"], 0],
      ["while it settles", "n2", ["-canary=n2", "-drain"], 9],
      ["in the last wave", "n2", [], 5],
      ["after its own wave", "n1", [], 15],
    ] as const
  ) {
    testVirtual(
      `after ${stop}, the way back begins with a crash loop ${when}`,
      async (cluster) => {
        const site = await Site.start(cluster, TOLERANT);
        const { fleet } = site;
        let sinceS = Infinity;
        cluster.install("health", (_, { name }) => {
          const isBad = fleet.deployed.get(name)?.release === "bad";
          const age = Math.max(0, site.now - sinceS);
          return isBad && name === looping ? loop(4, 3)(age, 0) as number : 0;
        });
        const command = cluster.at("op")
          .spawn("rollout", "deploy", "bad", "-where=role=web", ...flags);
        await cluster.until("n2 begins", () => fleet.log.includes("n2 bad"));
        // The first server is not watched, so it must be down when it is asked again.
        sinceS = site.now + (looping === "n1" ? 7 : 0);
        await cluster.pause(seconds * 1_000);
        if (stop === "Ctrl-C") command.signal("SIGINT");
        else await fleet.rollout("op", "-abort", "deploy");
        const advised = advisedFlags(await outcomeOf(command));
        assert.deepEqual(advised, [`-canary=${looping}`]);

        await cluster.pause(5_000);
        const back = await rollOut(site, "good", "-drain", ...advised);
        assert.equal(back.code, 0, back.stdout);
        assert.equal(fleet.log.at(-2), `${looping} good`);
      },
    );
  }
}

testVirtual(
  "after Ctrl-C, the way back begins with a server that has died since its wave",
  async (cluster) => {
    const fleet = await Fleet.start(cluster, {
      ...servers(2, CHECKED),
      op: OPERATOR,
    });
    const command = cluster.at("op")
      .spawn("rollout", "deploy", "v2", "-where=role=web", "-batch=1");
    await cluster.until("the second wave", () => fleet.deployed.size === 2);
    fleet.isHealthy = (name) => name !== "n0";
    await cluster.pause(8_000);
    command.signal("SIGINT");
    assert.deepEqual(advisedFlags(await outcomeOf(command)), ["-canary=n0"]);
  },
);

testVirtual(
  "after an abort, a server that was drained or unhealthy is no canary",
  async (cluster) => {
    const fleet = await Fleet.start(cluster, {
      ...servers(3, CHECKED),
      op: OPERATOR,
    });
    fleet.isHealthy = (name) => name !== "n0";
    await cluster.at("n1").serf("drain");
    await cluster.pause(60_000);
    const stopped = rollOut({ fleet }, "v2", "-batch=2");
    await cluster.until("the first wave", () => fleet.deployed.size === 2);
    await cluster.pause(5_000);
    await fleet.rollout("op", "-abort", "deploy");
    assert.deepEqual(advisedFlags(await stopped), []);
  },
);

testVirtual(
  "the report leads past servers that were down before the rollback",
  async (cluster) => {
    const fleet = await Fleet.start(cluster, {
      ...servers(4, CHECKED),
      op: OPERATOR,
    });
    fleet.isHealthy = (name) => name > "n1";
    await cluster.pause(60_000);
    const flags = ["-drain"];
    for (const node of ["n0", "n1"]) {
      const { stdout } = await rollOut({ fleet }, "v1", ...flags);
      const [, flag = ""] = /add -where '(.+)'/.exec(stdout) ?? [];
      assert.equal(flag, `name!=${node}`, stdout);
      flags.push(`-where=${flag}`);
    }
    const back = await rollOut({ fleet }, "v1", ...flags);
    assert.equal(back.code, 0, back.stdout);
    assert.deepEqual(fleet.log, ["n0 v1", "n1 v1", "n2 v1", "n3 v1"]);
  },
);

testVirtual(
  "the report names the first member that has failed while it settled",
  async (cluster) => {
    const site = await Site.start(cluster);
    site.releases.set("dies", downIn([5, Infinity]));
    const deploy = (): Promise<Outcome> =>
      rollOut(site, "dies", "-batch=2", "-max-failed=1");
    assert.deepEqual(advisedFlags(await deploy()), ["-canary=n1"]);

    site.fleet.broken.add("n1");
    assert.deepEqual(advisedFlags(await deploy()), ["-canary=n2"]);
  },
);

testVirtual("the report names no drained member", async (cluster) => {
  const site = await Site.start(cluster);
  site.releases.set("dies", downIn([5, Infinity]));
  await cluster.at("n1").serf("drain");
  const stopped = await site.deploy("dies");
  assert.match(stopped.stdout, /n1 failed .*: was healthy at first/);
  assert.deepEqual(advisedFlags(stopped), []);
});

testVirtual("the output of a handler causes no advice", async (cluster) => {
  const site = await Site.start(cluster);
  const output = "was healthy at first, but its check web fails now and then";
  cluster.install("deploy", () => ({ code: 1, output }));
  const stopped = await site.deploy("v2");
  assert.ok(stopped.stdout.includes(output), stopped.stdout);
  assert.deepEqual(advisedFlags(stopped), []);
});

testVirtual("the canary's name is quoted for a shell", async (cluster) => {
  const fleet = await Fleet.start(cluster, { "-web 1": CHECKED, op: OPERATOR });
  fleet.isHealthy = (name) =>
    cluster.nowMs < (fleet.deployed.get(name)?.atMs ?? Infinity) + 5_000;
  const { stdout } = await rollOut({ fleet }, "dies");
  assert.match(stdout, /, with -canary='-web 1' unless /);
});

testVirtual(
  "the report's flag works for a name with a leading dash",
  async (cluster) => {
    const fleet = await Fleet.start(cluster, {
      "-drain": CHECKED,
      op: OPERATOR,
    });
    fleet.isHealthy = (name) => {
      const deployed = fleet.deployed.get(name);
      return deployed?.release !== "dies" ||
        cluster.nowMs < deployed.atMs + 5_000;
    };
    const { stdout } = await rollOut({ fleet }, "dies");
    const [, flag = ""] = /, with (.+) unless /.exec(stdout) ?? [];
    const back = await rollOut({ fleet }, "good", ...flag.split(" "));
    assert.deepEqual([flag, back.code], ["-canary=-drain", 0], back.stderr);
  },
);

testVirtual(
  "a rollback that the bad release disturbs ends as its report says",
  async (cluster) => {
    const site = await Site.start(cluster);
    shareDatabase(site);
    assert.equal((await rollOut(site, "bad", "-drain")).code, 0);
    const stopped = await rollOut(site, "good", "-drain");
    assert.equal(stopped.code, 1);
    assert.deepEqual(advisedFlags(stopped), ["-canary=n1", "-settle=0s"]);

    const back = await rollOut(
      site,
      "good",
      "-drain",
      ...advisedFlags(stopped),
    );
    assert.equal(back.code, 0, back.stdout);
    assert.deepEqual(releasesOf(site), ["good", "good"]);
  },
);

const WAYS_BACK = { push: ["app", "/tmp/good"], rollback: ["app"] };

for (const [verb, args] of Object.entries(WAYS_BACK)) {
  testVirtual(
    `a config ${verb} that the bad file disturbs ends as its report says`,
    async (cluster) => {
      const site = await Site.start(cluster, PUSHED);
      const op = cluster.at("op");
      for (const content of ["good", "bad"]) {
        op.disk.writeText(`/tmp/${content}`, content);
        await op.serf("config", "push", "app", `/tmp/${content}`);
      }
      shareDatabase(site);
      const goBack = (...flags: string[]): Promise<Outcome> =>
        op.serf("config", verb, "-canary=n1", ...flags, ...args);
      const stopped = await goBack();
      assert.deepEqual([stopped.code, releasesOf(site)], [1, ["bad", "bad"]]);
      assert.deepEqual(advisedFlags(stopped), ["-settle=0s"]);

      const { code } = await goBack(...advisedFlags(stopped));
      assert.deepEqual([code, releasesOf(site)], [0, ["good", "good"]]);
    },
  );
}

testVirtual(
  "only a release that has failed gets the advice to go back, and no job",
  async (cluster) => {
    const fleet = await Fleet.start(cluster, servers(2));
    fleet.broken.add("n0");
    assert.doesNotMatch(
      (await fleet.rollout("n1", "deploy")).stdout,
      /go back/,
    );
    assert.match((await fleet.rollout("n1", "deploy", "v2")).stdout, /go back/);
  },
);
