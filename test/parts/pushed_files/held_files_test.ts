/** Configs belong to their cluster: machines that move, and sites that must lose nothing. */

import assert from "node:assert/strict";
import {
  outcomeOf,
  type Settings,
  testVirtual,
  type VirtualCluster,
  VirtualMember,
} from "../../tools/virtual/cluster.ts";
import { STORED_FILES_MAX } from "../../../lib/parts/pushed_files/limits.ts";
import type { Check } from "../../../lib/parts/why/check.ts";
import { VirtualMachine } from "../../tools/virtual/machine.ts";
import { BODIES, FILE, Fleet, USER } from "./fleet.ts";

const [OLD_KEY, NEW_KEY] = [1, 2].map((byte) =>
  new Uint8Array(32).fill(byte).toBase64()
) as [string, string];
const KEYS = "/tmp/keys";
const WITH_KEYRING = { ...USER, encrypt_key: "", keyring_file: KEYS };

function keyed(key: string): Settings {
  return { ...USER, encrypt_key: key };
}

async function push(
  member: VirtualMember,
  name: string,
  text: string,
): Promise<void> {
  member.disk.writeText("/root/new", text);
  const { code, stdout } = await outcomeOf(
    member.spawn("config", "push", name, "/root/new"),
  );
  assert.equal(code, 0, stdout);
}

/** The current content of a config at a member; `undefined` if it knows none. */
async function shown(
  member: VirtualMember,
  name: string,
): Promise<string | undefined> {
  const { code, stdout } = await member.serf("config", "show", name);
  return code === 0 ? stdout : undefined;
}

/** What `serf doctor` says about held files; empty if nothing. */
async function doctorOn(member: VirtualMember): Promise<string> {
  const { stdout } = await member.serf("doctor", "-format=json");
  const checks: readonly Check[] = JSON.parse(stdout).checks;
  return checks.find(({ name }) => name === "held-files")?.text ?? "";
}

async function succeed(
  member: VirtualMember,
  ...args: string[]
): Promise<string> {
  const { code, stdout, stderr } = await member.serf(...args);
  assert.equal(code, 0, stdout + stderr);
  return stdout;
}

function hasStored({ disk }: VirtualMember, text: string): boolean {
  return disk.list(BODIES)
    .some(({ name }) => disk.readText(`${BODIES}/${name}`) === text);
}

/**
 * Starts a cluster whose members have `app` and `secret`, and stops it.
 *
 * @param meanwhile runs before it stops
 */
async function stoppedSite(
  cluster: VirtualCluster,
  settings: Settings,
  meanwhile?: () => Promise<unknown>,
): Promise<readonly [VirtualMember, VirtualMember]> {
  await Fleet.start(cluster);
  const members = await cluster.start(["s1", "s2"], settings);
  await push(members[0], "app", "staging\n");
  await push(members[0], "secret", "of staging\n");
  await meanwhile?.();
  await cluster.spread();
  for (const each of members) await each.stop("SIGINT");
  return members;
}

/** Starts a machine that need not meet the others. */
async function startMachine(
  cluster: VirtualCluster,
  name: string,
  ip: string,
  settings: Settings,
): Promise<VirtualMember> {
  const machine = new VirtualMachine(cluster.system, name, ip);
  const member = new VirtualMember(cluster, machine, settings);
  member.install("reload", () => 0);
  member.install("verify", () => 0);
  cluster.members.push(member);
  await member.ready();
  return member;
}

/** Starts `p1` as a cluster of its own, with a config if it has a name. */
async function startProduction(
  cluster: VirtualCluster,
  name?: string,
  clockErrorMs = 0,
): Promise<void> {
  const p1 = await startMachine(cluster, "p1", "10.0.1.1", keyed(NEW_KEY));
  p1.machine.clockErrorMs = clockErrorMs;
  if (name !== undefined) await push(p1, name, "production\n");
}

for (
  const [how, from, to] of [
    ["another key", keyed(OLD_KEY), keyed(NEW_KEY)],
    ["a key", USER, keyed(NEW_KEY)],
  ] as const
) {
  for (const isNewer of [false, true]) {
    testVirtual(
      `machines that move together to a cluster with ${how} keep their ${
        isNewer ? "newer" : "older"
      } files from it`,
      async (cluster) => {
        const movers = await stoppedSite(
          cluster,
          from,
          () => startProduction(cluster, "app", isNewer ? -3_600_000 : 0),
        );
        const p1 = cluster.at("p1");
        for (const each of movers) each.disk.remove(FILE);
        await Promise.all(movers.map((each) => each.restart(to)));
        await cluster.pause(120_000);

        for (const each of [p1, ...movers]) {
          assert.equal(each.disk.readText(FILE), "production\n");
          assert.equal(await shown(each, "secret"), undefined);
          const { stdout } = await each.serf("config", "versions", "app");
          assert.equal(stdout.match(/\b[0-9a-f]{12}\b/g)?.length, 1, stdout);
        }
        assert.equal(await doctorOn(p1), "");
        for (const each of movers) {
          assert.match(await doctorOn(each), /: secret$/);
        }
      },
    );
  }
}

