/** A staged push succeeds only with evidence that members work with its file. */

import assert from "node:assert/strict";
import { WARNS } from "../rollout/fleet.ts";
import {
  outcomeOf,
  testVirtual,
  type VirtualCluster,
} from "../../tools/virtual/cluster.ts";
import { CARRIER, CHECKED, Fleet, syncWith } from "./fleet.ts";

/** The servers a and b have a check and the file "one". The member ci has no plug-in. */
async function startSite(cluster: VirtualCluster): Promise<Fleet> {
  const fleet = await Fleet.start(cluster, "a", "b");
  for (const member of cluster.members) await member.reload(CHECKED);
  await cluster.start(["ci"], CARRIER);
  assert.equal((await fleet.push("one\n")).code, 0);
  return fleet;
}

async function assertFiles(
  cluster: VirtualCluster,
  fleet: Fleet,
  text: string,
): Promise<void> {
  // Long enough for a file that was pushed to arrive in any way.
  await cluster.pause(120_000);
  assert.deepEqual([fleet.fileOf("a"), fleet.fileOf("b")], [text, text]);
}

testVirtual(
  "checks that pass after a cancel do not count for the resume",
  async (cluster) => {
    const fleet = await startSite(cluster);
    const push = fleet.startPush("fatal\n", "-batch=2");
    await cluster.until("a check fails", () => /not healthy/.test(push.stdout));
    push.signal("SIGTERM");
    await push.exited;
    await cluster.pause(30_000);
    const resume = ["rollout", "-resume", "-retry", "config:app"];
    const { code, stdout } = await fleet.first.serf(...resume);
    assert.equal(code, 1, stdout);
    await assertFiles(cluster, fleet, "one\n");
  },
);

for (const loss of ["its lease expires", "its agent restarts"]) {
  testVirtual(
    `a canary does not count if ${loss} during the settle time`,
    async (cluster) => {
      const fleet = await startSite(cluster);
      const [a, ci] = [cluster.at("a"), cluster.at("ci")];
      const push = fleet.startPushAt(ci, "two\n", "-canary=a", "-settle=40s");
      await cluster.until("it settles", () => /next wave/.test(push.stdout));
      if (loss === "its agent restarts") await a.restart();
      else {
        push.signal("SIGSTOP");
        await cluster.pause(18_000);
        push.signal("SIGCONT");
      }
      const { code, stdout } = await outcomeOf(push);
      assert.equal(code, 1);
      assert.match(stdout, /a failed.*: it no longer has the file/);
      assert.equal(fleet.loads("b"), "one\n");
    },
  );
}

for (const [name, errorMs] of [["ci", 60_000], ["b", -3_600_000]] as const) {
  testVirtual(
    `a plain push ends a staged one, although the clock of ${name} is wrong`,
    async (cluster) => {
      const fleet = await startSite(cluster);
      cluster.at(name).machine.clockErrorMs = errorMs;
      const flags = ["-canary=a", "-settle=15s"];
      const push = fleet.startPushAt(cluster.at("ci"), "staged\n", ...flags);
      await cluster.until("it settles", () => /next wave/.test(push.stdout));
      const fix = await outcomeOf(fleet.startPushAt(cluster.at("b"), "fix\n"));
      assert.deepEqual([fix.code, (await push.exited).code], [0, 1]);
      await assertFiles(cluster, fleet, "fix\n");
      assert.equal(fleet.loads("b"), "one\nfix\n");
    },
  );
}

testVirtual(
  "a staged push at an agent that has missed a push follows that one",
  async (cluster) => {
    const fleet = await startSite(cluster);
    const ci = cluster.at("ci");
    await ci.stop("SIGKILL");
    await cluster.pause(10_000);
    await fleet.push("two\n");
    await ci.restart();
    const push = await outcomeOf(fleet.startPushAt(ci, "three\n", "-batch=1"));
    assert.equal(push.code, 0, push.stdout);
    assert.equal(fleet.loads("b"), "one\ntwo\nthree\n");
  },
);

