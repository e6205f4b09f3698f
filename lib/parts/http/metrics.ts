/** Metrics of the HTTP port. */

import {
  counter,
  gauge,
  type InstrumentsOf,
  MetricSet,
  sample,
} from "../../kit/metrics.ts";

export const HTTP_METRICS = new MetricSet({
  requests: counter(
    "agent.http.request",
    "Requests to the HTTP port, refused ones included",
  ),
  problems: counter(
    "agent.http.problem",
    "Requests answered with a client error, status 400 to 499",
  ),
  failures: counter(
    "agent.http.failure",
    "Requests answered with a server error, status 500 and above",
  ),
  durations: sample(
    "agent.http.duration",
    "Time until the answer to a request was ready to be sent, excluding blocking requests and streams",
    { unit: "ms" },
  ),
  connections: gauge(
    "agent.http.connections",
    "Open connections to the HTTP port",
  ),
  streams: gauge(
    "agent.http.streams",
    "Requests that are being answered with a stream, or wait for a change",
  ),
  refusals: counter(
    "agent.http.refused",
    "Connections closed because there were too many. If above 0, a program opens connections and does not close them",
  ),
  timeouts: counter(
    "agent.http.timeout",
    "Connections closed because the client sent or accepted nothing for too long, or read slowest while answers took too much memory. If it rises, clients have stopped reading, or someone sends requests slowly on purpose",
  ),
  lostEvents: counter(
    "agent.http.lost_event",
    "Events dropped because a streaming client was too slow. Each client was told how many it has missed",
  ),
});

export type HttpMetrics = InstrumentsOf<typeof HTTP_METRICS>;
