/** The table of all metrics, for docs/internals/metrics.md. */

import { readdirSync } from "node:fs";
import { type Metric, MetricSet } from "../lib/kit/metrics.ts";
import { tableText } from "./markdown.ts";

const LIB = new URL("../lib/", import.meta.url);

/** The definitions of each `MetricSet` that a file in `lib/` creates and exports. */
export async function metricDefinitions(): Promise<MetricSet["definitions"]> {
  const files = readdirSync(LIB, { recursive: true, encoding: "utf8" })
    .filter((path) => path.endsWith(".ts"))
    .map((path) => new URL(path, LIB))
    .filter((url) => Deno.readTextFileSync(url).includes("new MetricSet("));
  const modules: object[] = await Promise.all(
    files.map(({ href }) => import(href)),
  );
  return modules.flatMap(Object.values)
    .flatMap((each) => each instanceof MetricSet ? each.definitions : []);
}

export async function metricsTable(): Promise<string> {
  const rows = (await metricDefinitions()).map(({ metric }) => rowOf(metric))
    .sort(([a = ""], [b = ""]) => a < b ? -1 : 1);
  return tableText([["Name", "Kind", "Meaning"], ...rows]);
}

function rowOf({ name, labels = {}, kind, unit, meaning }: Metric): string[] {
  const shownName = [name, ...Object.values(labels)].join(".");
  return [`\`${shownName}\``, unit === "" ? kind : `${kind}, ${unit}`, meaning];
}
