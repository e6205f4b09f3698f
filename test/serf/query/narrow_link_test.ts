/**
 * Outputs over a slow link with a long queue, in virtual time. The packets of seven members
 * to the originator pass one queue. Two more members are beside the originator.
 */

import assert from "node:assert/strict";
import { SerfEngine } from "../../../lib/serf/engine.ts";
import { outputOf, prints, ResultCluster } from "./result_cluster.ts";

const OUTPUT_BYTES = 60_000;
/** How many members are at the originator's end of the link, with the originator. */
const NEAR = 3;
/** The headers of IP and UDP. */
const HEADER_BYTES = 28;

interface Link {
  readonly kbitPerSecond: number;
  readonly queueMs: number;
  readonly roundTripMs: number;
}

/** Asks all members, and measures the traffic between the originator and those beyond the link. */
function askOver({ kbitPerSecond, queueMs, roundTripMs }: Link) {
  let freeMs = 0;
  let bytes = 0;
  let longestWaitMs = 0;
  let isNarrow = false;
  const isNear = (address: string) =>
    sim.nodes.slice(0, NEAR).some((node) => node.address === address);
  class Originator extends SerfEngine {
    override drain() {
      const outputs = super.drain();
      for (const output of outputs) {
        if (output.kind !== "packet" || !isNarrow || isNear(output.to)) {
          continue;
        }
        bytes += output.bytes.length + HEADER_BYTES;
      }
      return outputs;
    }

    override handlePacket(from: string, packet: Uint8Array, nowMs: number) {
      if (!isNarrow || isNear(from)) {
        return super.handlePacket(from, packet, nowMs);
      }
      bytes += packet.length + HEADER_BYTES;
      if (freeMs - nowMs > queueMs) return;
      freeMs = Math.max(freeMs, nowMs) +
        8 * (packet.length + HEADER_BYTES) / kbitPerSecond;
      longestWaitMs = Math.max(longestWaitMs, freeMs - nowMs);
      sim.after(
        freeMs - nowMs,
        () =>
          sim.call(originator, (_, ms) => super.handlePacket(from, packet, ms)),
      );
    }
  }
  const cluster = new ResultCluster(10, {
    seed: 1,
    keys: [new Uint8Array(32)],
    pathMs: (from, to) => from < NEAR === to < NEAR ? 0.25 : roundTripMs / 2,
    makeEngine: (config, seeds) =>
      new (config.swim.name === "n0" ? Originator : SerfEngine)(config, seeds),
  });
  const { sim } = cluster;
  const originator = sim.node(0);
  sim.runUntil(sim.nowMs + 20_000);
  isNarrow = true;
  let suspicions = 0;
  sim.observers.push({
    onSettled: ({ engine }) =>
      void (suspicions += (engine as SerfEngine).swim.suspectCount),
  });
  cluster.handlerOf = (name) => prints(outputOf(name, OUTPUT_BYTES));
  const { results, ms } = cluster.ask();
  const share = bytes / ((sim.nodes.length - NEAR) * OUTPUT_BYTES);
  return { results, ms, share, longestWaitMs, suspicions };
}

for (
  const link of [
    { kbitPerSecond: 128, queueMs: 2_000, roundTripMs: 40 },
    { kbitPerSecond: 512, queueMs: 2_000, roundTripMs: 300 },
    { kbitPerSecond: 512, queueMs: 100, roundTripMs: 40 },
    { kbitPerSecond: 100_000, queueMs: 100, roundTripMs: 300 },
  ]
) {
  const { kbitPerSecond, queueMs, roundTripMs } = link;
  Deno.test(`seven outputs of 60 KB over ${kbitPerSecond} kbit/s, a queue of ${queueMs} ms and a round trip of ${roundTripMs} ms arrive without a flood`, () => {
    const { results, ...measured } = askOver(link);
    const text = JSON.stringify(measured);
    for (const { node, state, output } of results) {
      assert.ok(
        state === "ok" && output === outputOf(node, OUTPUT_BYTES),
        text,
      );
    }
    assert.ok(measured.share <= 1.5, text);
    assert.ok(measured.longestWaitMs < 600, text);
    assert.equal(measured.suspicions, 0, text);
  });
}
