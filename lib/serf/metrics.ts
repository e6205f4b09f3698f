/**
 * The metrics of the Serf layer. Names, kinds and units in the first group are those of
 * HashiCorp's Serf. The second group is our own.
 *
 * Source: serf `serf.go`, `delegate.go`, `query.go`, `ping_delegate.go`,
 * `coordinate/client.go`, `snapshot.go`.
 */

import {
  counter,
  family,
  gauge,
  type InstrumentsOf,
  MetricSet,
  sample,
} from "../kit/metrics.ts";

function queue(name: string) {
  return sample(
    `serf.queue.${name}`,
    "Messages that wait to be gossiped, plus those dropped since the last check, every 30 s. If above 128, there are more messages than gossip can carry",
  );
}

function queueDropped(name: string) {
  return counter(
    `serf.queue_dropped.${name}`,
    "Messages dropped from the full queue for newer ones. If above 0, some members may miss a message",
  );
}

function membersIn(status: string) {
  return gauge(`serf.members.${status}`, "Members with this status");
}

export const SERF_METRICS = new MetricSet({
  // --- Upstream metrics -----------------------------------------------------

  msgsReceived: sample(
    "serf.msgs.received",
    "Messages of the Serf layer that arrived, repeated ones included",
    { unit: "bytes" },
  ),
  msgsSent: sample(
    "serf.msgs.sent",
    "Messages of the Serf layer that were gossiped, counted once for each packet",
    { unit: "bytes" },
  ),
  memberJoin: counter(
    "serf.member.join",
    "Members that joined, for the first time or again, this node included",
  ),
  memberLeft: counter(
    "serf.member.left",
    "Members that left gracefully, this node included",
  ),
  memberFailed: counter(
    "serf.member.failed",
    "Members that failed. If there are equally many joins, they are alive but cannot be reached",
  ),
  memberUpdate: counter("serf.member.update", "Changes of members' tags"),
  memberFlap: counter(
    "serf.member.flap",
    "Members that came back within a minute of failing. If above 0, the network is unreliable, or the members are overloaded",
  ),
  userEvents: family(
    "serf.events",
    "User events, including those of this node, each counted once",
  ),
  queries: family(
    "serf.queries",
    "Queries, including those of this node, each counted once, whether for this node or not",
  ),
  queryAcks: counter("serf.query_acks", "Acks to running queries of this node"),
  queryResponses: counter(
    "serf.query_responses",
    "Answers to running queries of this node",
  ),
  queryDuplicateAcks: counter(
    "serf.query_duplicate_acks",
    "Repeated acks, such as relayed copies",
  ),
  queryDuplicateResponses: counter(
    "serf.query_duplicate_responses",
    "Repeated answers, such as relayed copies",
  ),
  queueIntent: queue("Intent"),
  queueEvent: queue("Event"),
  queueQuery: queue("Query"),
  coordinateRejected: counter(
    "serf.coordinate.rejected",
    "Coordinates of other members that were rejected, because they or their round trip time are invalid",
  ),
  coordinateZeroRtt: counter(
    "serf.coordinate.zero-rtt",
    "Round trips too short to be measured",
  ),
  coordinateAdjustment: sample(
    "serf.coordinate.adjustment-ms",
    "How far the coordinate of this node moved after a measurement, by Serf's measure, which adds both heights. If it stays large, round trip times vary widely",
    { unit: "ms" },
  ),
  snapshotAppendLine: sample(
    "serf.snapshot.appendLine",
    "How long it took to append the waiting lines to the snapshot, often a single one. If it grows, the disk is slow",
    { unit: "ms" },
  ),
  snapshotCompact: sample(
    "serf.snapshot.compact",
    "How long it took to rewrite the snapshot",
    { unit: "ms" },
  ),

  // --- Additional metrics ---------------------------------------------------

  refused: counter(
    "serf.refused",
    "Messages that could not be decoded, arrived too late, or were too many. The log names them",
  ),
  eventsDropped: counter(
    "serf.event_dropped",
    "User events that were too old, or too many with the same Lamport time. Some of them may never have been delivered here",
  ),
  queriesDropped: counter(
    "serf.query_dropped",
    "Queries that were too old, or too many with the same Lamport time, and queries between members that waited too long or found the queue full",
  ),
  filtersRefused: counter(
    "serf.query_filter_refused",
    "Queries that this node ignored, because the expressions in their filters exceeded the CPU budget. If above 0, a client or an attacker is sending too many expensive filters",
  ),
  timesRefused: counter(
    "serf.ltime_refused",
    "Lamport times too far ahead to be valid, in messages, push/pulls and snapshots. If above 0, a peer is attacking the Lamport clocks",
  ),
  responsesDropped: counter(
    "serf.query_response_dropped",
    "Acks and answers to queries of this node that were unexpected, or exceeded a limit",
  ),
  snapshotFailed: counter(
    "serf.snapshot.failed",
    "Failed writes of the snapshot. If it rises, the disk is full or broken, and this node would forget the members at a restart",
  ),
  queueDroppedIntent: queueDropped("Intent"),
  queueDroppedEvent: queueDropped("Event"),
  queueDroppedQuery: queueDropped("Query"),
  membersAlive: membersIn("alive"),
  membersLeaving: membersIn("leaving"),
  membersLeft: membersIn("left"),
  membersFailed: membersIn("failed"),
});

export type SerfMetrics = InstrumentsOf<typeof SERF_METRICS>;
