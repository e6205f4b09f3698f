/** The SWIM extensions, with the scenarios that show what gets worse without each. */

import { percentile } from "../lifeguard.ts";
import {
  eventTimes,
  gapAmongUpstreamNodes,
  lastEventMissed,
  packetsPerEvent,
  reversedPairs,
  stormTimes,
} from "./event_scenarios.ts";
import {
  arrivalMissed,
  crashTime,
  failuresAfterLongCut,
  failuresInOverload,
  failuresInShortCuts,
  failuresWithLoss,
  groupsMeet,
  restartElsewhere,
  restartWithoutSeeds,
  returnThroughNewcomer,
  silenceTime,
} from "./member_scenarios.ts";
import type { Switch, Variant } from "./scenario.ts";

/** How the samples of all seeds become one figure. The first two are used for times, ms. */
export type Summary = "median" | "p90" | "mean" | "sum";

/**
 * The extensions that have a row. `replySpreading` has its own table (`lab/sim/replies.ts`). The
 * push/pulls for `addressForm` and `query` add features, and are not measured.
 */
export type Measured = Exclude<
  Switch,
  "all" | "replySpreading" | "addressForm" | "query"
>;

export interface Row {
  /** The name in `docs/internals/gossip.md`. */
  readonly title: string;
  readonly extension: Measured;
  /** What is measured. Less is better. */
  readonly measure: string;
  readonly summary: Summary;
  readonly seeds: number;
  readonly play: (take: Variant) => number[];
}

const HUNDRED = { nodes: 100 };

