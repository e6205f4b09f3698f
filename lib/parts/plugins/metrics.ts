/** The metrics of plug-ins. They are registered only in agents that have a plug-in. */

import { counter, gauge, MetricSet } from "../../kit/metrics.ts";

export const PLUGIN_METRICS = new MetricSet({
  configured: gauge("agent.plugin.configured", "Plug-ins of this agent"),
  behind: gauge(
    "agent.plugin.behind",
    "Plug-ins whose program does not have the current members. If it stays above 0, see `serf plugin status`",
  ),
  changes: counter(
    "agent.plugin.changes",
    "Files that plug-ins have written, and lists that they passed to their programs",
  ),
  failures: counter(
    "agent.plugin.failures",
    "Failed plug-in updates. They are retried",
  ),
});
