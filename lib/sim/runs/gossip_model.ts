/**
 * The formula of the convergence simulator on Serf's website: the share of
 * nodes that gossip has reached after a number of rounds.
 *
 *     share(round) = 1 / (1 + (n + 1) * e^(-contact * n * round))
 *     contact      = fanout / n * (1 - loss) * (1 - failed) / 2
 *
 * It is the logistic curve of an epidemic in which every pair of nodes meets
 * with a small chance per round. It ignores retransmit limits, packets with
 * several messages, probes that carry gossip, and push/pulls, and its authors
 * chose the factor 1/2 in `contact`. So it predicts slower convergence than is
 * measured.
 *
 * Source: hashicorp/serf `website/source/assets/javascripts/_simulator.js`
 * (convergenceAtRound, bytesUsed).
 */

/** The inputs of the formula. */
export interface GossipModel {
  readonly nodes: number;
  /** How many nodes each node gossips to in a round. */
  readonly fanout: number;
  readonly intervalMs: number;
  /** Share of packets lost, in [0, 1). */
  readonly loss: number;
  /** Share of nodes that do not take part, in [0, 1). */
  readonly failed: number;
}

/** Packet size that the formula assumes, bytes. */
const PACKET_BYTES = 1_400;

/** The share of nodes reached after some time, in (0, 1). */
export function modelShare(model: GossipModel, afterMs: number): number {
  const { nodes } = model;
  const round = afterMs / model.intervalMs;
  return 1 / (1 + (nodes + 1) * Math.exp(-contactRate(model) * round));
}

/** When a share in (0, 1) is reached, ms; the inverse of `modelShare`. */
export function modelMs(model: GossipModel, share: number): number {
  const { nodes, intervalMs } = model;
  const rounds = Math.log((nodes + 1) * share / (1 - share)) /
    contactRate(model);
  return Math.max(0, rounds) * intervalMs;
}

/** The maximum traffic of a node in both directions, bytes per second. */
export function modelBytesPerSecond(model: GossipModel): number {
  return 2 * PACKET_BYTES * model.fanout * 1_000 / model.intervalMs;
}

/** Contacts of one node with all others per round. */
function contactRate(model: GossipModel): number {
  return model.fanout * (1 - model.loss) * (1 - model.failed) / 2;
}
