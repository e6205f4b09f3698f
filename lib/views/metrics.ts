/** The metrics of views. They appear when the first view is opened. */

import { counter, gauge, MetricSet } from "../kit/metrics.ts";

export const VIEW_METRICS = new MetricSet({
  open: gauge(
    "agent.view.open",
    "Stabilised lists of members that are kept up to date",
  ),
  held: gauge(
    "agent.view.held",
    "Views that retain failed or critical members, or show nothing yet. If it stays above 0, a list has no healthy server or few live agents, or this node is cut off",
  ),
  holds: counter(
    "agent.view.holds",
    "How often a view began to retain failed or critical members",
  ),
  changes: counter("agent.view.changes", "Changes that views have published"),
});
