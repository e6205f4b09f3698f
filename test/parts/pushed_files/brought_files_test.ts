/** Configs belong to their cluster: machines that move, and sites that must lose nothing. */

import assert from "node:assert/strict";
import {
  outcomeOf,
  type Settings,
  testVirtual,
  type VirtualCluster,
  VirtualMember,
} from "../../tools/virtual/cluster.ts";
import { VirtualMachine } from "../../tools/virtual/machine.ts";
import { BODIES, FILE, Fleet, USER } from "./fleet.ts";

const [OLD_KEY, NEW_KEY] = [1, 2].map((byte) =>
  new Uint8Array(32).fill(byte).toBase64()
) as [string, string];
const SET_ASIDE = /another cluster's, and are set aside/;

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

/** Starts `p1` as a cluster of its own, with one config. */
async function startProduction(
  cluster: VirtualCluster,
  name: string,
  clockErrorMs = 0,
): Promise<void> {
  const machine = new VirtualMachine(cluster.system, "p1", "10.0.1.1");
  const p1 = new VirtualMember(cluster, machine, keyed(NEW_KEY));
  p1.install("reload", () => 0);
  p1.install("verify", () => 0);
  cluster.members.push(p1);
  await p1.ready();
  machine.clockErrorMs = clockErrorMs;
  await push(p1, name, "production\n");
}

for (
  const [how, from, to] of [
    ["another key", keyed(OLD_KEY), keyed(NEW_KEY)],
    ["a key", USER, keyed(NEW_KEY)],
  ] as const
) {
  for (const isNewer of [false, true]) {
    testVirtual(
      `machines that move together to a cluster with ${how} set their ${
        isNewer ? "newer" : "older"
      } files aside`,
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
        for (const { log, disk } of movers) {
          const [, path = ""] = /aside: app, secret\. .*; (\S+) lists them/
            .exec(log) ?? [];
          assert.match(disk.readText(path) ?? "", /"name":"secret"/);
        }
      },
    );
  }
}

testVirtual(
  "a machine with another key installs nothing before it has found a cluster",
  async (cluster) => {
    const [mover] = await stoppedSite(
      cluster,
      keyed(OLD_KEY),
      () => startProduction(cluster, "own"),
    );
    const p1 = cluster.at("p1");
    mover.disk.remove(FILE);
    await mover.restart({
      ...keyed(NEW_KEY),
      start_join: [],
      retry_join: ["10.0.0.99"],
    });
    await cluster.pause(60_000);
    await mover.serf("join", p1.machine.ip);
    await cluster.pause(120_000);
    assert.match(mover.log, SET_ASIDE);
    for (const { disk } of [mover, p1]) {
      assert.equal(disk.readText(FILE), undefined);
    }
  },
);

const HARMLESS: Readonly<
  Record<
    string,
    (cluster: VirtualCluster, site: readonly VirtualMember[]) => Promise<void>
  >
> = {
  async "a new key for the whole site"(cluster, site) {
    for (const each of site) await each.restart(keyed(NEW_KEY));
    await cluster.start(["new"], keyed(NEW_KEY));
  },
  async "new machines that join the only one, which has a new key"(
    cluster,
    [first],
  ) {
    await first?.restart(keyed(NEW_KEY));
    await cluster.pause(5_000);
    await cluster.start(["new", "other"], keyed(NEW_KEY));
  },
  async "a restore among new machines that have had a push"(
    cluster,
    [first],
  ) {
    const [fresh] = await cluster.start(["new", "other"], keyed(OLD_KEY));
    await push(fresh, "app", "staging\n");
    await first?.restart();
  },
  async "a restore under a new key, after a push to new machines"(
    cluster,
    [first],
  ) {
    const [fresh] = await cluster.start(["new", "other"], keyed(NEW_KEY));
    await cluster.pause(60_000);
    await push(fresh, "app", "staging\n");
    await first?.restart(keyed(NEW_KEY));
  },
  async "a new key that one machine gets much later"(cluster, [first, last]) {
    await first?.restart(keyed(NEW_KEY));
    await cluster.start(["new"], keyed(NEW_KEY));
    await cluster.pause(60_000);
    await first?.stop("SIGINT");
    await last?.restart(keyed(NEW_KEY));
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
  async "a rotation, after which one machine returns to new ones"(
    cluster,
    [first],
  ) {
    assert.ok(first);
    const settings = { ...USER, encrypt_key: "", keyring_file: "/tmp/keys" };
    first.disk.writeText("/tmp/keys", JSON.stringify([OLD_KEY]), 0o600);
    await first.restart(settings);
    await push(first, "own", "new\n");
    await first.serf("keys", `-install=${NEW_KEY}`);
    await first.serf("keys", `-use=${NEW_KEY}`);
    assert.equal((await first.serf("keys", `-remove=${OLD_KEY}`)).code, 0);
    await first.stop("SIGINT");
    await cluster.start(["new"], keyed(NEW_KEY));
    await cluster.pause(5_000);
    await first.restart();
  },
};

for (const [what, story] of Object.entries(HARMLESS)) {
  testVirtual(`no file is lost by ${what}`, async (cluster) => {
    await story(cluster, await stoppedSite(cluster, keyed(OLD_KEY)));
    await cluster.pause(120_000);
    assert.equal(cluster.at("new").disk.readText(FILE), "staging\n");
    assert.equal(await shown(cluster.at("new"), "secret"), "of staging\n");
    for (const { log } of cluster.members) assert.doesNotMatch(log, SET_ASIDE);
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
      await cluster.pause(300_000);
      for (const { name, log } of all) {
        assert.equal(fleet.fileOf(name), "6");
        assert.doesNotMatch(log, SET_ASIDE);
      }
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
    assert.match(staging.log, SET_ASIDE);
    assert.equal(production.disk.readText(FILE), "staging\n");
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
