/** Metrics of the DNS port. */

import { counter, gauge, MetricSet } from "../../kit/metrics.ts";

export const DNS_METRICS = new MetricSet({
  questions: counter(
    "agent.dns.question",
    "Queries to the DNS port, refused ones included",
  ),
  refusals: counter(
    "agent.dns.refused",
    "Queries that were dropped, or answered with the truncation flag so that the client retries over TCP, because there were too many. If above 0, a client asks in a loop, or someone forges queries",
  ),
  connections: gauge(
    "agent.dns.connections",
    "Open TCP connections to the DNS port",
  ),
  transfers: counter(
    "agent.dns.transfer",
    "Transfers of the whole zone to secondary name servers",
  ),
});
