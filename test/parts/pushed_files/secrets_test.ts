/** A file with a private mode goes only where it stays secret. */

import assert from "node:assert/strict";
import type { Outcome } from "../../tools/run.ts";
import { testVirtual } from "../../tools/virtual/cluster.ts";
import { CARRIER, FILE, Fleet, syncWith, USER } from "./fleet.ts";

const KEY = { encrypt_key: "AAAAAAAAAAAAAAAAAAAAAA==" };
const SOURCE = "/root/secret";
const SECRET = "password\n";

function pushSecret(fleet: Fleet, ...flags: string[]): Promise<Outcome> {
  fleet.first.disk.writeText(SOURCE, SECRET, 0o640);
  return fleet.config("push", "-settle=0s", ...flags, "app", SOURCE);
}

for (const flags of [[], ["-batch=1"]]) {
  testVirtual(
    `a public destination refuses a secret until it is closed ${flags}`,
    async (cluster) => {
      const fleet = await Fleet.start(cluster);
      const [a] = await cluster.start(["a"], { ...USER, ...KEY });
      await fleet.push("one\n");
      const { code, stdout } = await pushSecret(fleet, ...flags);
      assert.deepEqual([code, fleet.loads("a")], [1, "one\n"]);
      assert.match(stdout, /all users can read \/tmp\/app.conf.* chmod/);
      a.disk.chmod(FILE, 0o640);
      // A staged push has pushed nothing, so it must be repeated.
      if (flags.length > 0) await pushSecret(fleet, ...flags);
      else await cluster.pause(30_000);
      assert.equal(fleet.fileOf("a"), SECRET);
    },
  );

  testVirtual(
    `a cluster without a key stores no secret ${flags}`,
    async (cluster) => {
      const fleet = await Fleet.start(cluster, "a", "b");
      const { code, stderr } = await pushSecret(fleet, ...flags);
      assert.equal(code, 1);
      assert.match(stderr, /serf keys -encrypt/);
      assert.equal((await fleet.config("versions", "app")).code, 1);
      fleet.first.disk.chmod(SOURCE, 0o644);
      assert.equal((await fleet.config("push", "app", SOURCE)).code, 0);
    },
  );
}

testVirtual(
  "a secret stays one after a restart, for a new member, and in a rollback",
  async (cluster) => {
    const fleet = await Fleet.start(cluster);
    const [a] = await cluster.start(["a"], { ...USER, ...KEY });
    await pushSecret(fleet, "-batch=1");
    await a.stop("SIGKILL");
    await a.restart();
    const [b, c] = await cluster.start(["b", "c"], { ...CARRIER, ...KEY });
    for (const [member, mode] of [[b, "0640"], [c, "0644"]] as const) {
      member.disk.writeText(FILE, "default\n");
      await member.reload({ ...syncWith({ mode }), ...KEY });
    }
    await cluster.pause(60_000);
    assert.deepEqual([..."bc"].map((name) => fleet.fileOf(name)), [
      "default\n",
      SECRET,
    ]);
    await fleet.push("two\n");
    assert.equal((await fleet.config("rollback", "app")).code, 1);
    assert.deepEqual([..."abc"].map((name) => fleet.fileOf(name)), [
      SECRET,
      "two\n",
      SECRET,
    ]);
  },
);

testVirtual(
  "public files that have a secret already refuse it, and warn of their mode",
  async (cluster) => {
    const fleet = await Fleet.start(cluster);
    const [a, b] = await cluster.start(["a", "b", "c"], {
      ...syncWith({ mode: "0600" }),
      ...KEY,
    });
    assert.doesNotMatch((await pushSecret(fleet)).stdout, /Warning/);
    for (const { disk } of [a, b]) disk.chmod(FILE, 0o644);
    // Otherwise the refusal would come only at a rollback to this version.
    assert.equal((await pushSecret(fleet)).code, 1);
    const { code, stdout } = await fleet.push("public\n");
    assert.equal(code, 0);
    assert.match(stdout, /\nWarning from a, b: All users can read \/tmp\/app/);
  },
);

testVirtual("only a handler with a filter gets a secret", async (cluster) => {
  const runs: string[] = [];
  cluster.install("note", ({ args: [label = ""], env }) => {
    if (env.SERF_USER_EVENT === "config:app") runs.push(label);
    return 0;
  });
  const fleet = await Fleet.start(cluster);
  await cluster.start(["a"], {
    ...CARRIER,
    ...KEY,
    event_handlers: [
      "note all",
      "*,user:other=note star",
      "user=note user",
      "user:config:app=note named",
    ],
  });
  await pushSecret(fleet);
  await cluster.pause(5_000);
  assert.deepEqual(runs.splice(0), ["user", "named"]);
  await fleet.push("one\n");
  await cluster.pause(5_000);
  assert.deepEqual(runs, ["all", "star", "user", "named"]);
});
