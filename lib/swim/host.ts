/**
 * The interface through which the SWIM engine queries the layer above, like memberlist's
 * `Delegate`. These methods are not notifications, and must not call back into the engine. The
 * engine reports what has happened through its outputs (`output.ts`).
 */

import type { NodeDescriptor, NodeState } from "../wire/messages.ts";
import type { Origin, TakeOptions } from "./protocol/broadcast_queue.ts";
import type { RingSides } from "./ring/hash_ring.ts";

export interface SwimHost {
  /**
   * Returns the opaque bytes that we announce, at most 512. For Serf, these are the encoded tags.
   */
  nodeMeta(): Uint8Array;

  /** Whether `takeBroadcasts` or `takeUrgent` might return something. */
  hasBroadcasts(): boolean;

  /** Whether a message of this origin waits for its first transmission. */
  hasFresh(origin: Origin): boolean;

  /** Whether a member announces that it forwards new broadcasts at once, see `hash_ring.ts`. */
  echoes(node: NodeDescriptor): boolean;

  /** The sides of the hash ring that may lack a message that we sent, see `implicit_acks.ts`. */
  unackedSides(): RingSides;

  /** Whether an event, a query or a leave waits for its first transmission. These have priority. */
  hasFreshPriority(): boolean;

  /** Takes messages for one packet, type byte included, and counts them as transmitted. */
  takeBroadcasts(options: TakeOptions): Uint8Array[];

  /** Like `takeBroadcasts`, for messages that go before the SWIM layer's own broadcasts. */
  takeUrgent(options: TakeOptions): Uint8Array[];

  /**
   * State of the layer above for a push/pull.
   *
   * @param request the members that the peer lists, if the peer has started the push/pull
   */
  localState(request?: readonly NodeState[]): Uint8Array;

  /** Payload of an ack to a direct ping; empty for none. */
  ackPayload(): Uint8Array;

  /** Returns why a node may not become a member, or `undefined` if it may. */
  refuseMember(node: NodeDescriptor): string | undefined;

  /** Whether an operator has pruned a member, so that old gossip must not bring it back. */
  isPruned(name: string): boolean;

  /** Returns why a peer that lists these members belongs to another cluster, or `undefined`. */
  refuseCluster(nodes: readonly NodeDescriptor[]): string | undefined;

  /**
   * The mark of our cluster if it has a name, see `cluster_guard.ts`. Joins then begin with a
   * handshake that checks the peer's cluster.
   */
  readonly clusterMark: number | undefined;

  /** Whether a member announces that it adds a cluster mark to its packets. */
  marksPackets(node: NodeDescriptor): boolean;
}
