/**
 * Situations with seeds, and with addresses that are reassigned from cluster `a` to cluster `b`.
 */

import { pause } from "../../../../test/tools/until.ts";
import type { Machine } from "../machine.ts";
import { randomKey } from "../keys.ts";
import type { Site } from "../site.ts";
import type { Situation } from "../situation.ts";

/** Starts a cluster `b` of two, whose second member gets the address of a machine that is gone. */
async function reuseAddress(
  site: Site,
  gone: Machine,
  settings: Machine["settings"] = {},
): Promise<Machine> {
  const [b1, b2] = await site.machines("b1", "b2");
  b1.settings = b2.settings = settings;
  await b1.start();
  // It is in its own cluster before anybody else can reach it.
  site.cut(b1, b2);
  await site.renumber([b2, Number(gone.ip.split(".").at(-1))]);
  await b2.start(b1.asSeed);
  await site.sees(b2, b1, "alive");
  site.heal();
  return b1;
}

/** Both clusters send an event every three seconds. */
async function sendInBoth(
  site: Site,
  a: Machine,
  b: Machine,
  times = 5,
): Promise<void> {
  for (let i = 0; i < times; i++) {
    await Promise.all([site.event(a), site.event(b), pause(3_000)]);
  }
}

export const FOREIGN_NODES: readonly Situation[] = [
  {
    name: "named-clusters",
    title: "a crashed member's address goes to a named cluster",
    isQuick: true,
    async play(site) {
      // HashiCorp's agent has no names for clusters. A key is its way to keep them apart.
      const guard = (name: string) =>
        site.programs.isOurs
          ? { cluster_name: name }
          : { encrypt_key: randomKey() };
      const [a1, a2, a3] = await site.machines("a1", "a2", "a3");
      a1.settings = a2.settings = a3.settings = guard("staging");
      await site.start([a1, a2, a3]);
      await a3.switchOff();
      const b1 = await reuseAddress(site, a3, guard("production"));
      await site.query(a1, "-timeout=1s");
      await sendInBoth(site, a1, b1, 3);
    },
  },
  {
    name: "seed-retired",
    title: "a retired seed's address goes to another cluster",
    isQuick: true,
    async play(site) {
      const [a1, a2] = await site.cluster("a1", "a2");
      await a1.stop("SIGINT");
      await site.sees(a2, a1, "left");
      await a1.switchOff();
      await sendInBoth(site, a2, await reuseAddress(site, a1));
    },
  },
  {
    name: "seed-withdrawn",
    title: "a withdrawn seed's address goes to another cluster",
    async play(site) {
      const [a1, a2, a3] = await site.machines("a1", "a2", "a3");
      await a3.filter("input", "drop");
      site.name("seeds.test", a1, a3);
      await a1.start();
      await a2.start("-retry-join=seeds.test");
      await pause(3_000);
      // The connection to the silent seed is still being made, for 10 s.
      site.name("seeds.test", a1);
      await pause(12_000);
      await a3.switchOff();
      await sendInBoth(site, a1, await reuseAddress(site, a3), 7);
    },
  },
  {
    name: "seed-unused",
    title: "a seed that never answered is a member of another cluster",
    knownWorse: ["foreign"],
    async play(site) {
      const [a1, a2, a3] = await site.machines("a1", "a2", "a3");
      await a1.start();
      await a2.start(a1.asSeed, a3.asSeed);
      await site.agree();
      await pause(2_000);
      await a3.switchOff();
      await sendInBoth(site, a1, await reuseAddress(site, a3));
    },
  },
  {
    name: "snapshot-stranger",
    title: "an address in the snapshot goes to another cluster",
    knownWorse: ["foreign"],
    async play(site) {
      const [a1, a2] = await site.machines("a1", "a2");
      await a2.start("-snapshot=a2.snapshot");
      await a1.start(a2.asSeed);
      await site.agree();
      await pause(2_000);
      await Promise.all([a1.stop("SIGKILL"), a2.stop("SIGTERM")]);
      await a2.startAgain();
      await pause(2_000);
      await a1.switchOff();
      await sendInBoth(site, a2, await reuseAddress(site, a1));
    },
  },
  {
    name: "seed-halves",
    title: "two halves with the same seeds start during a cut",
    promises: ["lost"],
    timeoutSeconds: 25,
    async play(site) {
      const [a1, a2, a3, a4] = await site.machines("a1", "a2", "a3", "a4");
      site.cut(a3, a4);
      for (const each of [a1, a2, a3, a4]) {
        await each.start(a1.asSeed, a3.asSeed);
      }
      await site.sees(a1, a2, "alive");
      await site.sees(a3, a4, "alive");
      await pause(11_000);
      site.heal();
    },
  },
  {
    name: "discover",
    title: "two clusters use `-discover` on one network",
    async play(site) {
      const machines = await site.machines("a1", "a2", "b1", "b2");
      for (const each of machines) {
        await each.start(`-discover=${each.cluster}`);
      }
      await site.agree();
      await sendInBoth(site, machines[0], machines[2], 2);
    },
  },
];
