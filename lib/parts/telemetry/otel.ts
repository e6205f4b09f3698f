/**
 * Hands the metrics of an agent to the OpenTelemetry exporter of the runtime.
 *
 * The runtime has one when the `OTEL_DENO` variable is `true`. It sends OTLP, and
 * is configured by the standard variables of OpenTelemetry. Names and units are
 * those of `docs/internals/metrics.md`; a sample is a histogram.
 *
 * Each data point has the name of the member as the `node` attribute. It cannot be an attribute of
 * the OpenTelemetry resource, because the runtime fixes the resource before the agent knows its
 * name.
 *
 * Source: OpenTelemetry specification, "Metrics API"; Deno, "OpenTelemetry".
 */

import type { Metric, MetricKind, Metrics } from "../../kit/metrics.ts";

/** The parts of OpenTelemetry's `Meter` that we use. */
interface Meter {
  createCounter(name: string, options: InstrumentOptions): Instrument;
  createGauge(name: string, options: InstrumentOptions): Instrument;
  createHistogram(name: string, options: InstrumentOptions): Instrument;
}

interface InstrumentOptions {
  readonly description: string;
  readonly unit: string;
}

interface Instrument {
  add?(value: number, attributes?: Readonly<Record<string, string>>): void;
  record?(value: number, attributes?: Readonly<Record<string, string>>): void;
}

const CREATORS = {
  counter: "createCounter",
  gauge: "createGauge",
  sample: "createHistogram",
} as const satisfies Record<MetricKind, keyof Meter>;

/** Source: The Unified Code for Units of Measure, which OpenTelemetry uses. */
const UNITS = { "": "", "bytes": "By", "ms": "ms" } as const;

/** The characters that OpenTelemetry refuses in the name of an instrument. */
const REFUSED_IN_NAMES = /[^\w./-]/gu;
const NAME_LENGTH_MAX = 255;
/** How often we scan for metrics that have never changed, and so were never exported, ms. */
const UNCHANGED_EVERY_MS = 10_000;

/**
 * Exports every change from now on, and the counters and gauges that have not changed yet.
 *
 * @param node the name of this member
 * @returns a function that ends the export
 */
export function exportMetrics(metrics: Metrics, node: string): () => void {
  const meter: Meter = Deno.telemetry.meterProvider.getMeter("serf");
  const recorders = new WeakMap<Metric, Recorder>();
  const record = (metric: Metric, value: number): void => {
    const recorder = recorders.get(metric) ?? recorderOf(meter, metric, node);
    recorders.set(metric, recorder);
    recorder(value);
  };
  // Parts of the agent add their metrics when they open, which may be much later.
  const recordUnchanged = (): void => {
    for (const reading of metrics.read()) {
      if ("value" in reading && !recorders.has(reading.metric)) {
        record(reading.metric, reading.value);
      }
    }
  };
  recordUnchanged();
  const timer = setInterval(recordUnchanged, UNCHANGED_EVERY_MS);
  const unsubscribe = metrics.subscribe(record);
  return () => {
    clearInterval(timer);
    unsubscribe();
  };
}

/** Takes the increment of a counter, or the value of a gauge or a sample. */
type Recorder = (value: number) => void;

/**
 * Creates the instrument for a metric.
 *
 * Metric names contain the names of events and handlers, and the runtime silently drops an
 * instrument with an invalid name. So invalid characters become `_`, and the `metric` attribute
 * keeps the original name.
 */
function recorderOf(meter: Meter, metric: Metric, node: string): Recorder {
  const { kind, unit, meaning, labels } = metric;
  const name = metric.name.replace(REFUSED_IN_NAMES, "_").slice(
    0,
    NAME_LENGTH_MAX,
  );
  const options = { description: meaning, unit: UNITS[unit] };
  const instrument = meter[CREATORS[kind]](name, options);
  const attributes = {
    ...labels,
    ...(name !== metric.name && { metric: asciiText(metric.name) }),
    node: asciiText(node),
  };
  return kind === "counter"
    ? (value) => instrument.add?.(value, attributes)
    : (value) => instrument.record?.(value, attributes);
}

/** Deno 2.9.6 garbles letters such as `ö` in attributes, so we write them as in a URL. */
function asciiText(text: string): string {
  return text.toWellFormed().replace(/[^ -~]+/g, encodeURIComponent);
}
