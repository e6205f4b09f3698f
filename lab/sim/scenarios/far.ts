/**
 * Checks whether members on high-latency or temporarily slow links keep receiving traffic, and
 * measures what an idle cluster sends meanwhile. One of six members is behind the link.
 */

import { Random } from "../../../lib/kit/random.ts";
import type { SwimConfig } from "../../../lib/swim/config.ts";
import { SilenceRun } from "./silence.ts";

const NODES = 6;
const FAR_NODE = NODES - 1;
const NEAR_MS = 0.25;
const WATCHED_MS = 120_000;

/** The round trip of the link at an instant, ms. */
type Link = (nowMs: number, random: Random) => number;

export const LINKS: Readonly<Record<string, Link>> = {
  "150 ms": () => 150,
  "450 ms": () => 450,
  "700 ms": () => 700,
  "mobile, 200 to 800 ms": (_, random) => 200 + random.below(600),
  "40 ms, and 800 ms for 3 s in 10": (nowMs) =>
    nowMs % 10_000 < 3_000 ? 800 : 40,
  "40 ms, and 1.5 s for 3 s in 10": (nowMs) =>
    nowMs % 10_000 < 3_000 ? 1_500 : 40,
};

export interface FarOutcome {
  /** How often any member was taken out of traffic at any other. */
  readonly removals: number;
  /** How many suspicions the members have refuted. */
  readonly suspicions: number;
  /** What all members have sent together, in packets and streams. */
  readonly bytesPerSecond: number;
  readonly dialsPerSecond: number;
}

export function playFar(
  seed: number,
  link: Link,
  swim: Partial<SwimConfig> = {},
): FarOutcome {
  const random = new Random(seed);
  let nowMs = () => 0;
  const run = new SilenceRun({
    seed,
    nodes: NODES,
    settings: { swim },
    pathMs: (from, to) =>
      from === FAR_NODE || to === FAR_NODE
        ? link(nowMs(), random) / 2
        : NEAR_MS,
  });
  const { cluster } = run;
  nowMs = () => cluster.nowMs;
  const totals = () => {
    const sum = { bytes: 0, dials: 0, incarnations: 0 };
    for (const { traffic, engine, name } of cluster.nodes) {
      sum.bytes += traffic.bytesOut + traffic.streamBytesOut;
      sum.dials += traffic.streamsOut;
      sum.incarnations += engine?.swim.member(name)?.incarnation ?? 0;
    }
    return sum;
  };
  const before = totals();
  run.wait(WATCHED_MS);
  const after = totals();
  return {
    removals: run.removals.length,
    suspicions: after.incarnations - before.incarnations,
    bytesPerSecond: 1_000 * (after.bytes - before.bytes) / WATCHED_MS,
    dialsPerSecond: 1_000 * (after.dials - before.dials) / WATCHED_MS,
  };
}
