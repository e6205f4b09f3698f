/**
 * The metrics of the SWIM layer.
 *
 * The first group is memberlist's, with the same names, kinds and units, so that dashboards for
 * HashiCorp's agents keep working. The second group covers what memberlist only logs.
 *
 * Source: memberlist `net.go`, `net_transport.go`, `state.go`, `awareness.go`, `memberlist.go`
 * (checkBroadcastQueueDepth).
 */

import {
  type Counter,
  counter,
  type Gauge,
  gauge,
  MetricSet,
  type Sample,
  sample,
} from "../kit/metrics.ts";

function nodesIn(state: string) {
  return gauge(
    "memberlist.node.instances",
    "Members in this state, as of the last push/pull; dead and left ones stay for a while",
    { labels: { node_state: state } },
  );
}

export const SWIM_METRICS = new MetricSet({
  // --- memberlist's ---------------------------------------------------------

  udpReceived: counter(
    "memberlist.udp.received",
    "Packets received, including refused ones. If it is far higher than at other members, this node is being flooded",
    { unit: "bytes" },
  ),
  udpSent: counter(
    "memberlist.udp.sent",
    "Packets sent. Grows with changes in the cluster. If it is high without changes, some member flaps",
    { unit: "bytes" },
  ),
  tcpAccept: counter(
    "memberlist.tcp.accept",
    "Streams that others opened to this node: joins, push/pulls, and pings after a packet got no answer",
  ),
  tcpConnect: counter(
    "memberlist.tcp.connect",
    "Connections that this node opened for push/pulls",
  ),
  tcpSent: counter(
    "memberlist.tcp.sent",
    "Sent over streams. Grows with the size of the cluster",
    { unit: "bytes" },
  ),
  msgAlive: counter(
    "memberlist.msg.alive",
    "Accepted messages that a member is alive, without repetitions. If it grows steadily, members flap or keep changing their tags",
  ),
  msgSuspect: counter(
    "memberlist.msg.suspect",
    "Accepted suspicions, our own included. If it rises without failures, packets are lost or members are overloaded",
  ),
  msgDead: counter(
    "memberlist.msg.dead",
    "Accepted messages that a member has died or left, including this node",
  ),
  probeNode: sample(
    "memberlist.probeNode",
    "Duration of a probe, from its ping to the ack or to its end without one",
    { unit: "ms" },
  ),
  pushPullNode: sample(
    "memberlist.pushPullNode",
    "Duration of a push/pull that this node started, even if it failed. If it grows, the cluster is large or the network is slow",
    { unit: "ms" },
  ),
  gossip: sample(
    "memberlist.gossip",
    "Gossip rounds with something to send. Only the count is meaningful, because a round takes no time in the engine",
    { unit: "ms" },
  ),
  degradedProbe: counter(
    "memberlist.degraded.probe",
    "Probes that this node slowed down because it seems unhealthy itself",
  ),
  degradedTimeout: counter(
    "memberlist.degraded.timeout",
    "Members declared dead with fewer confirmations than expected. If it rises, this node is cut off, or its packets do not reach other members",
  ),
  healthScore: gauge(
    "memberlist.health.score",
    "This node's rating of its own health; 0 is healthy. If it stays above 0 for minutes, the node is overloaded or loses packets",
  ),
  queueBroadcasts: sample(
    "memberlist.queue.broadcasts",
    "Queued updates about members, sampled every 30 s",
  ),
  sizeLocal: gauge(
    "memberlist.size.local",
    "Size of the state sent in the last push/pull, before compression and encryption. Peers refuse more than 20 MiB",
    { unit: "bytes" },
  ),
  sizeRemote: sample(
    "memberlist.size.remote",
    "Size of the states received in push/pulls. memberlist only counts encrypted ones",
    { unit: "bytes" },
  ),
  nodesAlive: nodesIn("alive"),
  nodesSuspect: nodesIn("suspect"),
  nodesDead: nodesIn("dead"),
  nodesLeft: nodesIn("left"),

  // --- Our own metrics ------------------------------------------------------

  packetsReceived: counter(
    "memberlist.packets.received",
    "Packets received, including refused ones",
  ),
  packetsSent: counter("memberlist.packets.sent", "Packets sent"),
  tcpReceived: counter("memberlist.tcp.received", "Received over streams", {
    unit: "bytes",
  }),
  refused: counter(
    "memberlist.refused",
    "Refused packets, messages, streams and claims about members; the log has details. If it rises, the cause is a foreign cluster, another key, or an attack",
  ),
  repliesRefused: counter(
    "memberlist.reply.refused",
    "Answers not sent because a packet asked for too many, or because a destination or all destinations together reached their limit. If it rises, somebody is using this node to flood other hosts",
  ),
  repliesShortened: counter(
    "memberlist.reply.shortened",
    "Acks and relayed pings sent without gossip and coordinate, because there were too many. If it rises, this node is being flooded with pings",
  ),
  incarnationsRefused: counter(
    "memberlist.incarnation_refused",
    "Claims about members with an impossible incarnation. If above 0, there is an attack, or HashiCorp's agents have accepted a forged claim",
  ),
  packetsRefused: counter(
    "memberlist.packets.refused",
    "Packets refused as a whole: empty, or with a wrong label, checksum or key",
  ),
  streamsRefused: counter(
    "memberlist.tcp.refused",
    "Inbound streams closed early: too many, too slow, or invalid",
  ),
  decryptFailed: counter(
    "memberlist.decrypt.failed",
    "Packets and streams that none of our keys decrypts, or that should be encrypted but are not. If it rises, members have different keys",
  ),
  conflicts: counter(
    "memberlist.conflict",
    "Known names claimed from another address. If it rises, two members have the same name",
  ),
  refuted: counter(
    "memberlist.refuted",
    "False claims about this node that it refuted. If it rises, others do not get its acks in time",
  ),
  suspicionConfirmed: counter(
    "memberlist.suspicion.confirmed",
    "Confirmations of suspicions by other members",
  ),
  suspicionRefuted: counter(
    "memberlist.suspicion.refuted",
    "False suspicions: the suspect was alive",
  ),
  suspicionExpired: counter(
    "memberlist.suspicion.expired",
    "Members that this node declared dead because they did not refute in time",
  ),
  probeRtt: sample(
    "memberlist.probe.rtt",
    "Round trip times of pings answered directly and in time",
    { unit: "ms" },
  ),
  probeIndirect: counter(
    "memberlist.probe.indirect",
    "Probes without an ack in time, so that others were asked to ping. If it rises without failures, packets are lost",
  ),
  probeFailed: counter(
    "memberlist.probe.failed",
    "Probes without any answer, which lead to a suspicion",
  ),
  crashEvidence: counter(
    "memberlist.crash.evidence",
    "Members that did not answer pings while their machine refused connections. If it rises without crashes, a firewall refuses connections between members",
  ),
  crashDeclared: counter(
    "memberlist.crash.declared",
    "Members that this node declared dead by crash detection, confirmed by other members",
  ),
  silenceFound: counter(
    "memberlist.silence.found",
    "Failed probes of this node in which the machine did not respond to a connection attempt either",
  ),
  silenceNoticesRefused: counter(
    "memberlist.silence.refused",
    "Unreachability checks skipped because they exceeded the budget. If it rises, this node is cut off, hundreds of machines are unreachable, or suspicions are forged",
  ),
  unreachable: counter(
    "memberlist.silence.unreachable",
    "Members that the views of this node took out of traffic as unreachable. If it rises without failures, the network has short outages",
  ),
  linesClosed: counter(
    "memberlist.line.closed",
    "Watch connections between neighbours that closed unexpectedly, as after a crash. If it rises without crashes, a firewall ends idle connections",
  ),
  verifications: counter(
    "memberlist.verification.started",
    "Suspicions by others that this node checked as a neighbour of the suspect",
  ),
  verificationsConfirmed: counter(
    "memberlist.verification.confirmed",
    "Checks of a suspect that detected a crash",
  ),
  verificationsAnswered: counter(
    "memberlist.verification.answered",
    "Checks that found the suspect alive. If it rises, members suspect each other falsely",
  ),
  verificationsUnclear: counter(
    "memberlist.verification.unclear",
    "Checks without a result, which leave the decision to the suspicion timeout",
  ),
  pushPullFailed: counter(
    "memberlist.pushPull.failed",
    "Failed push/pulls that this node started, including joins. If it rises, streams are blocked, or versions are incompatible",
  ),
});

