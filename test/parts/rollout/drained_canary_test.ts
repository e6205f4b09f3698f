/** An operator drains a member that fails while it settles: whole agents in virtual time. */

import assert from "node:assert/strict";
import { shellWords } from "../../../lib/kit/shell_words.ts";
import { outcomeOf, testVirtual } from "../../tools/virtual/cluster.ts";
import { downIn, PUSHED, rolloutOf, Site } from "./releases.ts";

const BEFORE_DRAIN = "its check web failed before the drain: exit status 2";
const CANARY_FAILED = new RegExp(
  `n1 failed.*: was healthy at first, but ${BEFORE_DRAIN}\n[^]*Stopped, because the canary failed: `,
);

/** When a release fails and when its canary is drained, in seconds since the deploy. */
const MOMENTS: Record<
  string,
  readonly [from: number, to: number, drain: number]
> = {
  "in the settle time": [3, Infinity, 6],
  "while the checks are repeated": [3, Infinity, 15],
  "while it settles again": [3, 12, 15],
};

for (const [moment, [from, to, drainAge]] of Object.entries(MOMENTS)) {
  for (const flags of [[], ["-drain"]]) {
    testVirtual(
      `a failing canary that is drained ${moment} stops the rollout, with [${flags}]`,
      async (cluster) => {
        const site = await Site.start(cluster);
        site.releases.set("bad", downIn([from, to]));
        const command = site.spawn("bad", ...flags);
        await site.untilAge("bad", drainAge);
        await cluster.at("n1").serf("drain");
        const { code, stdout } = await outcomeOf(command);
        assert.match(stdout, CANARY_FAILED);
        assert.deepEqual([code, site.fleet.log], [1, ["n1 bad"]]);
      },
    );
  }
}

testVirtual(
  "a failing canary that is drained after Ctrl-C stops the resumed rollout",
  async (cluster) => {
    const site = await Site.start(cluster);
    site.releases.set("bad", downIn([3, Infinity]));
    const command = site.spawn("bad");
    await site.untilAge("bad", 6);
    command.signal("SIGINT");
    await outcomeOf(command);
    await cluster.at("n1").serf("drain");
    const { code, stdout } = await site.fleet.rollout(
      "op",
      "-resume",
      "deploy",
      "bad",
    );
    assert.match(stdout, CANARY_FAILED);
    assert.deepEqual([code, site.fleet.log], [1, ["n1 bad"]]);
  },
);

testVirtual(
  "a canary that fails its repeated checks after a later wave is not excused by a drain",
  async (cluster) => {
    const site = await Site.start(cluster);
    site.releases.set("bad", downIn([18, Infinity]));
    const command = site.spawn("bad");
    await cluster.until(
      "n1 fails",
      () => command.stdout.includes("n1 has not settled"),
    );
    await cluster.at("n1").serf("drain");
    assert.match((await outcomeOf(command)).stdout, CANARY_FAILED);
  },
);

testVirtual(
  "a healthy canary that is drained and stopped does not fail a resumed rollout",
  async (cluster) => {
    const site = await Site.start(cluster);
    const command = site.spawn("good", "-where=name=n1");
    await site.untilAge("good", 6);
    command.signal("SIGINT");
    await outcomeOf(command);
    await cluster.at("n1").serf("drain");
    site.releases.set("good", () => 2);
    await cluster.pause(30_000);
    assert.equal(
      (await site.fleet.rollout("op", "-resume", "deploy", "good")).code,
      0,
    );
  },
);

testVirtual(
  "a canary that has settled again before its drain does not fail",
  async (cluster) => {
    const site = await Site.start(cluster);
    site.releases.set("good", downIn([2, 3]));
    const command = site.spawn("good", "-settle=30s");
    await site.untilAge("good", 20);
    await cluster.at("n1").serf("drain");
    const { code, stderr } = await outcomeOf(command);
    assert.equal(code, 0);
    assert.doesNotMatch(stderr, /before the drain/);
  },
);

