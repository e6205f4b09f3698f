/** The counters whose every increment means that something was lost, for `serf doctor`. */

export interface LossCounter {
  /** The name of the metric. */
  readonly name: string;
  readonly what: string;
  /** The usual cause or effect, as the end of a sentence that begins with "Perhaps". */
  readonly cause: string;
}

export const LOSS_COUNTERS: readonly LossCounter[] = [
  {
    name: "agent.bodies.lost",
    what:
      "Events that scripts never saw, because no member had their payload any more or there were too many",
    cause: "the sender died right after sending, or a port is blocked",
  },
  {
    name: "agent.handlers.lost",
    what:
      "Events that scripts never saw, because too many were waiting for them or their handler was removed",
    cause: "a script is too slow or hangs, or a reload has removed it",
  },
  {
    name: "serf.snapshot.failed",
    what: "Failed writes of the snapshot",
    cause:
      "the disk is full or broken, and this agent would forget the members at a restart",
  },
  {
    name: "serf.queue_dropped.Event",
    what: "Events dropped from the full queue for newer ones",
    cause: "some members have missed an event",
  },
  {
    name: "serf.queue_dropped.Query",
    what: "Queries dropped from the full queue for newer ones",
    cause: "some members have missed a query",
  },
  {
    name: "memberlist.udp.send_dropped",
    what: "Packets dropped because too many sends were pending",
    cause: "this machine cannot keep up",
  },
  {
    name: "memberlist.udp.send_failed",
    what: "Packets that the system refused to send",
    cause: "a network is down, or a firewall blocks them",
  },
  {
    name: "memberlist.tcp.accept_failed",
    what: "Streams that could not be accepted",
    cause: "too many files are open",
  },
  {
    name: "agent.output.dropped",
    what:
      "Lines dropped from standard output or error because they were not read or could not be written",
    cause: "the program or disk that receives the log is slow or gone",
  },
  {
    name: "agent.syslog.dropped",
    what: "Lines that the system's log daemon did not accept",
    cause: "the daemon is slow or gone",
  },
  {
    name: "agent.metrics.dropped",
    what: "Lines that could not be sent to statsd or statsite",
    cause: "that server is down or slow, and its figures are too low",
  },
];
