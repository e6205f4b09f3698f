/** The output of `serf simulate`, for people and for programs. */

import { formatDuration } from "../../lib/kit/duration.ts";
import {
  type Curve,
  type CurveReport,
  reachedMs,
  shareAt,
} from "../../lib/sim/runs/curves.ts";
import {
  type GossipModel,
  modelBytesPerSecond,
  modelMs,
  modelShare,
} from "../../lib/sim/runs/gossip_model.ts";
import type { JsonValue } from "../../lib/kit/json_writer.ts";

/** The settings of the simulation that the formula does not have. */
export interface Simulated {
  readonly profile: string;
  readonly seed: number;
}

/** The maximum number of rows of a curve in the text output. */
const ROWS_MAX = 24;
/** The width of the bar at 100 %. */
const BAR_WIDTH = 30;
/**
 * The formula never reaches all nodes. The simulator on Serf's website stops at
 * this share.
 */
export const MODEL_CONVERGED_SHARE = 0.9999;
const SHARES = [0.5, 0.9, 0.99, 1] as const;

/**
 * How an update spreads over time, either measured or predicted by the formula.
 */
interface Spread {
  reachedMs(share: number): number | undefined;
  shareAt(ms: number): number;
  /** When the last node learned of it. */
  readonly endMs: number;
}

const measured = (curve: Curve): Spread => ({
  reachedMs: (share) => reachedMs(curve, share),
  shareAt: (ms) => shareAt(curve, ms),
  endMs: curve.timesMs.at(-1) ?? 0,
});

const byFormula = (model: GossipModel): Spread => ({
  reachedMs: (share) => modelMs(model, Math.min(share, MODEL_CONVERGED_SHARE)),
  shareAt: (ms) => modelShare(model, ms),
  endMs: modelMs(model, MODEL_CONVERGED_SHARE),
});

export function simulationText(
  { profile, seed }: Simulated,
  model: GossipModel,
  report: CurveReport,
): string {
  const { nodes, loss, failed, fanout, intervalMs } = model;
  const { crashed, quiet, falseFailures } = report;
  const join = measured(report.join);
  const event = measured(report.event);
  const busy = measured(report.busyEvent);
  const failure = measured(report.failure);
  const formula = byFormula(model);
  const times = (name: string, { reachedMs }: Spread) =>
    name.padEnd(18) +
    SHARES.map((share) => timeText(reachedMs(share)).padStart(8)).join("");
  const gossipMs = Math.max(
    ...[join, event, busy].map(({ reachedMs }) => reachedMs(0.9) ?? 0),
    modelMs(model, 0.99),
  );
  const seconds = stepsMs(failure.endMs, 1_000);
  const firstMs = report.failure.timesMs[0] ?? 0;
  const crashes = failed > 0
    ? `${percentText(failed)} of nodes crashed`
    : `${crashed} ${crashed === 1 ? "node" : "nodes"} crashed after the events`;
  const interval = formatDuration(intervalMs);
  const formulaBytes = modelBytesPerSecond(model).toFixed(0);
  return `\
${nodes} nodes, profile ${profile}: every ${interval} gossip to ${fanout} nodes,
${percentText(loss)} of packets lost, ${crashes}, seed ${seed}

Time until this share of the nodes knows of
                       50%     90%     99%     all
${times("a join", join)}
${times("an event", event)}
${times("an event, busy", busy)}
${times("  by the formula", formula)}
${times("a failure", failure)}

   time      join     event      busy   formula
${
  stepsMs(gossipMs, intervalMs)
    .map((ms) => row(ms, [join, event, busy, formula], busy)).join("\n")
}

   time   failure
${
  // Show only one row for the time before the first detection.
  seconds.filter((_, i) => (seconds[i + 1] ?? Infinity) >= firstMs)
    .map((ms) => row(ms, [failure], failure)).join("\n")
}

A quiet node sends ${quiet.packetsPerNode.toFixed(1)} packets and ${
  quiet.bytesPerNode.toFixed(0)
} bytes per second;
by the formula ${formulaBytes} bytes at most, both sent and received.
Live nodes called failed: ${falseFailures}
`;
}

/**
 * Renders the share of each curve at one time, and a bar for the curve
 * `barred`.
 */
function row(ms: number, spreads: readonly Spread[], barred: Spread): string {
  const shares = spreads.map((each) =>
    percentText(each.shareAt(ms), 1).padStart(10)
  );
  const bar = "#".repeat(Math.round(barred.shareAt(ms) * BAR_WIDTH));
  return `${timeText(ms).padStart(7)}${shares.join("")}  ${bar}`.trimEnd();
}

/**
 * Returns evenly spaced times from 0 to at least `endMs`, in at most `ROWS_MAX`
 * steps.
 */
function stepsMs(endMs: number, stepMs: number): number[] {
  const steps = Math.ceil(endMs / stepMs);
  const stride = Math.max(1, Math.ceil(steps / ROWS_MAX));
  const count = Math.ceil(steps / stride) + 1;
  return Array.from({ length: count }, (_, i) => i * stride * stepMs);
}

function timeText(ms: number | undefined): string {
  return ms === undefined ? "never" : `${(ms / 1_000).toFixed(2)}s`;
}

function percentText(share: number, digits = 0): string {
  return `${(100 * share).toFixed(digits)}%`;
}

/**
 * Builds the JSON result. Times are in milliseconds, and shares range from 0 to
 * 1.
 */
export function simulationJson(
  { profile, seed }: Simulated,
  model: GossipModel,
  report: CurveReport,
): JsonValue {
  const { nodes, loss, failed, intervalMs, fanout } = model;
  const curveJson = (curve: Curve, stepMs = intervalMs) => {
    const spread = measured(curve);
    return {
      of: curve.of,
      reached: curve.timesMs.length,
      ...percentiles(spread),
      all_ms: tenths(spread.reachedMs(1)),
      curve: pointsOf(spread, stepMs),
    };
  };
  const formula = byFormula(model);
  return {
    nodes,
    profile,
    interval_ms: intervalMs,
    fanout,
    loss,
    failed,
    seed,
    join: curveJson(report.join),
    event: curveJson(report.event),
    event_busy: curveJson(report.busyEvent),
    failure: {
      ...curveJson(report.failure, 1_000),
      first_ms: report.firstDetectionsMs.map(tenths),
    },
    formula: {
      ...percentiles(formula),
      p9999_ms: tenths(formula.endMs),
      bytes_per_second: modelBytesPerSecond(model),
      curve: pointsOf(formula, intervalMs),
    },
    quiet: rateJson(report.quiet),
    forming: rateJson(report.forming),
    formed_ms: tenths(report.formedMs),
    false_failures: report.falseFailures,
  };
}

function percentiles({ reachedMs }: Spread) {
  return {
    p50_ms: tenths(reachedMs(0.5)),
    p90_ms: tenths(reachedMs(0.9)),
    p99_ms: tenths(reachedMs(0.99)),
  };
}

function pointsOf({ endMs, shareAt }: Spread, stepMs: number) {
  return stepsMs(endMs, stepMs).map((ms) => ({ ms, share: shareAt(ms) }));
}

function rateJson(rate: CurveReport["quiet"]): JsonValue {
  return {
    packets_per_second: tenths(rate.packetsPerNode),
    bytes_per_second: tenths(rate.bytesPerNode),
  };
}

function tenths(value: number | undefined): number | null {
  return value === undefined ? null : Math.round(value * 10) / 10;
}
