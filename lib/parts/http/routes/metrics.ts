/**
 * `/metrics`, in the text format of Prometheus.
 *
 *     serf.member.join          counter     serf_member_join_total
 *     memberlist.probeNode      sample, ms  serf_memberlist_probe_node_seconds
 *     serf.events.deploy        counter     serf_events_total{name="deploy"}
 *
 * The names derive from those in `docs/internals/metrics.md`: they are put in snake case, and the
 * unit comes last. Times are in seconds. A sample becomes a summary without quantiles, so its mean
 * is the rate of its sum divided by the rate of its count.
 *
 * We do not use prom-client, because it keeps the values in a registry of its own. Ours are in
 * `Metrics`, which also feeds statsd and OpenTelemetry, so we would copy each value into a second
 * registry only to have a few lines of text formatted.
 *
 * Source: Prometheus, "Exposition formats" and "Metric and label naming".
 */

import type { Metric, Reading } from "../../../kit/metrics.ts";
import { VERSION } from "../../../kit/version.ts";
import {
  type CertificateInUse,
  certificateProblemsOf,
} from "../../certificate.ts";
import * as requests from "../../why/requests.ts";
import type { RolesReport } from "../../why/roles.ts";
import type { App } from "../app.ts";

const PROMETHEUS_TYPE = "text/plain; version=0.0.4; charset=utf-8";

const BUILD: Reading = {
  metric: {
    kind: "gauge",
    name: "serf.build_info",
    unit: "",
    meaning: "Always 1; the label has the version",
    labels: { version: VERSION },
  },
  value: 1,
};

export function addMetrics(app: App): void {
  app.add("GET", "/metrics", {
    about: "Read all metrics, in the text format of Prometheus",
    scope: "read",
    types: [PROMETHEUS_TYPE],
  }, async ({ ask }) => ({
    headers: { "Content-Type": PROMETHEUS_TYPE },
    body: prometheusText(
      [
        BUILD,
        ...roleReadings(await ask(requests.roles, undefined)),
        ...await certificateReadings(app.agent.certificates),
        ...app.agent.metrics.read(),
      ],
    ),
  }));
}

/** The exit code of `serf doctor` for each level. */
const SEVERITIES = { ok: 0, note: 0, warn: 1, fail: 2 } as const;

const ROLE_COUNTS = [
  ["servers", "Servers of the role"],
  ["serving", "Servers of the role that get traffic"],
  ["healthy", "Servers of the role that are healthy, and not drained"],
  [
    "kept",
    "Servers of the role that get traffic although they are not healthy",
  ],
] as const;

/** The summaries as gauges. They are made for each scrape, so a role that is gone has no series. */
function roleReadings({ roles, plugins }: RolesReport): Reading[] {
  const gauge = (
    name: string,
    meaning: string,
    labels: Labels,
    value: number,
  ): Reading => (
    { metric: { kind: "gauge", name, unit: "", meaning, labels }, value }
  );
  return [
    ...roles.flatMap(({ role, level, ...counts }) => [
      gauge(
        "serf.role.severity",
        "1 if a server of the role is broken, 2 if none is healthy or broken ones get traffic, else 0",
        { role },
        SEVERITIES[level],
      ),
      ...ROLE_COUNTS.map(([name, meaning]) =>
        gauge(`serf.role.${name}`, meaning, { role }, counts[name])
      ),
    ]),
    ...plugins.map(({ name, level }) =>
      gauge(
        "serf.plugin.severity",
        "1 if the plug-in has a warning, 2 if it does not work or has no healthy server, else 0",
        { plugin: name },
        SEVERITIES[level],
      )
    ),
  ];
}

/** Returns one gauge, or none for an agent without a TLS port. */
async function certificateReadings(
  certificates: ReadonlySet<CertificateInUse>,
): Promise<Reading[]> {
  if (certificates.size === 0) return [];
  const problems = await certificateProblemsOf(certificates);
  return [{
    metric: {
      kind: "gauge",
      name: "serf.certificate.severity",
      unit: "",
      meaning:
        "1 if the agent's TLS certificate expires soon, 2 if clients refuse it for its dates, else 0",
    },
    value: Math.max(0, ...problems.map(({ level }) => SEVERITIES[level])),
  }];
}

type Labels = Readonly<Record<string, string>>;

interface Family {
  readonly type: string;
  readonly help: string;
  /** The value of each series, by its name and labels as they are written. */
  readonly series: Map<string, number>;
}

