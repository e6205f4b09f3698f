/** One stream, and the errand for which we open it. `streams.ts` runs them. */

import type { Timer } from "../kit/deadlines.ts";
import type { StreamMessage } from "../wire/messages.ts";
import type { StreamReader } from "../wire/stream_frame.ts";
import type { InboundStream } from "./inbound_streams.ts";
import type { JoinTarget } from "./join.ts";
import type { KnownMember } from "./member.ts";
import type { StreamId } from "./output.ts";

/** How a dial ended. "failed" is everything that says nothing about the member. */
export type DialOutcome = "connected" | "refused" | "failed";

/** @param member `undefined` if no member of this layer has the name and the address */
export type DialListener = (
  member: KnownMember | undefined,
  outcome: DialOutcome,
) => void;

/** What we open a stream for. */
export interface OutboundRequest {
  readonly target: JoinTarget;
  /** Hears how the dial ended, in place of those who look for crashed members. */
  readonly onDial?: DialListener | undefined;
  /** Encrypts the request; by default the key that the peer is known to use. */
  readonly key?: Uint8Array;
  /** Whether it is not repeated with another key if the peer lacks this one. */
  readonly isLastTry?: boolean;
  /** The stream is connected: sends the request. */
  begin(stream: Stream): void;
  /** Takes the answer, and ends the stream. */
  answered(stream: Stream, message: StreamMessage): void;
  /** The stream has ended without one. */
  failed(stream: Stream, why: string): void;
}

/** @param isReleased whether the peer has said that it closes the stream */
export type KeptOpenListener = (hasSaidGoodbye: boolean) => void;

/** Either we have opened it for an errand, or a peer has. */
export type Opener =
  | { readonly outbound: OutboundRequest; readonly inbound?: undefined }
  | { readonly outbound?: undefined; readonly inbound: InboundStream };

export type Stream = Opener & {
  readonly id: StreamId;
  readonly reader: StreamReader;
  readonly timer: Timer;
  /** Whether the stream of an errand is connected. */
  isDialed: boolean;
  /** The key of our request; `undefined` for the primary. */
  key: Uint8Array | undefined;
  /** Whether the message of the peer has arrived; it may have ended its side already. */
  isComplete: boolean;
  receivedBytes: number;
  /** Hears how the stream ends, if both sides keep it open. */
  onKeptOpenEnd: KeptOpenListener | undefined;
};
