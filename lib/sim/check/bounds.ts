/**
 * Upper bounds on how long things may take, computed from the configuration.
 *
 * They are limits for tests: a correct cluster exceeds them with a chance of
 * less than one in a million, a broken one always. A healthy cluster is far
 * faster.
 */

import type { SerfConfig } from "../../serf/config.ts";
import { retransmitLimit } from "../../swim/protocol/broadcast_queue.ts";
import { pushPullIntervalMs } from "../../swim/protocol/push_pull.ts";
import { suspicionTimeoutMs } from "../../swim/protocol/suspicion.ts";

/**
 * Probe intervals after which someone has probed a dead member: the chance to be missed
 * for k intervals is about e^-k. In a small cluster the round robin ends after 2n - 1.
 * Source: SWIM (Das et al. 2002), sections 3.2 and 4.3.
 */
const UNPROBED_INTERVALS_MAX = 30;
/** We assume that one of this many push/pulls repairs a missed update. */
const REPAIR_PUSH_PULLS = 4;
/** We assume that one of this many attempts to reconnect reaches the other side. */
const REPAIR_RECONNECTS = 4;

/** Longest suspicion without any confirmation, ms. */
export function suspicionMaxMs(config: SerfConfig, nodes: number): number {
  const { suspicionMult, suspicionMaxTimeoutMult, probeIntervalMs } =
    config.swim.profile;
  return suspicionTimeoutMs(suspicionMult, nodes, probeIntervalMs) *
    suspicionMaxTimeoutMult;
}

/**
 * Longest lifetime of a stream, ms. A stream that carries a ping lasts as long as the round of
 * probing, which an unhealthy node stretches; with the WAN profile, that may be longer than the
 * time limit.
 */
export function streamLifeMs({ swim: { profile } }: SerfConfig): number {
  const { streamTimeoutMs, probeIntervalMs, awarenessMaxMultiplier } = profile;
  return Math.max(streamTimeoutMs, probeIntervalMs * awarenessMaxMultiplier);
}

/** Time until every node has reached the retransmit limit of a broadcast, ms. */
export function spreadMs(config: SerfConfig, nodes: number): number {
  const { gossipIntervalMs, retransmitMult } = config.swim.profile;
  const rounds = Math.ceil(Math.log2(nodes + 1)) +
    retransmitLimit(nodes, retransmitMult);
  return rounds * gossipIntervalMs;
}

/** From a crash until every member lists the crashed node as failed, ms. */
export function detectionMs(config: SerfConfig, nodes: number): number {
  const { probeIntervalMs, awarenessMaxMultiplier } = config.swim.profile;
  const intervals = Math.min(2 * nodes - 1, UNPROBED_INTERVALS_MAX);
  return intervals * probeIntervalMs * awarenessMaxMultiplier +
    suspicionMaxMs(config, nodes) + spreadMs(config, nodes);
}

/**
 * Time from the end of all faults until no node lists a wrong status for a live member, ms. The
 * member learns in a push/pull or a reconnect that it was declared dead, and refutes.
 */
export function repairMs(config: SerfConfig, nodes: number): number {
  const { pushPullIntervalMs: intervalMs } = config.swim.profile;
  return REPAIR_PUSH_PULLS * pushPullIntervalMs(intervalMs, nodes) +
    REPAIR_RECONNECTS * config.reconnectIntervalMs +
    suspicionMaxMs(config, nodes) + spreadMs(config, nodes);
}

/** Time from the end of all faults until every node lists every member correctly, ms. */
export function convergenceMs(config: SerfConfig, nodes: number): number {
  return detectionMs(config, nodes) + repairMs(config, nodes);
}
