/**
 * `serf simulate`: estimates how fast updates spread in a cluster of a given
 * size.
 *
 * The cluster runs in this process, in virtual time, with the same engine as
 * real agents. The output compares it with the formula of the convergence
 * simulator on Serf's website.
 */

import { type CurveNeeds, curveNeeds } from "../lib/sim/runs/curves.ts";
import { measureCurves } from "../lib/sim/runs/curves.ts";
import type { GossipModel } from "../lib/sim/runs/gossip_model.ts";
import { type ProfileName, PROFILES } from "../lib/sim/mod.ts";
import { agentCommand, type Command } from "./cli/command.ts";
import {
  durationFlag,
  type Flag,
  type FlagValues,
  integerFlag,
  textFlag,
  ValueError,
} from "./cli/flags.ts";
import { formatFlag } from "./cli/format.ts";
import { monotonicMs } from "../lib/system/clock.ts";
import { simulationJson, simulationText } from "./simulate/output.ts";

/** The countdown appears only after this time. */
const COUNTDOWN_DELAY_MS = 2_000;
/** Larger clusters need more memory than most machines have. */
const NODES_MAX = 10_000;
const NODES_MIN = 3;
/**
 * A simulation that is expected to take this long prints its estimated time and
 * memory first.
 */
const LONG_SECONDS = 30;

/** Returns a flag for a fraction that is at least 0 and below 1. */
function shareFlag(help: string): Flag<number> {
  return {
    kind: "value",
    default: 0,
    read: (text) => {
      const share = text.trim() === "" ? Number.NaN : Number(text);
      if (share >= 0 && share < 1) return share;
      throw new ValueError(
        "must be at least 0 and below 1",
        "a share, such as 0.1 for 10%",
      );
    },
    help,
  };
}

const FLAGS = {
  "failed": shareFlag(`failed=0
    Share of the nodes that crash just before the event
    is sent. With 0 it is sent in a healthy cluster, and
    2% of the nodes (20 at most) crash afterwards.`),
  "fanout": integerFlag(`fanout=3
    Gossip targets per round, instead of the profile's.`),
  "format": formatFlag(),
  "interval": durationFlag(`interval=200ms
    Time between gossip rounds, instead of the profile's.`),
  "latency": durationFlag(
    `latency=1ms
    Minimum latency of a packet. A random time of up
    to the same length is added.`,
    1,
  ),
  "loss": shareFlag(`loss=0
    Share of packets that are lost, such as 0.1.`),
  "nodes": integerFlag(
    `
    Size of the cluster, up to 10000. The command says
    beforehand how much time and memory a large one needs.
    Of more than 2000 nodes, all but the last 100 know each
    other from the start.`,
    100,
  ),
  "plot": textFlag(`plot=FILE
    Also draw the curves into this file, as SVG.`),
  "profile": textFlag("Timing of all nodes: 'lan', 'wan' or 'local'.", "lan"),
  "seed": integerFlag("Random seed. The same seed gives the same result.", 1),
};

type Settings = FlagValues<typeof FLAGS>;

