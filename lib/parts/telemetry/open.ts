/** Connects the telemetry to the metrics of an agent. */

import type { LoadedPart, ProcessContext } from "../part.ts";
import { type MetricReceivers, Telemetry } from "./telemetry.ts";

export interface TelemetryService extends Pick<Telemetry, "report"> {
  /**
   * Hands the metrics to the OpenTelemetry exporter of the runtime, which must have one.
   *
   * @returns a function that stops the export
   */
  exportAs(nodeName: string): Promise<() => void>;
}

export const part: LoadedPart<
  MetricReceivers,
  ProcessContext,
  TelemetryService
> = {
  open({ log, metrics }, { statsdAddr, statsiteAddr }) {
    const telemetry = new Telemetry({
      metrics,
      statsdAddr,
      statsiteAddr,
      hostname: () => Deno.hostname(),
      log: (level, text) => log.log(level, text),
    });
    return {
      service: {
        report: () => telemetry.report(),
        async exportAs(nodeName) {
          const { exportMetrics } = await import("./otel.ts");
          return exportMetrics(metrics, nodeName);
        },
      },
      reload: (next) => () => {
        telemetry.sendTo(next);
        return [];
      },
      close: () => telemetry[Symbol.asyncDispose](),
    };
  },
};