testVirtual(
  "an agent that is cut off does not skip the waves",
  async (cluster) => {
    const fleet = await startSite(cluster);
    const ci = cluster.at("ci");
    const heal = cluster.system.network.cut([ci.machine.ip]);
    await cluster.pause(120_000);
    const push = await outcomeOf(fleet.startPushAt(ci, "fatal\n", "-batch=1"));
    assert.equal(push.code, 1);
    assert.match(
      push.stdout,
      /^Nothing was pushed: .* a, b would get it untested/,
    );
    heal();
    await assertFiles(cluster, fleet, "one\n");
  },
);

for (const signal of ["SIGINT", "SIGKILL"] as const) {
  testVirtual(
    `a member that ends with ${signal} is named by a staged push that no live member can try`,
    async (cluster) => {
      const fleet = await Fleet.start(cluster, "a");
      const settings = { ...CARRIER, snapshot_path: "/tmp/snapshot" };
      const [ci] = await cluster.start(["ci", "other"], settings);
      await fleet.first.stop(signal);
      await cluster.pause(60_000);
      const push = () => outcomeOf(fleet.startPushAt(ci, "one\n", "-batch=1"));
      assert.match((await push()).stdout, /, and a would get it untested/);
      await ci.restart();
      await cluster.pause(10_000);
      assert.match((await push()).stdout, /, and a would get it untested/);
      await ci.serf("force-leave", "a");
      assert.match((await push()).stdout, /so none can try it/);
    },
  );
}

testVirtual(
  "the only wave of a push settles fully, because absent members get the file",
  async (cluster) => {
    const fleet = await startSite(cluster);
    await cluster.at("b").stop("SIGKILL");
    await cluster.pause(10_000);
    const push = await fleet.push("two\n", "-batch=2", "-settle=40s");
    assert.equal(push.code, 0, push.stdout);
    assert.match(push.stdout, /last check in 40s/);
  },
);

testVirtual(
  "a push whose members with a plug-in have all left pushes nothing",
  async (cluster) => {
    const fleet = await startSite(cluster);
    const flags = ["-batch=1/1", "-settle=20s"];
    const push = fleet.startPushAt(cluster.at("ci"), "two\n", ...flags);
    await cluster.until("it settles", () => /last check/.test(push.stdout));
    for (const name of ["a", "b"]) await cluster.at(name).stop("SIGINT");
    const { code, stdout } = await outcomeOf(push);
    assert.equal(code, 1);
    assert.match(stdout, /a, b failed: 2 failed\nNothing was pushed/);
    for (const name of ["a", "b"]) await cluster.at(name).restart();
    await assertFiles(cluster, fleet, "one\n");
  },
);

testVirtual(
  "a check that passed must not warn after a push, and one that warned may",
  async (cluster) => {
    const fleet = await startSite(cluster);
    let startsInMs = 0;
    let loaded = { text: "", atMs: 0 };
    cluster.install("health", (_, { name }) => {
      const text = fleet.fileOf(name) ?? "";
      if (text !== loaded.text) loaded = { text, atMs: cluster.nowMs };
      const isDown = text === "fatal\n" ||
        cluster.nowMs < loaded.atMs + startsInMs;
      return isDown ? WARNS : 0;
    });
    cluster.install("disk", () => WARNS);
    const checks = ["health", "disk"].map((name) => ({ name, exec: [name] }));
    for (const name of ["a", "b"]) await cluster.at(name).reload({ checks });
    await cluster.pause(15_000);
    for (const attempt of [1, 2]) {
      const { code, stdout } = await fleet.push("fatal\n", "-canary=a");
      assert.equal(code, 1, `attempt ${attempt}`);
      assert.match(stdout, /a failed after \S+: its check health warns/);
    }
    assert.equal(fleet.loads("b"), "one\n");
    startsInMs = 15_000;
    const slow = await fleet.push("two\n", "-batch=2");
    assert.equal(slow.code, 0, slow.stdout);
  },
);

