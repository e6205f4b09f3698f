/** The metrics that count lost log lines. */

import { counter, MetricSet } from "../kit/metrics.ts";

export const LOG_METRICS = new MetricSet({
  outputDropped: counter(
    "agent.output.dropped",
    "Lines dropped from standard output or error because they were not read or could not be written. If above 0, the program or disk that receives the log is slow or gone",
  ),
  syslogDropped: counter(
    "agent.syslog.dropped",
    "Lines that the system's log daemon did not accept. If above 0, the daemon is slow or gone",
  ),
});
