/**
 * A real agent among 2,000 imitated members: as the originator of a query, and as a member.
 *
 * Whether an originator reads fast enough depends on the machine. The simulator tests that
 * (`lab/sim/scenarios/replies_test.ts`), and `bench:crowd` measures it.
 */

import assert from "node:assert/strict";
import { parseIp } from "../../../lib/kit/address.ts";
import { EMPTY_BYTES } from "../../../lib/kit/bytes.ts";
import { QueryFlag } from "../../../lib/wire/serf_messages.ts";
import { testCluster } from "../../../test/tools/e2e/harness.ts";
import { SerfProcess } from "../../../test/tools/process.ts";
import { ANSWERED, FakeMembers } from "./members.ts";

/** Their replies are more than the agent's enlarged buffer holds. */
const MEMBERS = 2_000;
const QUERIES = 15;

testCluster(
  "a query to 2,000 members loses no reply",
  async (cluster, step) => {
    const agent = await cluster.start({
      kind: "ours",
      name: "agent",
      logLevel: "info",
    });
    const { host: hostname, port } = cluster.takeAddress();
    await using members = new FakeMembers(
      MEMBERS,
      1,
      { hostname, port },
      {
        transport: "tcp",
        hostname: agent.gossip.host,
        port: agent.gossip.port,
      },
    );
    await members.obey({ do: "exchange" });
    await cluster.eventually(
      "the agent knows all members",
      async () => (await agent.members()).size === MEMBERS + 1,
    );

    await step("serf query prints all acks and responses", async () => {
      members.waitsForAgent = true;
      const args = [...agent.rpcFlags, "-timeout=10m", ANSWERED, "900"];
      await using query = new SerfProcess(["query", ...args]);
      const counts = () =>
        [/^Ack from 'member/gm, /^Response from 'member/gm]
          .map((line) => query.stdout.match(line)?.length ?? 0);
      await cluster.eventually("all replies are printed", () => {
        assert.deepEqual(counts(), [MEMBERS, MEMBERS]);
        return true;
      });
    });

    const delaysMs: number[] = [];
    let lastId = 100;
    /** Sends queries to the agent, and notes after how long it acknowledges each. */
    const ask = async (relayFactor: number) => {
      const startMs = performance.now();
      const acked = new Set<number>();
      delaysMs.length = 0;
      members.onReply = ({ id }) => {
        if (!acked.has(id)) delaysMs.push(performance.now() - startMs);
        acked.add(id);
      };
      for (let i = 0; i < QUERIES; i++) {
        await members.send({
          kind: "query",
          ltime: BigInt(++lastId),
          id: lastId,
          filters: [],
          payload: EMPTY_BYTES,
          addr: parseIp(hostname) as Uint8Array,
          port,
          sourceNode: "member-0.example.internal",
          flags: QueryFlag.ack | QueryFlag.noBroadcast,
          timeoutNs: 600_000_000_000n,
          relayFactor,
          name: `query${lastId}`,
        });
      }
    };
    const allAcks = () =>
      cluster.eventually("all acks arrive", () => delaysMs.length === QUERIES);

    await step("the agent spreads its own acks over two seconds", async () => {
      await ask(0);
      await allAcks();
      // A busy machine only makes the delays longer.
      assert.ok(Math.max(...delaysMs) > 500, delaysMs.join());
    });

    await step("it sends the waiting acks before it exits", async () => {
      // With relays, the window is longer than 20 s.
      await ask(10);
      await cluster.prints(agent, `Received event: query: query${lastId}`);
      agent.signal("SIGTERM");
      await cluster.exitOf(agent);
      await allAcks();
    });
  },
);
