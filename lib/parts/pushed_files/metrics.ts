/** Metrics of the files that members fetch from each other. Their names call a file a body. */

import {
  counter,
  gauge,
  type InstrumentsOf,
  MetricSet,
} from "../../kit/metrics.ts";

export const FILE_METRICS = new MetricSet({
  fetched: counter(
    "agent.bodies.fetched",
    "Pushed files and files of events that this member fetched from others",
  ),
  kept: gauge(
    "agent.bodies.kept",
    "Bytes of the files that this member keeps",
    { unit: "bytes" },
  ),
  lost: counter(
    "agent.bodies.lost",
    "Events that scripts never saw, because no member had their payload any more or there were too many. If above 0, the sender died right after sending, or a port is blocked",
  ),
  refused: counter(
    "agent.bodies.refused",
    "Requests for files that were refused: unreadable, with other keys, or too many from one address. If it rises, members have different keys, or it is a port scan",
  ),
  sent: counter(
    "agent.bodies.sent",
    "Copies of files that this member sent to others",
  ),
  wrong: counter(
    "agent.bodies.wrong",
    "Files that arrived with a wrong digest and were dropped. If above 0, a member has a broken disk or network, or the data is tampered with in transit",
  ),
});

export type FileMetrics = InstrumentsOf<typeof FILE_METRICS>;
