/**
 * How soon the reconnect loop and push/pulls repair a cluster after a partition, and the chance
 * that the loop makes a useful attempt, computed from the state of the engines.
 *
 * In each interval, a node tries one of its `failed` members at random, with
 * the chance failed / up, at most 1. The fewer members have failed, the less
 * often a node tries, since the others try as well. Together, the nodes try
 * each failed member about once per interval. Source: serf `serf.go`
 * (reconnect).
 */

import { assert } from "../../../lib/kit/assert.ts";
import type { SerfConfig } from "../../../lib/serf/config.ts";
import type { Cluster } from "../../../lib/sim/cluster.ts";
import { pushPullIntervalMs } from "../../../lib/swim/protocol/push_pull.ts";

/** Acceptable chance that a correct cluster exceeds a bound. */
const UNLUCKY_CHANCE = 1e-6;

/**
 * For each serving node that can help, with which chance its next interval
 * brings a try to reach one of the wanted members.
 *
 * @param isWanted whether reaching the member of that name helps the node of
 * that index
 */
export function tryChances(
  cluster: Cluster,
  isWanted: (name: string, observer: number) => boolean,
): number[] {
  const chances: number[] = [];
  for (const { engine, index, isServing } of cluster.nodes) {
    if (!isServing || engine === undefined) continue;
    let up = 0;
    let failed = 0;
    let wanted = 0;
    for (const { name, status } of engine.members()) {
      if (status === "alive" || status === "leaving") up++;
      if (status !== "failed") continue;
      failed++;
      if (isWanted(name, index)) wanted++;
    }
    if (wanted === 0) continue;
    chances.push(Math.min(1, failed / Math.max(1, up)) * wanted / failed);
  }
  return chances;
}

/**
 * From the moment at which a failed member can be reached again until the
 * reconnect loop alone has reached it, ms: an exchange of state, and enough
 * intervals that the chance of no attempt in all of them is one in a million.
 * Source: serf `serf.go` (reconnect).
 *
 * @param chances for each node, the chance that it makes a useful attempt in an
 * interval, in (0, 1]; at least one node
 */
export function reconnectMs(
  config: SerfConfig,
  chances: readonly number[],
): number {
  const noAttempt = chances.reduce(
    (product, chance) => product * (1 - chance),
    1,
  );
  assert(noAttempt < 1, "a node makes attempts");
  const intervals = noAttempt === 0
    ? 1
    : Math.ceil(Math.log(UNLUCKY_CHANCE) / Math.log(noAttempt));
  return intervals * config.reconnectIntervalMs +
    config.swim.profile.streamTimeoutMs;
}

/**
 * From the moment at which one node knows something that only push/pulls carry
 * until all nodes know it, ms.
 *
 * In each interval every node exchanges state with a random other one, both
 * ways. The number of informed nodes grows by at least half, until half of all
 * nodes are informed. From then on, the chance that a node neither asks an
 * informed node nor is asked by one is at most 1/2 * (1 - 1/n)^(n/2), about 0.3
 * per interval. The bound has enough intervals that any node is missed with a
 * chance of one in a million.
 */
export function exchangedMs(config: SerfConfig, nodes: number): number {
  const intervals = Math.ceil(Math.log(nodes) / Math.log(1.5)) +
    Math.ceil(Math.log(UNLUCKY_CHANCE / nodes) / Math.log(0.3));
  const { pushPullIntervalMs: intervalMs } = config.swim.profile;
  return intervals * pushPullIntervalMs(intervalMs, nodes);
}
