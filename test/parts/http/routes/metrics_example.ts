/** Example metrics in the format of Prometheus. */

import { RUNTIME_METRICS } from "../../../../lib/agent/runtime_metrics.ts";
import { prometheusText } from "../../../../lib/parts/http/routes/metrics.ts";
import { HTTP_METRICS } from "../../../../lib/parts/http/metrics.ts";
import { Metrics } from "../../../../lib/kit/metrics.ts";
import { RPC_METRICS } from "../../../../lib/net/metrics.ts";
import { SERF_METRICS } from "../../../../lib/serf/metrics.ts";
import { SWIM_METRICS } from "../../../../lib/swim/metrics.ts";

/** All metrics, some of them with names from the network. */
export function exampleText(): string {
  const metrics = new Metrics();
  const serf = metrics.of(SERF_METRICS);
  const runtime = metrics.of(RUNTIME_METRICS);
  for (const set of [SWIM_METRICS, HTTP_METRICS, RPC_METRICS]) metrics.of(set);
  serf.userEvents.add("deploy");
  serf.userEvents.add("deploy");
  serf.userEvents.add('"}\n1 \\');
  serf.userEvents.add("");
  serf.userEvents.add("long".repeat(100));
  serf.membersAlive.set(3);
  runtime.loopDelay.record(1_500);
  metrics.sample("agent.invoke./opt/run it").record(250);
  return prometheusText(metrics.read());
}