export const command: Command = agentCommand({
  help: `simulate [options]
    Simulates a cluster in this process. Prints how fast all nodes learn of a
    join, a user event and the failure of nodes, and how much the nodes send.
    For comparison it shows the formula of the convergence simulator on
    Serf's website, which covers only gossip.

    A quiet node gossips updates immediately. The event in a busy cluster is sent
    while all nodes gossip, and waits for the next round at each node.

    Nothing is sent, and no agent is needed. The exit code is 1 when some
    nodes did not learn of something in time.
    $ serf simulate -nodes=1000`,
  flags: FLAGS,
  needsNoAgent: true,
  takesArguments: true,

  async run(call) {
    const { terminal, values: settings } = call;
    const { seed, nodes, failed, latency, loss, plot } = settings;
    const errorText = usageError(settings, call.positionals);
    if (errorText !== undefined) return call.failUsage(errorText);
    const { getHeapStatistics } = await import("node:v8");
    const heapBytesMax = getHeapStatistics().heap_size_limit;
    const needs = curveNeeds(nodes, failed);
    const lack = memoryError(nodes, needs, heapBytesMax);
    if (lack !== undefined) return call.fail(lack);
    if (needs.seconds >= LONG_SECONDS) {
      terminal.hint(`${needsText(nodes, needs)}\n`);
    }
    const startMs = monotonicMs();
    const profile = settings.profile as ProfileName;
    const timing = {
      ...PROFILES[profile],
      ...(settings.fanout > 0 && { gossipNodes: settings.fanout }),
      ...(settings.interval > 0 && { gossipIntervalMs: settings.interval }),
    };
    const report = measureCurves({
      seed,
      nodes,
      profile,
      timing,
      link: { latencyMs: latency, jitterMs: latency, loss },
      failed,
      onPart(name, share) {
        const passedMs = monotonicMs() - startMs;
        const isLong = passedMs >= COUNTDOWN_DELAY_MS && share > 0;
        if (settings.format !== "text" || !isLong) return;
        const leftMs = passedMs * (1 - share) / share;
        terminal.showTimeLeft(`${nodes} nodes: ${name}`, leftMs);
      },
    });
    terminal.hideTimeLeft();
    if (report.formedMs === undefined) {
      return call.fail("The nodes did not all find each other in time");
    }
    const { gossipNodes: fanout, gossipIntervalMs: intervalMs } = timing;
    const model: GossipModel = { nodes, fanout, intervalMs, loss, failed };
    if (plot !== "") {
      const lost = `${(100 * loss).toFixed(0)}% of packets lost`;
      const title = `${nodes} nodes, profile ${profile}, ${lost}`;
      const { simulationPlot } = await import("./simulate/plot.ts");
      const { usingFile } = await import("../lib/system/system_error.ts");
      const picture = simulationPlot(title, model, report);
      try {
        await usingFile("open", plot, () => Deno.writeTextFile(plot, picture));
      } catch (error) {
        const { message } = error as Error;
        return call.fail(`Error writing the plot: ${message}`);
      }
    }
    call.print({
      text: simulationText(settings, model, report),
      json: simulationJson(settings, model, report),
    });
    const { join, event, busyEvent, failure } = report;
    const isComplete = [join, event, busyEvent, failure]
      .every(({ timesMs, of }) => timesMs.length === of);
    if (isComplete) return 0;
    call.terminal.repeatFailure(
      "An update has not reached all simulated members",
    );
    return 1;
  },
});

/** Returns an error message if the flags or arguments are invalid. */
function usageError(
  settings: Settings,
  positionals: readonly string[],
): string | undefined {
  const { nodes, profile, fanout } = settings;
  if (positionals.length > 0) return "This command takes no arguments.";
  if (!(nodes >= NODES_MIN && nodes <= NODES_MAX)) {
    return `The number of nodes must be from ${NODES_MIN} to ${NODES_MAX}.`;
  }
  if (!Object.hasOwn(PROFILES, profile)) return `Unknown profile: ${profile}`;
  if (fanout < 0 || fanout > nodes) {
    return "The fanout must be from 1 to the number of nodes.";
  }
  return undefined;
}

export function needsText(
  nodes: number,
  { seconds, heapBytes }: CurveNeeds,
): string {
  const time = seconds < 100
    ? `${Math.round(seconds)} seconds`
    : `${Math.round(seconds / 60)} minutes`;
  const memory = `${gigabytes(heapBytes)} of memory`;
  return `${nodes} nodes need about ${time} and ${memory}.`;
}

function gigabytes(bytes: number): string {
  return `${(bytes / 1e9).toFixed(1)} GB`;
}

/**
 * Returns an error message if the simulation would exceed the heap limit.
 * Without this check, the process would crash only after a long time. The
 * executable ignores `DENO_V8_FLAGS`, so the message names the source.
 */
export function memoryError(
  nodes: number,
  needs: CurveNeeds,
  heapBytesMax: number,
): string | undefined {
  if (needs.heapBytes <= heapBytesMax) return undefined;
  const mb = 1_000 * Math.ceil(needs.heapBytes / 1e9);
  return `${needsText(nodes, needs)} This process may use only ` +
    `${gigabytes(heapBytesMax)}. To allow more, run it in a checkout: ` +
    `DENO_V8_FLAGS=--max-old-space-size=${mb} deno task start simulate ...`;
}
