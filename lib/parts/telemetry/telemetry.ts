/**
 * Collects an agent's metrics in memory, and sends them to statsd and statsite
 * if their addresses are set.
 *
 *     Metrics ──each value──▶ Telemetry ──▶ RecentMetrics ──▶ report()
 *                                       └─▶ LineSink ──▶ statsd, statsite
 *
 * It must start before the node, so that no value is missed. A gauge that has
 * not changed is repeated in each interval, because receivers forget gauges
 * without new values.
 *
 * Source: serf, `cmd/serf/command/agent/command.go` (setupAgent).
 */

import type { LogLevel } from "../../kit/log.ts";
import {
  counter,
  type Metric,
  type Metrics,
  MetricSet,
} from "../../kit/metrics.ts";
import { reportError } from "../../platform/mod.ts";
import type { RpcMetricsReport } from "../../rpc/protocol.ts";
import { openDatagrams, openStream } from "./line_connections.ts";
import { LineSink } from "./line_sink.ts";
import { MetricNames } from "./metric_name.ts";
import { RecentMetrics } from "./recent_metrics.ts";

/** The largest datagram, bytes. It fits into one Ethernet frame, as in HashiCorp's agent. */
const DATAGRAM_BYTES_MAX = 1_400;
const STREAM_WRITE_BYTES_MAX = 16_384;
const GAUGES_INTERVAL_MS = 10_000;

export const TELEMETRY_METRICS = new MetricSet({
  dropped: counter(
    "agent.metrics.dropped",
    "Lines that could not be sent to statsd or statsite. If above 0, that server is down or slow, and its figures are too low",
  ),
});

/** The receivers of metrics, each as `HOST:PORT`, or empty if there is no such receiver. */
export interface MetricReceivers {
  readonly statsdAddr: string;
  readonly statsiteAddr: string;
}

export interface TelemetryOptions extends MetricReceivers {
  readonly metrics: Metrics;
  hostname(): string;
  log(level: LogLevel, text: string): void;
  /** Shortens the interval at which gauges are repeated, for tests. */
  readonly gaugesIntervalMs?: number;
}

export class Telemetry implements AsyncDisposable {
  readonly #options: TelemetryOptions;
  #names = new MetricNames();
  readonly #recent = new RecentMetrics(this.#names);
  #receivers: MetricReceivers = { statsdAddr: "", statsiteAddr: "" };
  #sinks: readonly LineSink[] = [];
  /** The last value of each gauge. */
  readonly #gauges = new Map<Metric, number>();
  /** The gauges that were set since the last repetition, and so need none. */
  readonly #freshGauges = new Set<Metric>();
  readonly #unsubscribe: () => void;
  readonly #timer: ReturnType<typeof setInterval>;

  constructor(options: TelemetryOptions) {
    this.#options = options;
    this.sendTo(options);
    this.#unsubscribe = options.metrics.subscribe((metric, value) => {
      if (metric.kind === "gauge") {
        this.#gauges.set(metric, value);
        this.#freshGauges.add(metric);
      }
      this.#forward(metric, value);
    });
    const { gaugesIntervalMs = GAUGES_INTERVAL_MS } = options;
    this.#timer = setInterval(() => this.#repeatGauges(), gaugesIntervalMs);
  }

  /** Changes the receivers. If they are as before, their connections stay open. */
  sendTo({ statsdAddr, statsiteAddr }: MetricReceivers): void {
    const isSame = statsdAddr === this.#receivers.statsdAddr &&
      statsiteAddr === this.#receivers.statsiteAddr;
    if (isSame) return;
    for (const sink of this.#sinks) sink.close().catch(reportError);
    this.#receivers = { statsdAddr, statsiteAddr };
    const { log, metrics } = this.#options;
    const { dropped } = metrics.of(TELEMETRY_METRICS);
    const receivers = [
      ["statsite", statsiteAddr, openStream, STREAM_WRITE_BYTES_MAX],
      ["statsd", statsdAddr, openDatagrams, DATAGRAM_BYTES_MAX],
    ] as const;
    this.#sinks = receivers.filter(([, address]) => address !== "")
      .map(([name, address, open, packetBytesMax]) =>
        new LineSink({
          target: `${name} at ${address}`,
          packetBytesMax,
          connect: () => open(address),
          log,
          onDropped: (count) => dropped.add(count),
        })
      );
    const isLocal = this.#sinks.length === 0;
    const hostname = isLocal ? undefined : this.#options.hostname();
    this.#names = new MetricNames(hostname);
    this.#recent.useNames(this.#names);
  }

  /** The metrics of the last minute; see `RecentMetrics.report`. */
  report(): RpcMetricsReport {
    return this.#recent.report();
  }

  /** Sends the waiting lines, for at most 200 ms, and closes the connections. */
  async [Symbol.asyncDispose](): Promise<void> {
    this.#unsubscribe();
    clearInterval(this.#timer);
    await Promise.all(this.#sinks.map((sink) => sink.close()));
  }

  // --- Inside ---------------------------------------------------------------

  #forward(metric: Metric, value: number): void {
    this.#recent.record(metric, value);
    if (this.#sinks.length === 0) return;
    const line = this.#names.line(metric, value);
    for (const sink of this.#sinks) sink.push(line);
  }

  #repeatGauges(): void {
    for (const [metric, value] of this.#gauges) {
      if (!this.#freshGauges.has(metric)) this.#forward(metric, value);
    }
    this.#freshGauges.clear();
  }
}