/**
 * Groups of metrics that differ only in the last part of their names, which becomes a label. `unit`
 * and `help` are for metrics that are created by name, and so have neither.
 */
const GROUPS: readonly {
  readonly prefix: string;
  readonly label: string;
  readonly unit?: Metric["unit"];
  readonly help?: string;
}[] = [
  { prefix: "serf.events.", label: "name" },
  { prefix: "serf.queries.", label: "name" },
  { prefix: "serf.members.", label: "status" },
  { prefix: "serf.queue.", label: "queue" },
  { prefix: "serf.queue_dropped.", label: "queue" },
  {
    prefix: "agent.invoke.",
    label: "script",
    unit: "ms",
    help: "Duration of each run of a handler",
  },
];

/**
 * Counters that are the totals of their groups. They become the series without a label, minus what
 * the labelled series count.
 */
const TOTALS: readonly string[] = ["serf.events", "serf.queries"];
/** Counters of events beyond the limit on names. They are skipped, as the totals include them. */
const OTHERS: readonly string[] = ["serf.events_other", "serf.queries_other"];

/**
 * Formats metrics for Prometheus. Series with the same name and labels are added up.
 */
export function prometheusText(
  readings: readonly Reading[],
): string {
  const families = new Map<string, Family>();
  for (const reading of readings) {
    const { metric } = reading;
    if (OTHERS.includes(metric.name)) continue;
    const { name, labels, help, factor } = describe(metric);
    const type = metric.kind === "sample" ? "summary" : metric.kind;
    const { series } = families.get(name) ?? { series: new Map() };
    families.set(name, { type, help, series });
    const add = (key: string, value: number) =>
      series.set(key, (series.get(key) ?? 0) + value);
    if ("summary" in reading) {
      const { sum, count } = reading.summary;
      add(seriesOf(`${name}_sum`, labels), sum * factor);
      add(seriesOf(`${name}_count`, labels), count);
      continue;
    }
    add(seriesOf(name, labels), reading.value * factor);
    // Subtract it from the total, or a sum over all series would count these events twice.
    const isInTotal = TOTALS.some((each) => metric.name.startsWith(`${each}.`));
    if (isInTotal) add(name, -reading.value * factor);
  }
  return [...families].sort(([a], [b]) => a < b ? -1 : 1)
    .flatMap(([name, { type, help, series }]) => [
      `# HELP ${name} ${escapeHelp(help)}\n`,
      `# TYPE ${name} ${type}\n`,
      ...[...series].map(([key, value]) => `${key} ${value}\n`),
    ]).join("");
}

interface Description {
  readonly name: string;
  readonly labels: Labels;
  readonly help: string;
  /** The factor that converts a value into the unit of the name. */
  readonly factor: number;
}

function describe(metric: Metric): Description {
  const group = GROUPS.find(({ prefix }) => metric.name.startsWith(prefix));
  const unit = metric.unit || group?.unit || "";
  return {
    name: nameOf(group?.prefix.slice(0, -1) ?? metric.name, metric.kind, unit),
    labels: group === undefined
      ? metric.labels ?? {}
      : { [group.label]: metric.name.slice(group.prefix.length) },
    help: metric.meaning || group?.help || metric.name,
    factor: unit === "ms" ? 1 / 1_000 : 1,
  };
}

function nameOf(
  base: string,
  kind: Metric["kind"],
  unit: Metric["unit"],
): string {
  const words = base
    .replace(/([a-z])([A-Z])/g, "$1_$2")
    .replace(/[^A-Za-z0-9]+/g, "_")
    .toLowerCase()
    .replace(/_ms$/, "");
  const suffix = unit === "ms" ? "seconds" : unit;
  return [
    ...(words.startsWith("serf_") ? [] : ["serf"]),
    words,
    ...(suffix === "" || words.endsWith(`_${suffix}`) ? [] : [suffix]),
    ...(kind === "counter" ? ["total"] : []),
  ].join("_");
}

/**
 * Formats a series. A label with an empty value is left out, which means the same to Prometheus.
 */
function seriesOf(name: string, labels: Labels): string {
  const written = Object.entries(labels).filter(([, value]) => value !== "")
    .map(([label, value]) => `${label}="${escapeValue(value)}"`);
  return written.length === 0 ? name : `${name}{${written.join(",")}}`;
}

function escapeHelp(text: string): string {
  return text.replaceAll("\\", "\\\\").replaceAll("\n", "\\n");
}

function escapeValue(value: string): string {
  return escapeHelp(value.toWellFormed()).replaceAll('"', '\\"');
}
