/** The metrics of health checks. They are registered only when this part is opened. */

import { counter, gauge, MetricSet } from "../../kit/metrics.ts";

export const CHECK_METRICS = new MetricSet({
  configured: gauge("agent.check.configured", "Checks of this agent"),
  failing: gauge(
    "agent.check.failing",
    "Checks that are critical now, so that this member gets no traffic",
  ),
  failures: counter(
    "agent.check.failures",
    "Runs and reports that were critical; several in a row stop traffic to the member",
  ),
});
