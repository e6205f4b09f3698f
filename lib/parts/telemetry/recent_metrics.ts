/**
 * Keeps the metrics of the last minute, for `serf metrics` and the dump on
 * SIGUSR2.
 *
 * Intervals last 10 s and begin at multiples of 10 s of the wall clock. Six are
 * kept, including the current one, which is not reported. Intervals without any
 * value are left out.
 *
 * Source: armon/go-metrics `inmem.go`.
 */

import {
  ListenerList,
  type Metric,
  type MetricKind,
  Sample,
} from "../../kit/metrics.ts";
import { wallMs } from "../../system/clock.ts";
import type {
  RpcMetricsInterval,
  RpcMetricsReport,
  RpcMetricTally,
} from "../../rpc/protocol.ts";
import type { MetricNames } from "./metric_name.ts";

const INTERVAL_MS = 10_000;
const INTERVALS_MAX = 6;
/**
 * The maximum number of metrics in one interval; further ones are ignored. Names that come from the
 * cluster are limited elsewhere, so this mainly limits the names of handler scripts.
 */
const METRICS_MAX = 1_024;

const KINDS: readonly MetricKind[] = ["gauge", "counter", "sample"];

/** A tally reuses the arithmetic of `Sample`, but must not notify any subscriber. */
const NO_SUBSCRIBERS = new ListenerList();

/** Summarizes the values of one metric, of any kind, during one interval. */
class Tally extends Sample {
  lastMs = 0;

  /** The sample standard deviation, which has the divisor `count - 1`. */
  get deviation(): number {
    const { count, sum, sumOfSquares } = this;
    if (count < 2) return 0;
    const squares = count * sumOfSquares - sum * sum;
    // Rounding may give a small negative number.
    return Math.sqrt(Math.max(0, squares) / (count * (count - 1)));
  }
}

interface Interval {
  readonly startMs: number;
  readonly tallies: Map<Metric, Tally>;
}

export class RecentMetrics {
  #names: MetricNames;
  readonly #nowMs: () => number;
  readonly #startedMs: number;
  #intervals: Interval[] = [];

  /** @param nowMs the wall clock, in milliseconds since 1970 */
  constructor(names: MetricNames, nowMs: () => number = wallMs) {
    this.#names = names;
    this.#nowMs = nowMs;
    this.#startedMs = nowMs();
  }

  /** Changes the names in all later reports, also for values that are already recorded. */
  useNames(names: MetricNames): void {
    this.#names = names;
  }

  record(metric: Metric, value: number): void {
    const nowMs = this.#nowMs();
    const { tallies } = this.#intervalAt(nowMs);
    let tally = tallies.get(metric);
    if (tally === undefined) {
      if (tallies.size >= METRICS_MAX) return;
      tally = new Tally(metric, NO_SUBSCRIBERS);
      tallies.set(metric, tally);
    }
    tally.record(value);
    tally.lastMs = nowMs;
  }

  /** All finished intervals, oldest first. */
  report(): RpcMetricsReport {
    // After a minute without values, older intervals are still in the list.
    const running = this.#intervalAt(this.#nowMs());
    const oldestMs = running.startMs - (INTERVALS_MAX - 1) * INTERVAL_MS;
    const intervals = this.#intervals
      .filter((each) => each !== running && each.startMs >= oldestMs)
      .map((each) => this.#reportOf(each));
    return { startedMs: this.#startedMs, intervals };
  }

  #intervalAt(nowMs: number): Interval {
    const startMs = nowMs - nowMs % INTERVAL_MS;
    const latest = this.#intervals.at(-1);
    if (latest?.startMs === startMs) return latest;
    const begun: Interval = { startMs, tallies: new Map() };
    this.#intervals = [...this.#intervals, begun].slice(-INTERVALS_MAX);
    return begun;
  }

  #reportOf(
    { startMs, tallies }: Interval,
  ): RpcMetricsInterval {
    const metrics = [...tallies.values()].map((tally): RpcMetricTally => {
      const { metric, count, sum, min, max, deviation, last, lastMs } = tally;
      const name = this.#names.of(metric);
      const { kind } = metric;
      return { kind, name, count, sum, min, max, deviation, last, lastMs };
    }).sort((a, b) => KINDS.indexOf(a.kind) - KINDS.indexOf(b.kind));
    return { startMs, metrics };
  }
}