testVirtual(
  "a refused push says that it is still the current version, and names the way back",
  async (cluster) => {
    const fleet = await Fleet.start(cluster, "a");
    cluster.install(
      "validate",
      ({ args: [path = ""] }, { disk }) =>
        Number(disk.readText(path) === "typo\n"),
    );
    await fleet.first.reload(syncWith({ check: ["validate", "{file}"] }));
    const current = "It is still the current version.* Push a corrected file";
    const first = await fleet.push("typo\n");
    const count = "Refused by 1 of 1 member that uses it";
    assert.match(first.stdout, new RegExp(`\n${count}\n${current}\n$`));
    await fleet.push("good\n");
    const second = await fleet.push("typo\n");
    assert.match(
      second.stdout,
      new RegExp(`${current}.*: serf config rollback app\n$`),
    );
    await fleet.push("harmful\n");
    const back = await fleet.config("rollback", "app");
    assert.match(back.stdout, /: serf config rollback -version=3 app\n$/);
    assert.equal((await fleet.config("rollback", "-version=3", "app")).code, 0);
    assert.equal(fleet.fileOf("a"), "good\n");
    const third = await fleet.push("typo\n");
    assert.match(
      third.stdout,
      /refused too, .* 'serf config versions app', and roll back with -version=N\n$/,
    );
  },
);

testVirtual(
  "a push warns, and a staged one fails, if no member has a plug-in for the name, and counts only members that have one",
  async (cluster) => {
    const fleet = await Fleet.start(cluster, "a", "b");
    await cluster.start(["carrier"], CARRIER);
    fleet.first.disk.writeText("/tmp/new", "one\n");
    const typo = await fleet.config("push", "apq", "/tmp/new");
    assert.deepEqual(
      [typo.code, typo.stderr],
      [
        0,
        "Warning: no live member has a plug-in for 'apq'. If the name is wrong, push the file again with the right one.\n",
      ],
    );
    const staged = await fleet.config("push", "-batch=1", "apq", "/tmp/new");
    assert.equal(staged.code, 1);
    // It has only the failure, without the warning.
    assert.match(staged.stderr, /^.+\n$/);
    assert.ok(staged.stdout.includes(staged.stderr.trim()));
    assert.equal((await fleet.push("one\n")).stderr, "");
    const { stdout } = await fleet.push("not b\n");
    assert.match(stdout, /\nRefused by 1 of 2 members that use it\n/);
  },
);

testVirtual(
  "a member that gets the file after the command has ended does not try it",
  async (cluster) => {
    const fleet = await startSite(cluster);
    const ci = cluster.at("ci");
    const heal = cluster.system.network.cut([ci.machine.ip], [7947]);
    const flags = ["-canary=a", "-timeout=5s"];
    const push = await outcomeOf(fleet.startPushAt(ci, "two\n", ...flags));
    assert.equal(push.code, 1);
    await cluster.spread();
    heal();
    await cluster.pause(120_000);
    assert.equal(fleet.loads("a"), "one\n");
  },
);

testVirtual(
  "members outside its waves may die during a staged push",
  async (cluster) => {
    const fleet = await startSite(cluster);
    const others = await cluster.start(["x", "y"]);
    const push = fleet.startPush("two\n", "-batch=1");
    await cluster.until("the first wave", () => /Wave 1/.test(push.stdout));
    for (const each of [...others, cluster.at("ci")]) {
      await each.stop("SIGKILL");
    }
    const { code, stdout } = await outcomeOf(push);
    assert.equal(code, 0, stdout);
    await assertFiles(cluster, fleet, "two\n");
  },
);

testVirtual(
  "so may one of its two servers, after its own wave",
  async (cluster) => {
    const fleet = await startSite(cluster);
    const push = fleet.startPushAt(cluster.at("ci"), "two\n", "-batch=1");
    await cluster.until("the second wave", () => /Wave 2: b/.test(push.stdout));
    await cluster.at("a").stop("SIGKILL");
    const { stdout } = await outcomeOf(push);
    await cluster.pause(120_000);
    assert.equal(fleet.fileOf("b"), "two\n", stdout);
  },
);
