/** Metrics of the driver, of the RPC port, and of discovery. */

import { counter, type InstrumentsOf, MetricSet } from "../kit/metrics.ts";

export const NET_METRICS = new MetricSet({
  udpSendsDropped: counter(
    "memberlist.udp.send_dropped",
    "Packets dropped because too many sends were pending. If above 0, this machine cannot keep up",
  ),
  udpSendsFailed: counter(
    "memberlist.udp.send_failed",
    "Packets that the system refused to send. If it rises, a network is down, or a firewall blocks them",
  ),
  udpReceivesFailed: counter(
    "memberlist.udp.receive_failed",
    "Reads of the packet socket that failed",
  ),
  udpReceivesDropped: counter(
    "memberlist.udp.receive_dropped",
    "Packets that the system dropped because this agent did not read them in time. If it rises, the agent has too little CPU time. Linux only",
  ),
  tcpAcceptsFailed: counter(
    "memberlist.tcp.accept_failed",
    "Streams that could not be accepted. If it rises, too many files are open",
  ),
  tcpAcceptsAborted: counter(
    "memberlist.tcp.accept_aborted",
    "Streams that their peer reset before they were accepted. If it rises, the cause is a health check or a port scan",
  ),
});

/** Metrics of the RPC port. Serf has `accept` and `command` (`ipc.go`). */
export const RPC_METRICS = new MetricSet({
  accepts: counter(
    "agent.ipc.accept",
    "Clients that the RPC port accepted",
  ),
  aborts: counter(
    "agent.ipc.aborted",
    "Clients that reset the connection before the RPC port accepted it. If it rises, the cause is a health check or a port scan",
  ),
  commands: counter(
    "agent.ipc.command",
    "Client requests, including handshakes and refused requests",
  ),
  refusals: counter(
    "agent.ipc.refused",
    "Clients refused because the RPC port was full. If above 0, a program opens connections and does not close them",
  ),
  evictions: counter(
    "agent.ipc.evicted",
    "Unauthenticated clients evicted to make room for new clients. If above 0, a program opens connections and sends nothing",
  ),
  authTimeouts: counter(
    "agent.ipc.timeout",
    "Clients closed because they did not complete the handshake and authentication in time",
  ),
  wrongTokens: counter(
    "agent.ipc.auth_failed",
    "Wrong tokens. If it rises, someone is guessing, or a program has an old token",
  ),
  delayedAuths: counter(
    "agent.ipc.auth_delayed",
    "Tokens delayed, or refused without a comparison, after wrong ones. If above 0, someone is guessing",
  ),
  unloggedLines: counter(
    "agent.ipc.unlogged",
    "Log lines about clients that were dropped because there were too many",
  ),
  changes: counter(
    "agent.access.changed",
    "Changes that clients made or tried to make, at any port: events, queries, tags, keys and so on. The log has a line for each",
  ),
  denials: counter(
    "agent.access.refused",
    "Requests refused because the client's token does not allow them. If it rises, a program needs another token, or someone is probing for access",
  ),
});

export type RpcMetrics = InstrumentsOf<typeof RPC_METRICS>;

export const MDNS_METRICS = new MetricSet({
  refused: counter(
    "agent.mdns.refused",
    "Discovery queries (mDNS) left unanswered because one host, or all together, sent too many. If it rises, someone is using this agent to flood another host",
  ),
});
