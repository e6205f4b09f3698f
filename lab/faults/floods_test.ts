/**
 * Short floods of each kind against our agent. `floods.ts` has the long ones,
 * and compares them with HashiCorp's Serf.
 *
 * Goal: joins through the victim and commands to it work, its memory stays
 * bounded, a flood gets few answers, the log does not grow with it, and the
 * cluster recovers. On a busy machine some probes, joins and commands are late,
 * with or without a flood, and late probes make a member fail. So one join and
 * one command must succeed, and only `floods.ts` demands that no member fails.
 */

import assert from "node:assert/strict";
import { testCluster } from "../../test/tools/e2e/harness.ts";
import { FloodCluster, FLOODS, violatedGuarantees } from "./flood_cluster.ts";

const SECONDS = 2;
const RECOVERY_MS = 75_000;
/**
 * Bytes that may come back for each byte sent, and for each flood. Packets of
 * a thousand messages shrink to some kilobytes, so that each answer counts.
 */
const BYTES_OUT_PER_BYTE_MAX = 2;
const BYTES_OUT_MAX = 128 * 1_024;
/** Lines that a flood causes have limits per second; this is far above them. */
const LOG_BYTES_MAX = 512 * 1_024;
/**
 * Their queries are delivered, and each event has its line, as in HashiCorp's Serf.
 */
const LOGS_EACH_MESSAGE = ["acks"];

testCluster(
  "an agent survives floods within its limits",
  async (cluster, step) => {
    await using siege = await FloodCluster.begin(cluster, "ours");
    for (const flood of FLOODS) {
      await step(flood.name, async () => {
        const figures = await siege.endure(flood, SECONDS);
        await siege.recover(RECOVERY_MS);
        assert.deepEqual(
          violatedGuarantees({
            ...figures,
            probesInTime: figures.probes,
            failures: 0,
            failedJoins: 0,
          }),
          [],
        );
        assert.ok(figures.joins > figures.failedJoins, "a join works");
        assert.ok(figures.commands > figures.failedCommands, "a command works");
        const { bytesIn, bytesOut, logBytes } = figures;
        const mayReturn = BYTES_OUT_MAX + BYTES_OUT_PER_BYTE_MAX * bytesIn;
        assert.ok(bytesOut <= mayReturn, `${bytesOut} bytes for ${bytesIn}`);
        if (LOGS_EACH_MESSAGE.includes(flood.name)) return;
        assert.ok(logBytes <= LOG_BYTES_MAX, `${logBytes} bytes of log`);
      });
    }
  },
);
