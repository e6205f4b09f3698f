/**
 * Faults of the network between real agents, three of ours and two of
 * HashiCorp's. The tests check the promises to users during each fault, and the
 * time to recover afterwards. Each fault lasts until it has affected a number
 * of packets.
 *
 * Lost, late, repeated and changed packets are for the simulator.
 */

import assert from "node:assert/strict";
import type { EventRecord } from "../tools/e2e/rpc_probe.ts";
import { FIVE, type Host, type Lan, testLan } from "../tools/faults/lan.ts";

/**
 * How long gossip, or the exchange of states behind it, may take to bring an
 * event.
 */
const EVENT_DEADLINE_MS = 120_000;
/** A fault has hit what it should by then. */
const FAULT_DEADLINE_MS = 120_000;
/**
 * Five members call a dead one failed within 4 s of suspicion by several, 24 s
 * by one alone; finding it takes a round of probes.
 */
const FAILED_DEADLINE_MS = 90_000;
/**
 * A healed link is found again: a reconnect every two seconds, and gossip; or
 * what gossip missed, with an exchange of states.
 */
const HEAL_DEADLINE_MS = 120_000;

/** The members that were called failed, and whether they came back. */
interface Failures {
  readonly by: Host;
  readonly records: readonly EventRecord[];
}

async function watchFailures(lan: Lan): Promise<Failures[]> {
  return await Promise.all(lan.hosts.map(async (by) => ({
    by,
    records: await lan.watch(by, "member-failed"),
  })));
}

/** The members that any agent has called failed. */
function failedOf(failures: readonly Failures[]): string[] {
  return failures.flatMap(({ by, records }) =>
    records.flatMap(({ Members = [] }) =>
      Members.map(({ Name }) => `${Name} by ${by.name}`)
    )
  );
}

testLan("faults of the network: five agents", FIVE, async (lan, step) => {
  const failures = await watchFailures(lan);
  const userEvents = await Promise.all(
    lan.ours().map((host) => lan.watch(host, "user")),
  );
  /** Ours all have the event, once. */
  const allReceive = async (name: string) => {
    for (const [i, records] of userEvents.entries()) {
      const count = () => records.filter(({ Name }) => Name === name).length;
      const who = lan.ours()[i]?.name;
      await lan.until(
        `${who} receives ${name}`,
        () => count() > 0,
        EVENT_DEADLINE_MS,
      );
      assert.equal(count(), 1, `${who} receives ${name} once`);
    }
  };
  /** The cluster is whole, and was all the time. */
  const noneFailed = async () => {
    await lan.allSeeAll(HEAL_DEADLINE_MS);
    assert.deepEqual(failedOf(failures), []);
  };
  const [a1, a2, a3, b1] = lan.hosts as [Host, Host, Host, Host];

  await step("one agent hears no UDP: TCP keeps it alive", async () => {
    const { length } = a1.output;
    using blocked = lan.fault(a3, "block udp");
    const warning = "Was able to connect to a3 over TCP but UDP probes failed";
    await lan.until(
      "a1 and a2 say so",
      () =>
        a1.output.slice(length).includes(warning) &&
        a2.output.includes(warning),
      FAULT_DEADLINE_MS,
    );
    assert.ok(blocked.hits() >= 2);
    await noneFailed();
  });

  await step(
    "no TCP at all: gossip goes on, joins say what is wrong",
    async () => {
      using refused = lan.faults("refuse tcp");
      await lan.event(b1, "without-tcp");
      await allReceive("without-tcp");
      for (const host of [a1, b1]) {
        const { code, text } = await lan.command(host, host.kind, [
          "join",
          a2.ip,
        ]);
        assert.equal(code, 1);
        assert.match(
          text,
          new RegExp(
            `dial tcp ${
              a2.ip.replaceAll(".", "\\.")
            }:7946: connect: connection refused`,
          ),
          host.name,
        );
      }
      assert.ok(refused.hits() >= 2);
      await noneFailed();
    },
  );

  await step("one link deaf in one direction: others relay", async () => {
    using toTheirs = lan.fault(a1, `block all to ${b1.ip}`);
    using toOurs = lan.fault(a2, `block all from ${a3.ip}`);
    await lan.until(
      "both have lost packets",
      () => toTheirs.hits() >= 8 && toOurs.hits() >= 8,
      FAULT_DEADLINE_MS,
    );
    await noneFailed();
  });

  await step("links that take 1,280 bytes: full packets arrive", async () => {
    for (const host of lan.hosts) host.machine.ip("link set eth0 mtu 1280");
    const names: string[] = [];
    const fragments = () => {
      const file = a1.machine.mustRun("cat", "/proc/net/snmp");
      const [head, row] = [...file.matchAll(/^Ip: (.*)$/gm)]
        .map(([, text]) => text?.split(" ") ?? []);
      return Number(row?.[head?.indexOf("FragCreates") ?? -1]);
    };
    await lan.until(
      "packets were longer than the links take",
      async () => {
        // All at once, and nothing that could be compressed: packets get full,
        // if all come between two ticks of gossip.
        const batch = Array.from(
          { length: 12 },
          (_, i) => `small-${names.length + i}`,
        );
        names.push(...batch);
        await Promise.all(batch.map(async (name) => {
          const bytes = crypto.getRandomValues(new Uint8Array(300));
          const payload = bytes.toBase64();
          const args = ["event", "-coalesce=false", name, payload];
          const { code, text } = await lan.command(a1, "hashicorp", args);
          assert.equal(code, 0, text);
        }));
        await Promise.all(batch.map(allReceive));
        return fragments() > 0;
      },
      FAULT_DEADLINE_MS,
    );
    for (const name of names) await allReceive(name);
    for (const host of lan.hosts) host.machine.ip("link set eth0 mtu 1500");
    await noneFailed();
  });

  await step(
    "cut off entirely, an agent fails for all others",
    async () => {
      using cut = lan.fault(a3, "block all");
      const others = lan.hosts.filter((host) => host !== a3);
      await lan.allSee(others, a3, "failed", FAILED_DEADLINE_MS);
      assert.ok(cut.hits() >= 2);
    },
  );

  await step("connected again, all are alive for all", async () => {
    await lan.allSeeAll(HEAL_DEADLINE_MS);
    await lan.event(b1, "healed");
    await allReceive("healed");
  });
});
