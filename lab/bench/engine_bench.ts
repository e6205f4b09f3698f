/**
 * Benchmarks the throughput of the engine in one process.
 *
 * - Packets: the rate of one engine, including the wire layers but not the
 *   sockets. A node of a busy cluster receives tens of packets a second.
 * - Cluster: the real time of a whole simulated run (see `growthScenario`), which
 *   limits the size of clusters in tests.
 *
 * Run with `deno task bench`.
 */

import {
  handlePackets,
  makePacketWork,
  simulateCluster,
} from "./engine_workload.ts";

for (const count of [1_000, 10_000]) {
  const { length } = makePacketWork(count).packets;
  console.log(
    `${length} packets: checksum ${handlePackets(makePacketWork(count))}`,
  );

  Deno.bench(
    `one engine handles ${count} packets`,
    { group: "packets" },
    (bench) => {
      const work = makePacketWork(count);
      bench.start();
      handlePackets(work);
      bench.end();
    },
  );
}

for (const nodes of [10, 50]) {
  console.log(`${nodes} nodes: checksum ${simulateCluster(nodes)}`);

  Deno.bench(
    `a cluster of ${nodes} lives and heals`,
    { group: "cluster" },
    () => {
      simulateCluster(nodes);
    },
  );
}
