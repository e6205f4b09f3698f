/**
 * The interface through which the SWIM engine queries the layer above, like memberlist's
 * `Delegate`. These methods are not notifications, and must not call back into the engine. The
 * engine reports what has happened through its outputs (`output.ts`).
 */

import type { NodeDescriptor, NodeState } from "../wire/messages.ts";
import type { TakeOptions } from "./protocol/broadcast_queue.ts";

export interface SwimHost {
  /**
   * Returns the opaque bytes that we announce, at most 512. For Serf, these are the encoded tags.
   */
  nodeMeta(): Uint8Array;

  /** Whether `takeBroadcasts` or `takeUrgent` might return something. */
  hasBroadcasts(): boolean;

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

  /** Whether a member that SWIM lists as dead is known to have left. */
  hasLeft(name: string): boolean;

  /** Returns why a node may not become a member, or `undefined` if it may. */
  refuseMember(node: NodeDescriptor): string | undefined;

  /** The mark that our packets carry if our cluster has a name. Joins then begin with a handshake. */
  readonly clusterMark: number | undefined;
}
