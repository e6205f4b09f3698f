/**
 * Keeps the packets and push/pulls of two clusters apart, if at least one of them has a name.
 *
 * Members go on sending to the address of a dead member for a while, and by then it may belong
 * to a member of another cluster. The source address cannot tell us this, since NAT changes the
 * addresses of real members, too. So a named node marks its packets (`wire/cluster_mark.ts`):
 *
 *     our mark        accepted
 *     another mark    dropped
 *     no mark         accepted while we know a member that does not mark its packets
 *
 * HashiCorp's agents and nodes without a cluster name do not mark their
 * packets. Such a node joins by a push/pull, and the other members learn of it in marked packets.
 * Until then, they answer its pings, but ignore its claims about other members.
 *
 * A node without a name has the opposite rule: it accepts marked packets only while it knows a
 * member that marks its packets.
 */

import type {
  Message,
  NodeDescriptor,
  NodeState,
  PushPull,
} from "../../wire/messages.ts";
import { META_BYTES_MAX } from "../config.ts";
import type { SwimCore } from "../protocol/core.ts";

/**
 * Outside of a join, we check the cluster name of only this many of a peer's members. Peers list
 * their members in random order, so the first ones are a fair sample.
 */
const SAMPLE_MAX = 64;
/** A meta of this length has no room to announce marks, so its node may or may not send them. */
const FULL_META_BYTES = META_BYTES_MAX - 2;

export interface ClusterNameHost {
  /** Returns why a peer that lists these members belongs to another cluster, or `undefined`. */
  refuseCluster(nodes: readonly NodeDescriptor[]): string | undefined;
  /** Returns why we merge with a peer that lists these members only in a join, or `undefined`. */
  refuseUnrequested(states: readonly NodeState[]): string | undefined;
  /** Whether a member announces that it adds a cluster mark to its packets. */
  marksPackets(node: NodeDescriptor): boolean;
}

export class ClusterGuard {
  readonly #core: SwimCore;
  readonly #host: ClusterNameHost;
  /** The name of the member that last made the cluster mixed; it is checked first. */
  #differentName = "";
  /** The value of `Membership.nodeChanges` when we last found that the cluster is not mixed. */
  #uniformAt = -1;

  constructor(core: SwimCore, host: ClusterNameHost) {
    this.#core = core;
    this.#host = host;
  }

  /**
   * Returns why the peer belongs to another cluster, or `undefined` if it does not. Periodic
   * push/pulls are checked too, because either side may have dialed the address of a dead member
   * that now belongs to another cluster.
   */
  refusesPeer({ join, states }: PushPull): string | undefined {
    const { host, members } = this.#core;
    if (host.clusterMark === undefined) {
      return join ? undefined : this.#host.refuseUnrequested(states);
    }
    const live = states.filter(({ state, incarnation }) =>
      state === "alive" || incarnation === 0
    );
    const asked = join ? live : live.slice(0, SAMPLE_MAX);
    const problem = this.#host.refuseCluster(asked.map(({ node }) => node));
    if (problem !== undefined || join) return problem;
    // Nodes without a cluster name may join on purpose, but must not be merged by accident.
    const isKnown = states.some(({ node }) => members.get(node.name));
    if (!isKnown) return "the peer knows no member of our cluster";
    return this.#host.refuseUnrequested(states);
  }

  /** Returns whether a packet has the mark of another cluster, and logs it if so. */
  refusesPacket(mark: number | undefined, from: string): boolean {
    const core = this.#core;
    if (!core.isOtherCluster(mark)) return false;
    core.metrics.packetsRefused.add();
    core.logRejected(
      "WARN",
      `Dropped a packet of another cluster from=${from}`,
    );
    return true;
  }

  /** Whether to process a message from a packet that has passed `refusesPacket`. */
  accepts(message: Message, isMarked: boolean): boolean {
    const core = this.#core;
    if (isMarked === this.#isNamed) return true;
    switch (message.kind) {
      case "ping":
      case "indirectPing":
      case "ack":
      case "nack":
        return true;
      case "alive": {
        // A known member may have restarted with or without a cluster name, or as HashiCorp's agent.
        const { name, addr, port } = message.node;
        const known = core.members.get(name)?.node;
        return known?.isAt(addr, core.portOf(port)) || this.#isMixed();
      }
      default:
        return this.#isMixed();
    }
  }

  get #isNamed(): boolean {
    return this.#core.host.clusterMark !== undefined;
  }

  /**
   * Whether a member marks its packets and we do not, or the reverse. Dead members count, as they
   * may only be cut off.
   */
  #isMixed(): boolean {
    const { config, members } = this.#core;
    const differs = (node: NodeDescriptor) =>
      this.#host.marksPackets(node)
        ? !this.#isNamed
        : this.#isNamed || node.meta.length >= FULL_META_BYTES;
    if (members.nodeChanges === this.#uniformAt) return false;
    const last = members.get(this.#differentName);
    if (last !== undefined && differs(last.node)) return true;
    const found = members.all().find(({ name, node }) =>
      name !== config.name && differs(node)
    );
    if (found === undefined) this.#uniformAt = members.nodeChanges;
    else this.#differentName = found.name;
    return found !== undefined;
  }
}