testVirtual(
  "a later drain excuses no member, not even in a retry, but a new rollout goes around it",
  async (cluster) => {
    const site = await Site.start(cluster);
    site.releases.set("new", downIn([3, Infinity]));
    const args = ["rollout", "deploy", "new", "-where=role=web"];
    const op = cluster.at("op");
    const command = op.spawn(...args);
    await site.untilAge("new", 6);
    await cluster.at("n1").serf("drain");
    const { code, stdout } = await outcomeOf(command);
    assert.ok(code === 1 && stdout.includes(BEFORE_DRAIN), stdout);
    assert.match(stdout, /leave it drained, and repeat your first command\n/);
    assert.equal((await op.serf(...args, "-resume", "-retry")).code, 1);
    assert.deepEqual(site.fleet.runs, [2, 0]);

    // The machine was to blame.
    site.releases.delete("new");
    cluster.at("n1").install("health", () => 2);
    assert.equal((await op.serf(...args)).code, 0);
  },
);

for (const isFailureFirst of [true, false]) {
  testVirtual(
    `a canary that is drained in a later wave ${
      isFailureFirst ? "after" : "before"
    } its failure`,
    async (cluster) => {
      const site = await Site.start(cluster, {
        checks: [{ name: "web", exec: ["health"], interval: "1s" }],
      });
      const n1 = cluster.at("n1");
      const command = site.spawn("new");
      await cluster.until("the second wave", () => site.fleet.log.length === 2);
      if (!isFailureFirst) await n1.serf("drain");
      n1.install("health", () => 2);
      await cluster.pause(1_500);
      await n1.serf("drain");
      const { code, stdout } = await outcomeOf(command);
      assert.equal(code, isFailureFirst ? 1 : 0, stdout);
      if (isFailureFirst) assert.match(stdout, CANARY_FAILED);
    },
  );
}

for (const isBroken of [false, true]) {
  testVirtual(
    `the report says how to go on after a drained canary that is ${
      isBroken ? "broken" : "repaired"
    }`,
    async (cluster) => {
      const site = await Site.start(cluster);
      site.releases.set("good", downIn([3, Infinity]));
      const command = site.spawn("good");
      await site.untilAge("good", 6);
      await cluster.at("n1").serf("drain");
      const { stdout } = await outcomeOf(command);
      site.releases.delete("good");
      if (isBroken) site.fleet.broken.add("n1");
      const [, retry = ""] =
        /'serf (rollout -resume -retry .*) PAYLOAD'/.exec(stdout) ?? [];
      const retried = await cluster.at("op").serf(
        ...shellWords(retry).words,
        "good",
      );
      assert.equal(retried.code, isBroken ? 1 : 0, retried.stdout);
      if (isBroken) {
        const [, added = ""] = /another -canary, and add (.*)/.exec(stdout) ??
          [];
        const args = [
          ...rolloutOf("good"),
          "-canary=n2",
          ...shellWords(added).words,
        ];
        assert.equal((await cluster.at("op").serf(...args)).code, 0);
      }
      assert.equal(site.fleet.log.at(-1), "n2 good");
    },
  );
}

testVirtual(
  "a failing canary that is drained stops a staged push, and another canary goes on",
  async (cluster) => {
    const site = await Site.start(cluster, PUSHED);
    const op = cluster.at("op");
    const push = (content: string, ...flags: string[]) => {
      op.disk.writeText("/tmp/file", content, 0o644);
      return op.spawn("config", "push", ...flags, "app", "/tmp/file");
    };
    await outcomeOf(push("old"));
    site.releases.set("new", downIn([3, Infinity]));
    const command = push("new", "-canary=n1");
    await site.untilAge("new", 6);
    await cluster.at("n1").serf("drain");
    const { code, stdout } = await outcomeOf(command);
    assert.equal(code, 1);
    assert.match(stdout, CANARY_FAILED);
    assert.match(stdout, /stop its agent, and choose another -canary\n$/);
    assert.ok(!site.fleet.log.includes("n2 new"));
    site.releases.delete("new");
    await cluster.at("n1").stop("SIGTERM");
    assert.equal((await outcomeOf(push("new", "-canary=n2"))).code, 0);
  },
);
