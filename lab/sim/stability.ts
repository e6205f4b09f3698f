/** Prints the table of `deno task lab sim --scenario stability`. */

import { printTableHead, printTableRow } from "./printing.ts";
import {
  type Changes,
  measureStability,
  type StabilityOptions,
  TROUBLES,
} from "./scenarios/stability.ts";

/** @returns whether no healthy member was ever suspected, or left out of a view */
export function runStability(
  options: Omit<StabilityOptions, "trouble">,
): boolean {
  let isGood = true;
  printTableHead([
    `${options.nodes} members, ${options.minutes} min`,
    "changes per troubled member, as members are: mean / most",
    "in views",
    "changes of healthy members in views",
    "fewest members in a view",
    "healthy suspects",
    "packets, bytes per node and second",
    "busiest node and second",
  ]);
  const changes = ({ mean, most }: Changes) => `${mean.toFixed(1)} / ${most}`;
  for (const trouble of TROUBLES) {
    const report = measureStability({ ...options, trouble });
    const { members, views } = report;
    isGood &&= views.healthy === 0 && report.suspects === 0;
    printTableRow([
      trouble,
      changes(members),
      changes(views),
      views.healthy,
      `${report.fewest.toFixed(1)} %`,
      report.suspects,
      `${report.packets.toFixed(1)}, ${report.bytes.toFixed(0)}`,
      `${report.busiestPackets}, ${report.busiestBytes}`,
    ]);
  }
  if (!isGood) {
    console.error("A healthy member was suspected, or has left a view.");
  }
  return isGood;
}
