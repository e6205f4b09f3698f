/**
 * Protects a cluster that has a name from the packets of other clusters.
 *
 * Members go on sending to the address of a dead member for a while, and by then it may belong
 * to a member of another cluster. The source address cannot tell us this, since NAT changes the
 * addresses of real members, too. So a named node marks its packets (`wire/cluster_mark.ts`):
 *
 *     our mark        accepted
 *     another mark    dropped
 *     no mark         accepted while we know a member that does not mark its packets
 *
 * HashiCorp's agents, our earlier releases and nodes without a cluster name do not mark their
 * packets. Such a node joins by a push/pull, and the other members hear of it in marked packets.
 * Until then, they answer its pings, but ignore its claims about other members.
 */

import type { Message, NodeDescriptor, PushPull } from "../../wire/messages.ts";
import type { SwimCore } from "../protocol/core.ts";

/**
 * Outside of a join, we check the cluster name of only this many of a peer's members. Peers list
 * their members in random order, so the first ones are a fair sample.
 */
const SAMPLE_MAX = 64;

export interface ClusterNameHost {
  /** Returns why a peer that lists these members belongs to another cluster, or `undefined`. */
  refuseCluster(nodes: readonly NodeDescriptor[]): string | undefined;
  /** Whether a member announces that it adds a cluster mark to its packets. */
  marksPackets(node: NodeDescriptor): boolean;
}

export class ClusterGuard {
  readonly #core: SwimCore;
  readonly #host: ClusterNameHost;
  /** The name of the member that we last found not to mark its packets; it is checked first. */
  #unmarkedName = "";
  /**
   * The value of `Membership.nodeChanges` when we last found that all members mark their packets.
   */
  #allMarkedAt = -1;

  constructor(core: SwimCore, host: ClusterNameHost) {
    this.#core = core;
    this.#host = host;
  }

  /**
   * Returns why the peer belongs to another cluster, or `undefined` if it does not or our cluster
   * has no name. Periodic push/pulls are checked too, because either side may have dialed the
   * address of a dead member that now belongs to another cluster.
   */
  refusesPeer({ join, states }: PushPull): string | undefined {
    const { host, members } = this.#core;
    if (host.clusterMark === undefined) return undefined;
    const live = states.filter(({ state, incarnation }) =>
      state === "alive" || incarnation === 0
    );
    const asked = join ? live : live.slice(0, SAMPLE_MAX);
    const problem = this.#host.refuseCluster(asked.map(({ node }) => node));
    if (problem !== undefined || join) return problem;
    // Nodes without a cluster name may join on purpose, but must not be merged by accident.
    const isKnown = states.some(({ node }) => members.get(node.name));
    return isKnown ? undefined : "the peer knows no member of our cluster";
  }

  /** Returns whether a packet has the mark of another cluster, and logs it if so. */
  refusesPacket(mark: number | undefined, from: string): boolean {
    const core = this.#core;
    if (!core.isOtherCluster(mark)) return false;
    core.metrics.packetsRefused.add();
    core.refuse("WARN", `Dropped a packet of another cluster from=${from}`);
    return true;
  }

  /** Whether we believe a message that came without a mark. */
  acceptsUnmarked(message: Message): boolean {
    const core = this.#core;
    if (core.host.clusterMark === undefined) return true;
    switch (message.kind) {
      case "ping":
      case "indirectPing":
      case "ack":
      case "nack":
        return true;
      case "alive": {
        // A known member may have restarted without the cluster name, or as HashiCorp's agent.
        const { name, addr, port } = message.node;
        const known = core.members.get(name)?.node;
        return known?.isAt(addr, core.portOf(port)) || this.#hasUnmarked();
      }
      default:
        return this.#hasUnmarked();
    }
  }

  /** Whether any member sends unmarked packets. Dead members count, as they may only be cut off. */
  #hasUnmarked(): boolean {
    const { config, members } = this.#core;
    const host = this.#host;
    if (members.nodeChanges === this.#allMarkedAt) return false;
    const last = members.get(this.#unmarkedName);
    if (last !== undefined && !host.marksPackets(last.node)) return true;
    const found = members.all().find(({ name, node }) =>
      name !== config.name && !host.marksPackets(node)
    );
    if (found === undefined) this.#allMarkedAt = members.nodeChanges;
    else this.#unmarkedName = found.name;
    return found !== undefined;
  }
}
