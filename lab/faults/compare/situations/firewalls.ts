/** Firewalls, proxies and brief partitions between members whose processes all keep running. */

import { Process } from "../../../../test/tools/process.ts";
import { pause } from "../../../../test/tools/until.ts";
import type { Machine } from "../machine.ts";
import type { Site } from "../site.ts";
import type { Situation } from "../situation.ts";

const RESET = [
  "meta l4proto tcp reject with tcp reset",
  "meta l4proto udp reject",
];

/** Puts the same rules on some machines twice, for 2 s each time, as a reload of a firewall may. */
async function refuseTwice(
  machines: readonly Machine[],
  hook: "input" | "output",
  ...rules: string[]
): Promise<void> {
  for (let i = 0; i < 2; i++) {
    await Promise.all(machines.map((each) => each.filter(hook, ...rules)));
    await pause(2_000);
    await Promise.all(machines.map((each) => each.unfilter()));
    await pause(6_000);
  }
}

async function refuseAtMember(site: Site, ...rules: string[]): Promise<void> {
  const [, , , a4] = await site.cluster("a1", "a2", "a3", "a4");
  await refuseTwice([a4], "input", ...rules);
}

/** A sidecar that accepts every connection for the agent, and closes those that are idle for 3 s. */
function startProxy(machine: Machine): () => void {
  const { pid } = new Process([
    "setsid",
    "socat",
    "-T3",
    "TCP-LISTEN:15006,fork,reuseaddr",
    "TCP:127.0.0.1:7946",
  ], { through: machine.namespace.enter });
  // With its group, which has a process for each connection.
  return () => Deno.kill(-pid, "SIGKILL");
}

/** The member that an agent has first suspected since this line of its log. */
function suspectOf(
  observer: Machine,
  line: number,
  machines: readonly Machine[],
): Machine | undefined {
  const node = /Suspect (\S+) has failed/.exec(
    observer.lines.slice(line).join("\n"),
  )?.[1];
  return machines.find((each) => each.node === node);
}

export const FIREWALLS: readonly Situation[] = [
  {
    name: "reject-senders",
    title: "the senders' firewalls refuse for 2 s",
    isQuick: true,
    async play(site) {
      const [a1, a2, a3, a4] = await site.cluster("a1", "a2", "a3", "a4");
      await refuseTwice(
        [a1, a2, a3],
        "output",
        `ip daddr ${a4.ip} meta l4proto { tcp, udp } reject`,
      );
    },
  },
  {
    name: "reject-reset",
    title: "a member's firewall refuses for 2 s, with resets",
    play: (site) => refuseAtMember(site, ...RESET),
  },
  {
    name: "reject-icmp",
    title: "a member's firewall refuses for 2 s, with ICMP",
    play: (site) => refuseAtMember(site, "meta l4proto { tcp, udp } reject"),
  },
  {
    name: "reject-new",
    title: "a member's firewall refuses new flows for 2 s",
    play: (site) =>
      refuseAtMember(site, "ct state established accept", ...RESET),
  },
  {
    name: "reject-pair",
    title: "one of two members refuses for 2 s, with resets",
    async play(site) {
      const [, a2] = await site.cluster("a1", "a2");
      await refuseTwice([a2], "input", ...RESET);
    },
  },
  {
    name: "reject-mixed",
    title: "the firewall of a member with HashiCorp's agent refuses for 2 s",
    async play(site) {
      const machines = await site.machines("a1", "a2", "a3", "a4");
      machines[3].program = site.programs.hashicorp;
      await site.start(machines);
      await refuseTwice([machines[3]], "input", ...RESET);
    },
  },
  {
    name: "sidecar",
    title: "a sidecar closes idle connections, and restarts",
    async play(site) {
      const [a1, a2, a3] = await site.machines("a1", "a2", "a3");
      const redirect =
        "type nat hook prerouting priority -100; tcp dport 7946 redirect to :15006;";
      await a3.shell(`nft 'table ip mesh { chain inbound { ${redirect} }; }'`);
      const stopProxy = startProxy(a3);
      await site.start([a1, a2, a3]);
      await pause(4_000);
      stopProxy();
      await pause(3_000);
      startProxy(a3);
      await site.event(a1);
      await pause(4_000);
      await a3.stop("SIGKILL");
      await site.sees(a1, a3, "failed");
    },
  },
  {
    name: "only-tcp",
    title: "only TCP reaches a member",
    // Only push/pull brings the event, after a random part of its interval.
    timeoutSeconds: 65,
    async play(site) {
      const [a1, , a3] = await site.cluster("a1", "a2", "a3");
      await a3.filter("input", "meta l4proto udp drop");
      await site.event(a1);
      await pause(12_000);
    },
  },
  {
    name: "udp-forbidden",
    title: "a member may not send UDP",
    timeoutSeconds: 65,
    async play(site) {
      const [, , a3] = await site.cluster("a1", "a2", "a3");
      await a3.filter("output", "meta l4proto udp drop");
      await site.event(a3);
      await pause(12_000);
    },
  },
  {
    name: "short-cuts",
    title: "cuts of 3 s, each of a member that the last one suspects",
    promises: ["failed"],
    async play(site) {
      // While a member is cut off, its suspicions reach no other member, so they are not refuted.
      const machines = await site.cluster("a1", "a2", "a3", "a4", "a5", "a6");
      let victim = machines[0];
      for (let i = 0; i < 8; i++) {
        const line = victim.lines.length;
        site.cut(victim);
        await pause(3_000);
        site.heal();
        await pause(2_000);
        victim = suspectOf(victim, line, machines) ?? victim;
      }
    },
  },
];
