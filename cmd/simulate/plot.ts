/**
 * Draws the curves of `serf simulate` as SVG: the share of nodes that have
 * received an update, over time. The time axis is logarithmic, because an event
 * takes milliseconds and a failure seconds.
 *
 * The curves differ in both colour and dash pattern, and the picture follows
 * the reader's light or dark theme.
 */

import type { Curve, CurveReport } from "../../lib/sim/runs/curves.ts";
import {
  type GossipModel,
  modelMs,
  modelShare,
} from "../../lib/sim/runs/gossip_model.ts";
import { MODEL_CONVERGED_SHARE } from "./output.ts";

const WIDTH = 800;
const HEIGHT = 420;
const LEFT = 60;
const RIGHT = WIDTH - 20;
const TOP = 70;
const BOTTOM = HEIGHT - 50;
/** The start of the time axis. No update arrives sooner. */
const FROM_MS = 1;
const MODEL_STEPS = 100;

/**
 * For each curve: its colour in the light theme, its colour in the dark theme,
 * and its dash pattern.
 */
const STYLES = [
  ["#1f6feb", "#58a6ff", "none"],
  ["#bc4c00", "#f0883e", "8 3"],
  ["#0a7f6f", "#3fc1ad", "2 3"],
  ["#8250df", "#bc8cff", "10 3 2 3"],
  ["#cf222e", "#ff7b72", "4 2"],
] as const;

type Point = readonly [ms: number, share: number];

/** Returns the SVG document. `title` describes the simulation in one line. */
export function simulationPlot(
  title: string,
  model: GossipModel,
  report: CurveReport,
): string {
  const curves: readonly (readonly [string, readonly Point[]])[] = [
    ["a join", pointsOf(report.join)],
    ["an event", pointsOf(report.event)],
    // An event that competes with other gossip.
    ["an event, busy", pointsOf(report.busyEvent)],
    // The prediction of the analytical gossip model.
    ["the formula", modelPoints(model)],
    ["a failure", pointsOf(report.failure)],
  ];
  const lastMs = Math.max(
    ...curves.flatMap(([, points]) => points.map(([ms]) => ms)),
  );
  const decades = Math.max(1, Math.ceil(Math.log10(lastMs / FROM_MS)));
  const x = (ms: number) => {
    const share = Math.log10(Math.max(ms, FROM_MS) / FROM_MS) / decades;
    return (LEFT + share * (RIGHT - LEFT)).toFixed(1);
  };
  const y = (share: number) => (BOTTOM - share * (BOTTOM - TOP)).toFixed(1);
  const ticks = Array.from({ length: decades + 1 }, (_, i) => {
    const ms = FROM_MS * 10 ** i;
    return `<path class="tick" d="M${x(ms)} ${TOP}V${BOTTOM}"/>` +
      text(x(ms), BOTTOM + 18, ms < 1_000 ? `${ms} ms` : `${ms / 1_000} s`);
  });
  const levels = [0, 0.25, 0.5, 0.75, 1].map((share) =>
    `<path class="tick" d="M${LEFT} ${y(share)}H${RIGHT}"/>` +
    text(LEFT - 24, Number(y(share)) + 4, `${100 * share}%`)
  );
  const lines = curves.map(([name, points], i) => {
    const path = points.map(([ms, share]) => `L${x(ms)} ${y(share)}`).join("");
    const at = LEFT + i * (RIGHT - LEFT) / curves.length;
    return `<g class="k${i}"><path d="M${x(FROM_MS)} ${y(0)}${path}"/>` +
      `<path d="M${at} 46h28"/></g>` +
      `<text x="${at + 34}" y="50">${name}</text>`;
  });
  const colours = (mode: 0 | 1) =>
    STYLES.map((style, i) => `.k${i} path { stroke: ${style[mode]} }`).join(
      " ",
    );
  const dashes = STYLES.map(([, , dashes], i) =>
    `.k${i} path { stroke-dasharray: ${dashes} }`
  );
  return `\
<svg xmlns="http://www.w3.org/2000/svg" viewBox="0 0 ${WIDTH} ${HEIGHT}" width="${WIDTH}" role="img">
<title>${title}</title>
<style>
text { font: 12px system-ui, sans-serif; fill: #1f2328 }
path { fill: none; stroke-width: 2 }
.tick { stroke: #d1d9e0; stroke-width: 1 }
${dashes.join("\n")}
${colours(0)}
@media (prefers-color-scheme: dark) {
text { fill: #e6edf3 } .tick { stroke: #3d444d }
${colours(1)}
}
</style>
<text x="${LEFT}" y="24">${title}</text>
${[...ticks, ...levels, ...lines].join("\n")}
${text((LEFT + RIGHT) / 2, HEIGHT - 12, "time until nodes know")}
</svg>
`;
}

/** Returns a staircase with one step for each node that receives the update. */
function pointsOf({ timesMs, of: total }: Curve): Point[] {
  return timesMs.flatMap((ms, i) =>
    [i, i + 1].map((count): Point => [ms, count / total])
  );
}

function modelPoints(model: GossipModel): Point[] {
  const endMs = modelMs(model, MODEL_CONVERGED_SHARE);
  return Array.from({ length: MODEL_STEPS }, (_, i): Point => {
    const ms = endMs * (i + 1) / MODEL_STEPS;
    return [ms, modelShare(model, ms)];
  });
}

function text(x: string | number, y: number, words: string): string {
  return `<text x="${x}" y="${y}" text-anchor="middle">${words}</text>`;
}