testVirtual(
  "a moved machine gives a cluster without files nothing, across restarts, until it discards them",
  async (cluster) => {
    const [mover] = await stoppedSite(
      cluster,
      keyed(OLD_KEY),
      () => startProduction(cluster),
    );
    const p1 = cluster.at("p1");
    mover.disk.remove(FILE);
    await mover.restart(keyed(NEW_KEY));
    await cluster.pause(5_000);
    // This writes the table, with files of both kinds.
    await push(p1, "own", "production\n");
    await mover.restart();
    await cluster.pause(120_000);
    assert.equal(mover.disk.readText(FILE), "staging\n");
    assert.equal(p1.disk.readText(FILE), undefined);
    assert.equal(await shown(mover, "own"), "production\n");
    const { code, stderr } = await mover.serf("config", "show", "secret");
    assert.equal(code, 1);
    assert.match(stderr, /serf config adopt/);
    assert.match(await doctorOn(mover), /: app, secret$/);

    assert.equal(
      await succeed(mover, "config", "discard"),
      "Discarded: app, secret\n",
    );
    assert.equal(hasStored(mover, "of staging\n"), false);
    assert.equal(mover.disk.readText(FILE), "staging\n");
    await mover.restart();
    await cluster.pause(60_000);
    assert.equal(await doctorOn(mover), "");
    assert.equal(await shown(mover, "own"), "production\n");
    assert.equal(hasStored(p1, "of staging\n"), false);
  },
);

testVirtual(
  "a cluster that began with the same key, and has replaced it, gets no files of a moved machine",
  async (cluster) => {
    const [staging, mover] = await stoppedSite(cluster, keyed(OLD_KEY));
    await mover.restart();
    await push(mover, "password", "of production\n");
    await mover.stop("SIGINT");
    await staging.restart(keyed(NEW_KEY));
    await succeed(staging, "config", "adopt");
    await mover.restart(keyed(NEW_KEY));
    await cluster.pause(120_000);
    assert.equal(hasStored(staging, "of production\n"), false);
    assert.match(await doctorOn(mover), /: password$/);
  },
);

testVirtual(
  "an agent that has found no member neither adopts nor advises it",
  async (cluster) => {
    const [alone] = await stoppedSite(cluster, keyed(OLD_KEY));
    await alone.restart({
      ...keyed(NEW_KEY),
      start_join: [],
      retry_join: ["10.0.0.99"],
    });
    assert.equal(await doctorOn(alone), "");
    assert.equal((await alone.serf("config", "adopt")).code, 1);
  },
);

testVirtual(
  "an absent member stops an adoption, until it is forced to leave",
  async (cluster) => {
    const site = await stoppedSite(cluster, keyed(OLD_KEY));
    for (const each of site) await each.restart(keyed(NEW_KEY));
    const [first, last] = site;
    await last.stop("SIGKILL");
    await cluster.pause(60_000);
    const { code, stderr } = await first.serf("config", "adopt");
    assert.equal(code, 1);
    assert.match(stderr, /s2 .*serf force-leave/s);
    await succeed(first, "force-leave", "s2");
    await cluster.pause(5_000);
    await succeed(first, "config", "adopt");
  },
);

testVirtual("the clean-up spares held files", async (cluster) => {
  const [member] = await stoppedSite(cluster, keyed(OLD_KEY));
  await member.stop("SIGINT");
  for (let i = 0; i < STORED_FILES_MAX; i++) {
    member.disk.writeText(`${BODIES}/${i.toString(16).padStart(64, "0")}`, "");
  }
  await member.restart(keyed(NEW_KEY));
  await cluster.pause(60_000);
  const files = member.disk.list(BODIES).filter(({ name }) =>
    name.length === 64
  );
  assert.equal(files.length, STORED_FILES_MAX);
  assert.equal(hasStored(member, "of staging\n"), true);
});

/** Starts one machine of a site with a keyring file. */
async function startWithKeys(
  member: VirtualMember,
  ...keys: string[]
): Promise<void> {
  member.disk.writeText(KEYS, JSON.stringify(keys), 0o600);
  await member.restart(WITH_KEYRING);
}

