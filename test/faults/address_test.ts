/**
 * Machines that get another address while their agents run, as after a new lease, on another
 * network, or in a cloud.
 */

import assert from "node:assert/strict";
import {
  type Host,
  type Place,
  testLan,
  UNBOUND,
} from "../tools/faults/lan.ts";

const DEADLINE_MS = 60_000;

const PLACES: readonly Place[] = [
  { kind: "ours", name: "a1" },
  { kind: "hashicorp", name: "b1" },
  { kind: "hashicorp", name: "b2" },
  { kind: "ours", name: "free", args: UNBOUND },
  { kind: "ours", name: "iface", args: [...UNBOUND, "-iface=eth0"] },
  { kind: "ours", name: "told" },
];

testLan("machines that get another address", PLACES, async (lan, step) => {
  const [a1, b1, b2, free, iface, told] = lan.hosts as [
    Host,
    Host,
    Host,
    Host,
    Host,
    Host,
  ];
  const other = (host: Host) => host.ip.replace(/\d+$/, (last) => `10${last}`);
  /** Whether others list it as alive there. */
  const isKnownAt = (host: Host) =>
    lan.until(`${host.name} is alive at ${host.ip}`, async () => {
      for (const witness of [a1, b1, b2]) {
        const members = await witness.members();
        const member = members.find(({ Name }) => Name === host.name);
        const ip = member?.Addr.slice(-4).join(".");
        if (member?.Status === "alive" && ip === host.ip) continue;
        return [witness.name, member?.Status, ip];
      }
      return true;
    }, DEADLINE_MS);
  const receives = async (from: Host, to: Host) => {
    const event = `from-${from.name}-to-${to.name}`;
    const records = await lan.watch(to, "user");
    await lan.event(from, event);
    await lan.until(
      `${to.name} receives ${event}`,
      () => records.some(({ Name }) => Name === event),
      DEADLINE_MS,
    );
  };

  for (const host of [free, iface]) {
    await step(`an agent moves with its machine: ${host.name}`, async () => {
      await host.renumber(other(host));
      await isKnownAt(host);
      await lan.allSeeAll(DEADLINE_MS);
      await receives(b1, host);
      await receives(host, b2);
    });
  }

  await step(
    "an agent that was told its address says once that it is lost",
    async () => {
      const { ip } = told;
      const warnings = () =>
        told.output.split(`This machine has no ${ip} any more`).length - 1;
      await told.renumber(other(told));
      await lan.until("it says so", () => warnings() > 0, DEADLINE_MS);
      await lan.allSee([a1, b1], told, "failed", DEADLINE_MS);
      await told.renumber(ip);
      await isKnownAt(told);
      await lan.allSeeAll(DEADLINE_MS);
      assert.equal(warnings(), 1, told.output);
    },
  );
});