export const ROWS: readonly Row[] = [
  {
    title: "eager push",
    extension: "eagerPush",
    measure: "event reaches all 100 members",
    summary: "median",
    seeds: 5,
    play: (take) => eventTimes(take, HUNDRED),
  },
  {
    title: "eager push",
    extension: "eagerPush",
    measure: "event reaches all 15 members in a storm",
    summary: "median",
    seeds: 3,
    play: (take) => stormTimes(take, { nodes: 15 }),
  },
  {
    title: "ring forwarding",
    extension: "neighbours",
    measure: "event reaches all 100 members",
    summary: "p90",
    seeds: 5,
    play: (take) => eventTimes(take, HUNDRED),
  },
  {
    title: "legacy peers",
    extension: "legacyPeers",
    measure: "event reaches all 60 members, mixed",
    summary: "p90",
    seeds: 5,
    play: (take) => eventTimes(take, { nodes: 60, isMixed: true }),
  },
  {
    title: "implicit acks",
    extension: "implicitAcks",
    measure: "packets per member and event, 100 members",
    summary: "mean",
    seeds: 5,
    play: (take) => packetsPerEvent(take, HUNDRED),
  },
  {
    title: "crash detection",
    extension: "crashEvidence",
    measure: "crash detected everywhere, 12 members",
    summary: "median",
    seeds: 30,
    play: (take) => crashTime(take, { nodes: 12 }),
  },
  {
    title: "crash detection",
    extension: "crashEvidence",
    measure: "the same, mixed",
    summary: "median",
    seeds: 30,
    play: (take) => crashTime(take, { nodes: 12, isMixed: true }),
  },
  {
    title: "adaptive timeouts",
    extension: "roundTrips",
    measure: "crash detected everywhere, 12 members",
    summary: "median",
    seeds: 30,
    play: (take) => crashTime(take, { nodes: 12 }),
  },
  {
    title: "unreachability detection",
    extension: "silenceEvidence",
    measure: "silent machine gets no traffic, 15 members",
    summary: "median",
    seeds: 30,
    play: (take) => silenceTime(take, 15),
  },
  {
    title: "ring probes",
    extension: "ringProbes",
    measure: "silent machine gets no traffic, 15 members",
    summary: "p90",
    seeds: 100,
    play: (take) => silenceTime(take, 15),
  },
  {
    title: "ring probes",
    extension: "ringProbes",
    measure: "10 silent machines get no traffic, 30 members",
    summary: "median",
    seeds: 11,
    play: (take) => silenceTime(take, 30, 10),
  },
  {
    title: "resent suspicions",
    extension: "reminders",
    measure: "false positives in 360 partitions of 3 s, 8 members",
    summary: "sum",
    seeds: 30,
    play: (take) => failuresInShortCuts(take, { nodes: 8 }),
  },
  {
    title: "stale claims",
    extension: "staleClaims",
    measure: "false positives in an hour of 45 % loss, 8 members",
    summary: "sum",
    seeds: 30,
    play: (take) => failuresWithLoss(take, { nodes: 8, link: { loss: 0.45 } }),
  },
  {
    title: "reported deaths",
    extension: "reportedDeaths",
    measure: "false positives spread after 30 long isolations, 12 members",
    summary: "sum",
    seeds: 30,
    play: (take) => failuresAfterLongCut(take, { nodes: 12 }),
  },
  {
    title: "reported deaths",
    extension: "reportedDeaths",
    measure: "the same, mixed",
    summary: "sum",
    seeds: 30,
    play: (take) => failuresAfterLongCut(take, { nodes: 12, isMixed: true }),
  },
  {
    title: "own delays",
    extension: "ownDelays",
    measure: "false positives in half an hour of overload, 12 members",
    summary: "sum",
    seeds: 30,
    play: (take) => failuresInOverload(take, { nodes: 12 }),
  },
  {
    title: "refutation requests",
    extension: "prompts",
    measure: "rejoin through a new member after a leave",
    summary: "median",
    seeds: 30,
    play: returnThroughNewcomer,
  },
  {
    title: "push/pull: unknown peer",
    extension: "stranger",
    measure: "rejoin after a restart without seeds",
    summary: "median",
    seeds: 30,
    play: restartWithoutSeeds,
  },
  {
    title: "push/pull: introduction",
    extension: "introduction",
    measure: "clusters of 3 and 40 members merge",
    summary: "median",
    seeds: 20,
    play: groupsMeet,
  },
  {
    title: "push/pull: address change",
    extension: "move",
    measure: "rejoin with a new address",
    summary: "median",
    seeds: 30,
    play: restartElsewhere,
  },
  {
    title: "push/pull: digest",
    extension: "digest",
    measure: "last event recovered after a partition of 1.5 s",
    summary: "median",
    seeds: 30,
    play: (take) => lastEventMissed(take, { nodes: 7 }),
  },
  {
    title: "push/pull: member count",
    extension: "memberCount",
    measure: "new member known after a partition of 2 s, 100 members",
    summary: "median",
    seeds: 30,
    play: arrivalMissed,
  },
  {
    title: "push/pull: gap",
    extension: "gap",
    measure: "missed event recovered among HashiCorp's agents",
    summary: "median",
    seeds: 30,
    play: gapAmongUpstreamNodes,
  },
  {
    title: "event links",
    extension: "eventLinks",
    measure: "event pairs reordered, of 9,000 at 30 % loss",
    summary: "sum",
    seeds: 20,
    play: (take) => reversedPairs(take, { nodes: 15, link: { loss: 0.3 } }),
  },
];

/** Runs a row with the seeds 1 to `seeds`, and sums up its samples. */
export function figureOf(
  row: Row,
  without: readonly Switch[],
  seeds = row.seeds,
): number {
  const samples = Array.from(
    { length: seeds },
    (_, i) => row.play({ seed: i + 1, without }),
  ).flat();
  const sum = samples.reduce((total, sample) => total + sample, 0);
  switch (row.summary) {
    case "median":
      return percentile(samples, 0.5) ?? NaN;
    case "p90":
      return percentile(samples, 0.9) ?? NaN;
    case "mean":
      return sum / samples.length;
    case "sum":
      return sum;
  }
}

/** Whether the figure without an extension is clearly worse: by a tenth, and by more than 1. */
export function showsGain(withIt: number, withoutIt: number): boolean {
  return withoutIt > Math.max(1.1 * withIt, withIt + 1);
}
