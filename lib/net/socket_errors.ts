/**
 * Counts every network problem of a node, and logs some of them.
 *
 * Not for: input that the engine refuses, which the engine counts.
 */

import type { LogLevel } from "../kit/log.ts";
import type { Metrics } from "../kit/metrics.ts";
import { SWIM_METRICS } from "../swim/metrics.ts";
import { NET_METRICS } from "./metrics.ts";
import { systemErrorText } from "./system_error.ts";
import { RateLimitedLog } from "./rate_limited_log.ts";

/** What has gone wrong, as log lines say it. */
const TEXTS = {
  receive: "Error reading UDP packet",
  send: "Failed to send UDP packet to ",
  // Not logged, like any lost packet.
  drop: "",
  // The system would not even try. Whoever has dialed logs that.
  dial: "",
  accept: "Error accepting TCP connection",
  abort: "Stream ended before it was accepted",
  refuse: "Too many open streams, closing one from=",
  overfull: "Too much data waits for slow peers, closing a stream from=",
  bind: "",
};

/** Called with each problem of a socket. @param detail ends its text, such as the peer */
export type OnSocketError = (
  kind: keyof typeof TEXTS,
  detail?: string,
  error?: unknown,
) => void;

/** @param write receives log lines without a component */
export function socketErrorReporter(
  metrics: Metrics,
  write: (level: LogLevel, text: string) => void,
): OnSocketError {
  const net = metrics.of(NET_METRICS);
  const { streamsRefused } = metrics.of(SWIM_METRICS);
  const counts = {
    receive: net.udpReceivesFailed,
    send: net.udpSendsFailed,
    drop: net.udpSendsDropped,
    accept: net.tcpAcceptsFailed,
    abort: net.tcpAcceptsAborted,
    refuse: streamsRefused,
    overfull: streamsRefused,
    bind: undefined,
    dial: undefined,
  };
  // Health checks abort streams all the time.
  const lines = new RateLimitedLog((text, kind) =>
    write(kind === "abort" ? "DEBUG" : "ERR", text)
  );
  return (kind, detail = "", error) => {
    counts[kind]?.add();
    if (kind === "drop" || kind === "dial") return;
    const text = TEXTS[kind] + detail;
    lines.log(kind, error ? `${text}: ${systemErrorText(error)}` : text);
  };
}
