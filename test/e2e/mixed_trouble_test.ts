/**
 * Trouble that a mixed cluster must survive as one: two nodes with the same name, and packets
 * with impossible times.
 *
 * HashiCorp's agents believe every Lamport time and every incarnation, and continue from there.
 * Ours refuse impossible ones. The two kinds must stay together.
 */

import assert from "node:assert/strict";
import { EMPTY_BYTES } from "../../lib/kit/bytes.ts";
import { encodeMessage } from "../../lib/wire/messages.ts";
import type { SerfMessage } from "../../lib/wire/serf_messages.ts";
import { packetOf, sealParts } from "../hostile/traffic.ts";
import { query } from "../serf/query/queries.ts";
import { type Agent, KINDS, testCluster } from "../tools/e2e/harness.ts";

/** A vote that misses half of the members has no result, and the next comes after 30 s. */
const VOTES_DEADLINE_MS = 200_000;
const END = 2n ** 64n - 1n;
/** Its exchanges of state, by which the clocks meet again, are the most frequent. */
const profile = "local";

function messagesAt(ltime: bigint): SerfMessage[] {
  return [
    query(ltime, 1, { name: "far" }),
    {
      kind: "userEvent",
      ltime,
      name: "far",
      payload: EMPTY_BYTES,
      coalesce: false,
    },
    { kind: "join", ltime, node: "somebody" },
  ];
}

/** Packets with 600 queries whose times lead to the end. */
function towardsTheEnd(): Uint8Array[] {
  return Array.from(
    { length: 30 },
    (_, packet) =>
      packetOf(
        Array.from(
          { length: 20 },
          (_, i) =>
            query(END - 600n + BigInt(20 * packet + i), i, { name: "far" }),
        ),
      ),
  );
}

testCluster(
  "a mixed cluster survives trouble together",
  async (cluster, step) => {
    const agents: Agent[] = [];
    for (const name of ["voter", "twin"]) {
      for (const kind of KINDS) {
        const join = agents.slice(0, 1).map(({ gossip }) => gossip.text);
        agents.push(
          await cluster.start({ kind, name: `${name}-${kind}`, join, profile }),
        );
      }
    }
    const names = agents.map(({ name }) => name).sort();
    const expected = agents.map(({ name, gossip }) => `${name}:${gossip.port}`)
      .sort().join();
    const allList = async () => {
      for (const agent of agents) {
        await cluster.eventually(
          `${agent.name} lists ${expected}`,
          async () => {
            const listed = [...(await agent.members()).values()]
              .filter(({ Status }) => Status === "alive")
              .map(({ Name, Port }) => `${Name}:${Port}`).sort().join();
            return listed === expected || listed;
          },
        );
      }
    };
    await allList();

    await step(
      "a node with the name of the other kind loses the vote",
      async () => {
        for (const [i, kind] of KINDS.entries()) {
          const name = `twin-${KINDS[1 - i]}`;
          const second = await cluster.start({ kind, name, profile });
          // How the join ends is up to chance: the vote may be over before it is.
          await second.command("hashicorp", "join", [
            agents[0]?.gossip.text ?? "",
          ]);
          const { code } = await cluster.exitOf(second, VOTES_DEADLINE_MS);
          // A supervisor must see that it did not end voluntarily.
          if (kind === "ours") assert.equal(code, 1);
          await allList();
        }
      },
    );

    // Open to the end: HashiCorp's agent may crash if a stream ends while it delivers.
    const logs = await Promise.all(
      agents.map((agent) => cluster.watch(agent, "user")),
    );
    const accusations = names.map((node, i) =>
      encodeMessage({
        kind: "suspect",
        incarnation: 2 ** 31 + 5_000 * (i + 1),
        node,
        from: "x",
      })
    );
    const attacks = {
      "times far ahead": [packetOf(messagesAt(2n ** 63n + 1_000_000n))],
      "times near the end, and at it": [
        ...towardsTheEnd(),
        packetOf(messagesAt(END)),
      ],
      "incarnations far ahead": [sealParts(accusations)],
    };
    for (const [attack, packets] of Object.entries(attacks)) {
      await step(attack, async () => {
        const at = {
          transport: "udp",
          hostname: "127.0.0.1",
          port: 0,
        } as const;
        const socket = Deno.listenDatagram(at);
        for (const bytes of packets) {
          for (const { gossip: { port } } of agents) {
            await socket.send(bytes, { ...at, port });
          }
        }
        socket.close();
        await allList();
        await Promise.all(agents.map(async (agent) => {
          await cluster.eventually(`all hear ${agent.name}`, async () => {
            const args = ["-timeout=3s", "-format=json", "load"];
            const text = await agent.succeed("ours", "query", args);
            // Sent again until all have it: one may be lost while clocks meet.
            const event = `${attack} ${agent.name}`;
            await agent.succeed("ours", "event", ["-coalesce=false", event]);
            const acks = JSON.parse(text).Acks.sort().join();
            const heard = logs.filter((log) =>
              log.userEvents(event).length > 0
            );
            return acks === names.join() && heard.length === agents.length ||
              [acks, heard.length];
          });
        }));
      });
    }
  },
  { needs: ["serf"] },
);
