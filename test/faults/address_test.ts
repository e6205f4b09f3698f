/**
 * Machines that get another address while their agents run, as after a new lease, on another
 * network, or in a cloud.
 */

import assert from "node:assert/strict";
import {
  type Host,
  type Place,
  RPC_EVERYWHERE,
  testLan,
} from "../tools/faults/lan.ts";

const DEADLINE_MS = 60_000;

const PLACES: readonly Place[] = [
  { kind: "ours", name: "a1" },
  { kind: "hashicorp", name: "b1" },
  { kind: "hashicorp", name: "b2" },
  { kind: "ours", name: "free", args: [RPC_EVERYWHERE] },
  { kind: "ours", name: "iface", args: [RPC_EVERYWHERE, "-iface=eth0"] },
  { kind: "ours", name: "told", isBound: true },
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
    lan.untilTrue(`${host.name} is alive at ${host.ip}`, async () => {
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

  // Some clients accept only the 16 bytes that HashiCorp's agent has with the default bind.
  const assertAddressBytes = async () => {
    for (const witness of [a1, b1]) {
      const members = await witness.members();
      assert.deepEqual(
        Object.fromEntries(
          members.map(({ Name, Addr }) => [Name, Addr.length]),
        ),
        { a1: 16, b1: 16, b2: 16, free: 16, iface: 4, told: 4 },
      );
    }
  };

  await step("clients get addresses in HashiCorp's form", assertAddressBytes);

  for (const host of [free, iface]) {
    await step(`an agent moves with its machine: ${host.name}`, async () => {
      await host.renumber(other(host));
      await isKnownAt(host);
      await lan.allSeeAll(DEADLINE_MS);
      await receives(b1, host);
      await receives(host, b2);
      await assertAddressBytes();
    });
  }

  await step(
    "an agent that was told its address says once that it is lost",
    async () => {
      const { ip } = told;
      const warnings = () =>
        told.output.split(`This machine no longer has ${ip}`).length - 1;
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
