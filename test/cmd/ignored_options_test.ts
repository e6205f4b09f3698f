/** An option without effect gets a warning that says what to do, and the command still succeeds. */

import assert from "node:assert/strict";
import { Fleet } from "../parts/pushed_files/fleet.ts";
import { serf } from "../tools/command.ts";
import { tempFolder } from "../tools/folder.ts";
import { outcomeOf, testVirtual } from "../tools/virtual/cluster.ts";

const KEYRING = "/tmp/keyring";
const [ONE, TWO] = [1, 2].map((n) => new Uint8Array(16).fill(n).toBase64());
const DEPLOYED = { allow_drain: true, event_handlers: ["query:deploy=deploy"] };

for (const advice of [`-remove=${TWO}`, "-rotate"]) {
  testVirtual(
    `a reload warns of a deleted key until keys ${advice}`,
    async (cluster) => {
      const [a] = await cluster.start(["a"]);
      a.disk.writeText(KEYRING, JSON.stringify([ONE, TWO]), 0o600);
      // An agent gets its keys at its start, or while it runs.
      if (advice === "-rotate") await a.restart({ keyring_file: KEYRING });
      else {
        a.configure({ keyring_file: KEYRING });
        assert.equal((await a.serf("keys", "-encrypt")).code, 0);
      }
      const usual = await a.serf("reload");
      a.disk.writeText(KEYRING, JSON.stringify([ONE]), 0o600);
      const { code, stdout } = await a.serf("reload");
      assert.equal(code, 0);
      assert.match(stdout, /still accepts a key .* -remove or -rotate/);
      const withdrawal = await a.serf("keys", advice);
      assert.equal(withdrawal.code, 0, withdrawal.stdout);
      assert.ok(!(await a.serf("keys", "-list")).stdout.includes(`${TWO}`));
      assert.deepEqual(await a.serf("reload"), usual);
    },
  );
}

testVirtual("-settle warns without waves", async (cluster) => {
  const fleet = await Fleet.start(cluster, "a", "b");
  const { code, stderr } = await fleet.push("one\n", "-settle=1s");
  assert.equal(code, 0);
  assert.match(stderr, /-settle has no effect.* add -canary or -batch/);
  for (const flag of ["-batch=1", "-canary=a", "-settle=0s"]) {
    const { stderr } = await fleet.push(flag, "-settle=1s", flag);
    assert.doesNotMatch(stderr, /no effect/);
  }
});

testVirtual("-drain-wait warns without -drain", async (cluster) => {
  cluster.install("deploy", () => 0);
  const [a] = await cluster.start(["a", "b"], DEPLOYED);
  const warns = async (...flags: string[]): Promise<boolean> => {
    const { code, stderr } = await a.serf("rollout", ...flags, "deploy", "v1");
    assert.equal(code, 0);
    return /-drain-wait has no effect.* add -drain/.test(stderr);
  };
  assert.ok(await warns("-drain-wait=1s"));
  assert.ok(!await warns());
  for (const flag of ["-drain", "-drain=false", "-drain-wait=0s"]) {
    assert.ok(!await warns("-drain-wait=1s", flag), flag);
  }
});

testVirtual(
  "a member fails if its handler is removed during -drain-wait",
  async (cluster) => {
    cluster.install("deploy", () => 0);
    const [a] = await cluster.start(["a", "b"], DEPLOYED);
    const rollout = a.spawn(
      "rollout",
      "-drain",
      "-drain-wait=30s",
      "deploy",
      "v1",
    );
    await cluster.pause(10_000);
    await a.reload({ event_handlers: [] });
    const { code, stdout } = await outcomeOf(rollout);
    assert.equal(code, 1);
    assert.match(stdout, /it has no handler for query:deploy/);
    await a.reload(DEPLOYED);
    assert.equal(
      (await a.serf("rollout", "-resume", "-retry", "deploy", "v1")).code,
      0,
    );
    assert.equal((await a.tags()).drain, undefined);
  },
);

Deno.test("keys warns of a repeated key", async () => {
  for (const flag of ["-install", "-remove"]) {
    assert.deepEqual(await serf(["keys", `${flag}=${ONE}`, `${flag}=${TWO}`]), {
      ...await serf(["keys", `${flag}=${TWO}`]),
      stderr:
        `Warning: only the last ${flag} counts. Run the command once for each key.\n`,
    });
  }
});

Deno.test("check add warns of a repeated target, and takes days", async () => {
  using folder = tempFolder();
  const add = ["check", "add", "backup", `-dir=${folder.path}`];
  const { code, stderr } = await serf([...add, "-ttl=1h", "-ttl=1d"]);
  assert.equal(code, 0);
  assert.equal(
    stderr,
    "Warning: only the last -ttl counts. Add a separate check for each.\n",
  );
  assert.match(folder.read("check-backup.json"), /"ttl": "1d"/);
});
