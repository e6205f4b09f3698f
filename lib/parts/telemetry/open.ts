/** Connects the telemetry to the metrics of an agent. */

import type { LoadedPart, ProcessContext } from "../part.ts";
import { type MetricReceivers, Telemetry } from "./telemetry.ts";

export const part: LoadedPart<MetricReceivers, ProcessContext, Telemetry> = {
  open({ log, metrics }, { statsdAddr, statsiteAddr }) {
    const telemetry = new Telemetry({
      metrics,
      statsdAddr,
      statsiteAddr,
      hostname: () => Deno.hostname(),
      log: (level, text) => log.log(level, text),
    });
    return {
      service: telemetry,
      reload: (next) => () => {
        telemetry.sendTo(next);
        return [];
      },
      close: () => telemetry[Symbol.asyncDispose](),
    };
  },
};