async function rotateByHand(member: VirtualMember): Promise<void> {
  await succeed(member, "keys", `-install=${NEW_KEY}`);
  await succeed(member, "keys", `-use=${NEW_KEY}`);
  await succeed(member, "keys", `-remove=${OLD_KEY}`);
}

testVirtual(
  "files of 0.3.0 belong to the key of the first start",
  async (cluster) => {
    const [member] = await stoppedSite(cluster, keyed(OLD_KEY));
    const path = `${BODIES}/configs.json`;
    const entries = JSON.parse(member.disk.readText(path) ?? "");
    member.disk.writeText(
      path,
      JSON.stringify(entries.with(-1, { format: 1, serf: "0.3.0" })),
    );
    await member.restart();
    assert.equal(await shown(member, "secret"), "of staging\n");
    await member.restart(keyed(NEW_KEY));
    assert.equal(await shown(member, "secret"), undefined);
  },
);

testVirtual(
  "files follow when a running cluster turns on encryption",
  async (cluster) => {
    const [member] = await stoppedSite(cluster, USER);
    await member.restart();
    member.disk.writeText(KEYS, JSON.stringify([NEW_KEY]), 0o600);
    member.configure(WITH_KEYRING);
    await succeed(member, "keys", "-encrypt");
    await member.restart();
    assert.equal(await shown(member, "secret"), "of staging\n");
  },
);

const HARMLESS: Readonly<
  Record<
    string,
    (
      cluster: VirtualCluster,
      site: readonly [VirtualMember, VirtualMember],
    ) => Promise<void>
  >
> = {
  async "a new key for the whole site, and one command"(cluster, site) {
    for (const each of site) await each.restart(keyed(NEW_KEY));
    await cluster.start(["new"], keyed(NEW_KEY));
    const status = await site[0].serf("config", "status");
    assert.match(status.stdout, /s2 +holds back a version from another key/);
    assert.equal(status.code, 1);
    assert.equal((await cluster.at("new").serf("config", "adopt")).code, 1);
    assert.equal(
      await succeed(site[1], "config", "adopt"),
      "Adopted: app, secret\n",
    );
    await site[1].stop("SIGKILL");
    await site[1].restart();
  },
  async "a start with a wrong key"(cluster, [first]) {
    await first.restart(keyed(NEW_KEY));
    await push(first, "own", "new\n");
    await first.restart(keyed(OLD_KEY));
    await succeed(first, "config", "discard");
    await cluster.start(["new"], keyed(OLD_KEY));
  },
  async "a restore among new machines that have had a push"(cluster, [first]) {
    const [fresh] = await cluster.start(["new", "other"], keyed(OLD_KEY));
    await push(fresh, "app", "staging\n");
    await first.restart();
  },
  async "a restore under a new key, and one command"(cluster, [first]) {
    const [fresh] = await cluster.start(["new", "other"], keyed(NEW_KEY));
    await push(fresh, "app", "staging\n");
    await first.restart(keyed(NEW_KEY));
    assert.equal(await succeed(first, "config", "adopt"), "Adopted: secret\n");
  },
  async "a fleet that is replaced machine by machine"(cluster, site) {
    for (const each of site) await each.restart();
    for (const [i, each] of site.entries()) {
      await cluster.start([i === 0 ? "other" : "new"], keyed(OLD_KEY));
      await cluster.pause(5_000);
      await each.stop("SIGINT");
    }
    await cluster.at("other").restart();
  },
  async "a rotation by restarts"(cluster, [first]) {
    await startWithKeys(first, NEW_KEY, OLD_KEY);
    await cluster.pause(1_000);
    await first.stop("SIGKILL");
    await startWithKeys(first, NEW_KEY);
    await cluster.start(["new"], keyed(NEW_KEY));
  },
  async "a crash just after a rotation"(cluster, [first]) {
    await startWithKeys(first, OLD_KEY);
    await rotateByHand(first);
    await first.stop("SIGKILL");
    await first.restart();
    await cluster.start(["new"], keyed(NEW_KEY));
  },
  async "a crash when the old key has just left the keyring file"(
    cluster,
    [first],
  ) {
    await startWithKeys(first, OLD_KEY, NEW_KEY);
    // The table is busy, so the keyring file would be written first.
    first.disk.flushMs = 1_000;
    first.disk.writeText("/root/new", "new\n");
    first.spawn("config", "push", "own", "/root/new");
    await cluster.until(
      "the push",
      () => first.log.includes("Config own is now"),
    );
    first.disk.flushMs = 2;
    await succeed(first, "keys", `-use=${NEW_KEY}`);
    first.spawn("keys", `-remove=${OLD_KEY}`);
    await cluster.until(
      "the removal",
      () => !first.disk.readText(KEYS)?.includes(OLD_KEY),
    );
    await first.restart();
    await cluster.start(["new"], keyed(NEW_KEY));
  },
  async "a crash just after a rotation without a keyring file"(
    cluster,
    [first],
  ) {
    await first.restart();
    await rotateByHand(first);
    await first.stop("SIGKILL");
    await first.restart(keyed(NEW_KEY));
    await cluster.start(["new"], keyed(NEW_KEY));
  },
  async "the repair of a member that a rotation has locked out"(
    cluster,
    [first, last],
  ) {
    await startWithKeys(first, OLD_KEY);
    await rotateByHand(first);
    await startWithKeys(last, NEW_KEY);
    await cluster.pause(5_000);
    await first.stop("SIGINT");
    await cluster.start(["new"], keyed(NEW_KEY));
  },
};