/**
 * The instruments of one node for `SWIM_METRICS`. The type is written out because tools that read
 * the library's types do not infer it.
 *
 * @internal
 */
export interface SwimMetrics {
  readonly udpReceived: Counter;
  readonly udpSent: Counter;
  readonly tcpAccept: Counter;
  readonly tcpConnect: Counter;
  readonly tcpSent: Counter;
  readonly msgAlive: Counter;
  readonly msgSuspect: Counter;
  readonly msgDead: Counter;
  readonly probeNode: Sample;
  readonly pushPullNode: Sample;
  readonly gossip: Sample;
  readonly degradedProbe: Counter;
  readonly degradedTimeout: Counter;
  readonly healthScore: Gauge;
  readonly queueBroadcasts: Sample;
  readonly sizeLocal: Gauge;
  readonly sizeRemote: Sample;
  readonly nodesAlive: Gauge;
  readonly nodesSuspect: Gauge;
  readonly nodesDead: Gauge;
  readonly nodesLeft: Gauge;
  readonly packetsReceived: Counter;
  readonly packetsSent: Counter;
  readonly tcpReceived: Counter;
  readonly refused: Counter;
  readonly repliesRefused: Counter;
  readonly repliesShortened: Counter;
  readonly incarnationsRefused: Counter;
  readonly packetsRefused: Counter;
  readonly streamsRefused: Counter;
  readonly decryptFailed: Counter;
  readonly conflicts: Counter;
  readonly refuted: Counter;
  readonly suspicionConfirmed: Counter;
  readonly suspicionRefuted: Counter;
  readonly suspicionExpired: Counter;
  readonly probeRtt: Sample;
  readonly probeIndirect: Counter;
  readonly probeFailed: Counter;
  readonly crashEvidence: Counter;
  readonly crashDeclared: Counter;
  readonly silenceFound: Counter;
  readonly silenceNoticesRefused: Counter;
  readonly unreachable: Counter;
  readonly linesClosed: Counter;
  readonly verifications: Counter;
  readonly verificationsConfirmed: Counter;
  readonly verificationsAnswered: Counter;
  readonly verificationsUnclear: Counter;
  readonly pushPullFailed: Counter;
}
