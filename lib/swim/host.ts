/**
 * What the SWIM engine asks of the layer above. These are questions, not notifications: none
 * may call back into the engine. What happened is told through outputs.
 */

import type { NodeDescriptor, NodeState } from "../wire/messages.ts";
import type { Origin, TakeOptions } from "./broadcast_queue.ts";
import type { RingSides } from "./hash_ring.ts";

export interface SwimHost {
  /** Our opaque bytes (Serf: encoded tags); at most 512. */
  nodeMeta(): Uint8Array;

  /** Whether `takeBroadcasts` or `takeUrgent` might return something. */
  hasBroadcasts(): boolean;

  /** Whether a message of that origin was never sent. */
  hasFresh(origin: Origin): boolean;

  /** Whether a member passes news on to its neighbours on the ring at once, see `hash_ring.ts`. */
  echoes(node: NodeDescriptor): boolean;

  /** Where members stand that may lack a message which they were sent, see `hash_ring.ts`. */
  unackedSides(): RingSides;

  /** Whether an event, a query or a leave was never sent: these do not wait behind claims. */
  hasFreshPriority(): boolean;

  /** User messages to gossip, type byte included, each already counted as transmitted. */
  takeBroadcasts(options: TakeOptions): Uint8Array[];

  /** The same for what must not wait behind our broadcasts. Asked first. */
  takeUrgent(options: TakeOptions): Uint8Array[];

  /**
   * State of the layer above for a push/pull.
   *
   * @param request the members that the peer lists, if it has begun the exchange
   */
  localState(request?: readonly NodeState[]): Uint8Array;

  /** Payload of an ack to a direct ping; empty for none. */
  ackPayload(): Uint8Array;

  /** Why a member may not come in, `undefined` when it may. */
  refuseMember(node: NodeDescriptor): string | undefined;

  /** Whether a member was removed on request, so that only news from itself may bring it back. */
  isPruned(name: string): boolean;

  /** Why a peer that knows these members belongs to another cluster, if it does. */
  refuseCluster(nodes: readonly NodeDescriptor[]): string | undefined;

  /** The mark of our cluster if it has a name, see `cluster_guard.ts`. We then look before we join. */
  readonly clusterMark: number | undefined;

  /** Whether a member says that it adds such a mark to its packets. */
  marksPackets(node: NodeDescriptor): boolean;
}
