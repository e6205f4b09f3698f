/** The outputs of the SWIM engine, for the layer above and for the driver. */

import type { LogLevel } from "../kit/log.ts";
import type { NodeDescriptor, NodeState } from "../wire/messages.ts";
import type { SwimMember } from "./protocol/member.ts";

/** Identifies a request to the engine; an engine never reuses a number. */
export type OperationId = number;

/** Identifies an inbound or outbound stream; an engine never reuses a number. */
export type StreamId = number;

/** Why a stream could not be dialed. */
export interface DialFailure {
  /** The error in Go's wording: `dial tcp 10.0.0.1:7946: connect: connection refused`. */
  readonly why: string;
  /**
   * True only for ECONNREFUSED, which the other machine sends when no process listens on the port.
   * Timeouts and missing routes are no evidence of a crash, so they do not set this.
   */
  readonly isRefused: boolean;
}

/**
 * The result of a connectivity test of one member.
 *
 * @internal
 */
export interface TrialResult {
  /**
   * Time from the start of the test to the first ack of a short ping, ms; `undefined` without one.
   */
  readonly shortMs: number | undefined;
  /** The same for a ping that fills a packet. */
  readonly longMs: number | undefined;
  /** How far a ping over a stream got. */
  readonly stream: "answered" | "connected" | "refused" | "failed";
  /**
   * How many short pings were sent and answered. `lost` leaves out the pings sent after the last
   * answer, because a paused member may still answer them.
   */
  readonly pings?: {
    readonly sent: number;
    readonly answered: number;
    readonly lost: number;
  };
  /** Whether several connections were accepted, and ended by the other side without an ack. */
  readonly isTurnedAway?: boolean;
  /** The probe timeout of our profile, ms. An answer that takes longer is late. */
  readonly timeoutMs?: number;
}

/** The result of a join. */
export interface JoinOutcome {
  /** Number of addresses with a successful push/pull. */
  readonly contacted: number;
  /** One message per failed address, in the order of the addresses. */
  readonly errors: readonly string[];
}

/** Events for the layer above. */
export type SwimEvent =
  | { readonly kind: "memberJoin"; readonly member: SwimMember }
  | {
    readonly kind: "memberLeave";
    readonly member: SwimMember;
    /** Whether the member itself announced that it leaves. */
    readonly hasLeft: boolean;
  }
  /** A member that is dead or has left here announces that it leaves. It comes for each copy. */
  | {
    readonly kind: "lateDeparture";
    readonly name: string;
    readonly incarnation: number;
  }
  | { readonly kind: "memberUpdate"; readonly member: SwimMember }
  /** A live member announces the same IPv4 address in its other form; see `address_form.ts`. */
  | { readonly kind: "memberAddressForm"; readonly member: SwimMember }
  /** A live member has become unreachable, or no longer is. */
  | { readonly kind: "reachability"; readonly name: string }
  | {
    readonly kind: "conflict";
    readonly existing: SwimMember;
    readonly other: NodeDescriptor;
  }
  /** Members list this node at another `ip:port` that leads to it; see `former_address.ts`. */
  | { readonly kind: "formerAddress"; readonly address: string }
  | {
    readonly kind: "hostMessage";
    readonly body: Uint8Array;
    /** `ip:port` that the packet or stream came from. */
    readonly from: string;
  }
  | {
    readonly kind: "remoteState";
    readonly body: Uint8Array;
    readonly isJoin: boolean;
    /** Whether this state is the reply to a push/pull that we started. */
    readonly isReply: boolean;
    /** What the peer knows about members; valid until the next input. */
    readonly states: readonly NodeState[];
  }
  | {
    readonly kind: "pingCompleted";
    readonly member: SwimMember;
    readonly rttMs: number;
    readonly payload: Uint8Array;
  }
  /**
   * A request has finished. The layer above runs the callback, outside of the engine's call stack.
   */
  | { readonly kind: "result"; callback(): void };

/** Outputs that the driver performs. */
export type DriverOutput =
  | { readonly kind: "packet"; readonly to: string; readonly bytes: Uint8Array }
  | { readonly kind: "dial"; readonly streamId: StreamId; readonly to: string }
  | {
    readonly kind: "write";
    readonly streamId: StreamId;
    readonly bytes: Uint8Array;
  }
  /** Closes a stream or cancels a dial. Sends everything written first, unless `isAbrupt`. */
  | {
    readonly kind: "close";
    readonly streamId: StreamId;
    readonly isAbrupt?: true;
  }
  /** `text` starts with its component, as in `memberlist: Suspect ...`. */
  | { readonly kind: "log"; readonly level: LogLevel; readonly text: string };

export type SwimOutput = DriverOutput | SwimEvent;
