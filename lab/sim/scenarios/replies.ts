/**
 * One member sends a query to a large cluster on a network without loss. So a reply can only be
 * lost in the originator's receive buffer.
 */

import type { QueryParams } from "../../../lib/serf/engine.ts";
import type { QueryReply } from "../../../lib/serf/output.ts";
import { Cluster, type ClusterOptions } from "../../../lib/sim/cluster.ts";
import type { SimNode } from "../../../lib/sim/node.ts";
import { Random } from "../../../lib/kit/random.ts";

/** What became of one query. */
export interface Replies {
  readonly acks: number;
  readonly responses: number;
  /** When the last of them arrived, ms after the query. */
  readonly lastMs: number;
  /** How many packets the originator's buffer dropped, including relayed copies. */
  readonly dropped: number;
}

/** Longer than any query here. */
const LIMIT_MS = 120_000;

export class QueriedCluster {
  readonly cluster: Cluster;
  readonly originator: SimNode;
  /** The length of each response to the query `load`. */
  responseBytes = 10;

  constructor(nodes: number, options: ClusterOptions) {
    const cluster = this.cluster = new Cluster({
      answer: (_node, { name }) =>
        name === "load" ? new Uint8Array(this.responseBytes) : undefined,
      ...options,
    });
    cluster.startFormed(cluster.addNodes(nodes));
    // Otherwise all nodes would gossip at the same instants.
    const random = new Random(options.seed);
    for (const node of cluster.nodes) {
      cluster.jumpClock(node, random.below(1_000));
    }
    this.originator = cluster.node(0);
    cluster.runUntil(1_000);
  }

  /** Sends the query `load` with acks, and runs until it ends. */
  ask(params: Partial<QueryParams> = {}): Replies {
    const { cluster, originator } = this;
    const startMs = cluster.nowMs;
    const droppedBefore = originator.droppedPackets;
    const counts: Record<QueryReply["kind"], number> = { ack: 0, response: 0 };
    let lastMs = 0;
    let isDone = false;
    cluster.observers.push({
      onReply(_node, _operation, { kind }) {
        counts[kind]++;
        lastMs = cluster.nowMs - startMs;
      },
      onDone: (node) => void (isDone ||= node === originator),
    });
    const query = { name: "load", requestAck: true, ...params };
    cluster.call(originator, (engine, nowMs) => engine.query(query, nowMs));
    cluster.runUntil(startMs + LIMIT_MS, () => isDone);
    cluster.observers.pop();
    const dropped = originator.droppedPackets - droppedBefore;
    return { acks: counts.ack, responses: counts.response, lastMs, dropped };
  }
}
