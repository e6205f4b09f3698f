/** Machines that lose their address, get another one, or have several. */

import { pause } from "../../../../test/tools/until.ts";
import type { Machine } from "../machine.ts";
import type { Site } from "../site.ts";
import type { Situation } from "../situation.ts";

/** Long enough for our agent to look for another address, and too short for a failure. */
const GAP_MS = 4_000;

/** The third of three machines is without its address for a moment, as when a lease is late. */
async function loseAddress(
  site: Site,
  addOther: (machine: Machine) => Promise<void>,
  ...flags: string[]
): Promise<void> {
  const [a1, a2, a3] = await site.machines("a1", "a2", "a3");
  await site.start([a1, a2, a3], () => flags);
  await addOther(a3);
  await a3.removeAddress();
  await pause(GAP_MS);
  await a3.addAddress();
  await pause(8_000);
  await site.event(a1);
}

export const ADDRESSES: readonly Situation[] = [
  {
    name: "address-gap-pods",
    title: "address gone for 4 s, beside a bridge for pods",
    play: (site) =>
      loseAddress(
        site,
        (machine) => machine.addInterface("cni0", "10.244.3.1/24"),
      ),
  },
  {
    name: "address-gap-vpn",
    title: "address gone for 4 s, beside a VPN",
    isQuick: true,
    play: (site) =>
      loseAddress(
        site,
        (machine) => machine.addInterface("tailscale0", "100.64.0.3/32"),
      ),
  },
  {
    name: "address-gap-ipv6",
    title: "address gone for 4 s, `-iface` has IPv6, too",
    play: (site) =>
      loseAddress(
        site,
        (machine) => machine.shell("ip addr add fd63::3/64 dev eth0 nodad"),
        "-iface=eth0",
      ),
  },
  {
    name: "address-gap-link-local",
    title: "address gone for 4 s, `-iface` has 169.254.x",
    play: (site) =>
      loseAddress(
        site,
        (machine) => machine.shell("ip addr add 169.254.7.3/16 dev eth0"),
        "-iface=eth0",
      ),
  },
  {
    name: "address-moved",
    title: "new address, among HashiCorp's agents",
    promises: ["lost"],
    async play(site) {
      const [a1, a2, a3] = await site.machines("a1", "a2", "a3");
      a1.program = a2.program = site.programs.hashicorp;
      await site.start([a1, a2, a3]);
      site.excuseFailures();
      await site.renumber([a3, 103]);
      await site.event(a1);
    },
  },
  {
    name: "address-exchanged",
    title: "two machines exchange their addresses",
    promises: ["lost"],
    async play(site) {
      const [a1, a2, a3] = await site.cluster("a1", "a2", "a3");
      site.excuseFailures();
      await site.renumber([a2, 3], [a3, 2]);
      await site.event(a1);
    },
  },
  {
    name: "address-all-new",
    title: "all get new addresses, the seed is a name",
    promises: ["lost"],
    // An agent waits for 30 to 50 s before it takes an address at which nobody answers it.
    timeoutSeconds: 100,
    async play(site) {
      const [a1, a2, a3] = await site.machines("a1", "a2", "a3");
      site.name("seed.test", a1);
      for (const each of [a1, a2, a3]) {
        await each.start("-retry-join=seed.test");
      }
      await site.agree();
      site.excuseFailures();
      await site.renumber([a1, 101], [a2, 102], [a3, 103]);
      site.name("seed.test", a1);
      await site.event(a1);
    },
  },
  {
    name: "address-after-crash",
    title: "a failed member returns at another address",
    async play(site) {
      const [a1, a2, a3] = await site.cluster("a1", "a2", "a3");
      await a3.stop("SIGKILL");
      for (const each of [a1, a2]) await site.sees(each, a3, "failed");
      await site.renumber([a3, 103]);
      await a3.startAgain();
    },
  },
  {
    name: "address-on-loopback",
    title: "a service address on `lo`, no default route",
    isQuick: true,
    async play(site) {
      const [a1, a2] = await site.machines("a1", "a2");
      await a2.shell(
        "ip route del default",
        "ip addr add 10.200.0.1/32 dev lo",
      );
      await a1.start();
      await a2.start(a1.asSeed);
    },
  },
  {
    name: "address-kubernetes",
    title: "a public address, and `kube-ipvs0`",
    promises: ["lost"],
    timeoutSeconds: 10,
    async play(site) {
      const [a1, a2] = await site.machines("a1", "a2");
      for (const [i, each] of [a1, a2].entries()) {
        await each.removeAddress();
        // HashiCorp's agent would refuse an address that is reserved for documentation.
        each.ip = `203.0.114.${i + 1}`;
        await each.shell(
          `ip addr add ${each.ip}/24 dev eth0`,
          "ip route add default via 203.0.114.254",
        );
        await each.addInterface("kube-ipvs0", "10.96.0.1/32");
      }
      await a1.start();
      await a2.start(a1.asSeed);
    },
  },
  {
    name: "address-temporary",
    title: "temporary and deprecated IPv6 addresses",
    promises: ["lost"],
    timeoutSeconds: 10,
    async play(site) {
      const [a1, a2] = await site.machines("a1", "a2");
      for (const [i, each] of [a1, a2].entries()) {
        await each.removeAddress();
        each.ip = `fd63::${i + 1}`;
      }
      await a1.shell(
        "echo 2 > /proc/sys/net/ipv6/conf/eth0/use_tempaddr",
        "ip addr add fd63::1/64 dev eth0 nodad mngtmpaddr",
      );
      await a2.shell(
        "ip addr add fd63::2/64 dev eth0 nodad",
        "ip addr add fd99::2/64 dev eth0 nodad preferred_lft 0",
      );
      // The kernel checks that the temporary address is free.
      await pause(3_000);
      await a1.start();
      await a2.start(a1.asSeed);
    },
  },
  {
    name: "address-families",
    title: "members with IPv4 and with IPv6 addresses",
    async play(site) {
      const [a1, a2, a3] = await site.machines("a1", "a2", "a3");
      for (const [i, each] of [a1, a2, a3].entries()) {
        await each.shell(`ip addr add fd63::${i + 1}/64 dev eth0 nodad`);
      }
      a2.ip = "fd63::2";
      await a1.start(`-advertise=${a1.ip}`);
      await a2.start("-bind=[::]:7946", "-advertise=[fd63::2]:7946", a1.asSeed);
      await a3.start(`-bind=${a3.ip}`, a1.asSeed);
      await site.agree();
      await site.event(a3);
      await pause(12_000);
    },
  },
];