for (const [what, story] of Object.entries(HARMLESS)) {
  testVirtual(`no file is lost by ${what}`, async (cluster) => {
    await story(cluster, await stoppedSite(cluster, keyed(OLD_KEY)));
    await cluster.pause(120_000);
    assert.equal(cluster.at("new").disk.readText(FILE), "staging\n");
    assert.equal(await shown(cluster.at("new"), "secret"), "of staging\n");
    for (const each of cluster.members.filter(({ agent }) => !agent.status)) {
      assert.equal(await doctorOn(each), "");
    }
  });
}

for (const key of [OLD_KEY, NEW_KEY]) {
  testVirtual(
    `a stale member that starts first takes no site back${
      key === NEW_KEY ? ", under a new key too" : ""
    }`,
    async (cluster) => {
      const fleet = await Fleet.start(cluster);
      const all = await cluster.start(["a", "stale", "rack"], keyed(OLD_KEY));
      const [a, ...rack] = all;
      await fleet.push("1");
      for (const each of rack) await each.stop("SIGINT");
      for (const text of "23456") await fleet.push(text);
      await a.stop("SIGINT");
      for (const each of [...rack, a]) {
        await each.restart(keyed(key));
        await cluster.pause(10_000);
      }
      if (key === NEW_KEY) {
        const { code, stderr } = await cluster.at("stale").serf(
          "config",
          "adopt",
        );
        assert.equal(code, 1);
        assert.match(stderr, /a holds a newer version of 'app'/);
        await succeed(a, "config", "adopt");
      }
      await cluster.pause(300_000);
      for (const { name } of all) assert.equal(fleet.fileOf(name), "6");
    },
  );
}

testVirtual(
  "a push in common does not vouch for a cluster that was made from a backup",
  async (cluster) => {
    const [production, staging] = await stoppedSite(cluster, keyed(OLD_KEY));
    await production.restart();
    await staging.restart({ ...keyed(NEW_KEY), start_join: [] });
    await push(staging, "app", "experiment\n");
    await staging.stop("SIGINT");
    await staging.restart(keyed(OLD_KEY));
    await cluster.pause(120_000);
    for (const { disk } of [production, staging]) {
      assert.equal(disk.readText(FILE), "staging\n");
    }
  },
);

testVirtual("a stop does not refill an emptied directory", async (cluster) => {
  const fleet = await Fleet.start(cluster, "a");
  await fleet.push("one\n");
  await cluster.pause(5_000);
  const { disk } = fleet.first;
  for (const { name } of disk.list(BODIES)) disk.remove(`${BODIES}/${name}`);
  await fleet.first.stop("SIGINT");
  assert.deepEqual(disk.list(BODIES), []);
});

for (const name of [undefined, "app"]) {
  testVirtual(
    `the events of its pushes take no file along when a planned restart moves a machine to a cluster ${
      name ? "with" : "without"
    } files`,
    async (cluster) => {
      await Fleet.start(cluster);
      const [, mover] = await cluster.start(["s1", "s2"], keyed(OLD_KEY));
      await startProduction(cluster, name);
      // A member that is alone would skip the events.
      await startMachine(cluster, "p2", "10.0.1.2", {
        ...keyed(NEW_KEY),
        start_join: ["10.0.1.1"],
      });
      await cluster.pause(60_000);
      await push(mover, "app", "staging\n");
      await push(mover, "secret", "of staging\n");
      await succeed(mover, "event", "tick");
      await mover.stop("SIGSTKFLT");
      await mover.restart(keyed(NEW_KEY));
      await cluster.pause(900_000);
      const p1 = cluster.at("p1");
      assert.match(p1.log, /user-event: tick/);
      assert.equal(hasStored(p1, "of staging\n"), false);
      assert.equal(hasStored(p1, "staging\n"), false);
      assert.equal(await shown(mover, "secret"), undefined);
      assert.equal(await shown(mover, "app"), name && "production\n");
    },
  );
}
