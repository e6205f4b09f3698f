/** The types for one TCP stream and for the request that we open it for. `streams.ts` runs them. */

import type { Timer } from "../../kit/deadlines.ts";
import type { StreamMessage } from "../../wire/messages.ts";
import type { StreamReader } from "../../wire/stream_frame.ts";
import type { InboundStream } from "./inbound_streams.ts";
import type { JoinTarget } from "../protocol/join.ts";
import type { SwimRecord } from "../protocol/member.ts";
import type { StreamId } from "../output.ts";

/**
 * How a dial ended. "failed" covers timeouts and all errors that are no evidence about the member.
 */
export type DialOutcome = "connected" | "refused" | "failed";

/** @param member the dialed member; `undefined` if no member has both its name and its address */
export type DialListener = (
  member: SwimRecord | undefined,
  outcome: DialOutcome,
) => void;

/** A request for which we open a stream, with the callbacks for each stage. */
export interface OutboundRequest {
  readonly target: JoinTarget;
  /** Receives the outcome of the dial, which otherwise goes to `StreamsHost.onDial`. */
  readonly onDial?: DialListener | undefined;
  /** The key that encrypts the request; by default the key that the peer is known to use. */
  readonly key?: Uint8Array;
  /** If true, the request is not retried with another key when the peer lacks this one. */
  readonly isLastTry?: boolean;
  /** Called when the stream is connected. It must send the request. */
  begin(stream: Stream): void;
  /** Called with the answer. It must end the stream, or keep it open as a watch connection. */
  answered(stream: Stream, message: StreamMessage): void;
  /** Called when the stream has ended without an answer. */
  failed(stream: Stream, why: string): void;
  /** For a request that has no answer: called instead of `failed` if the peer closes the stream. */
  closed?(): void;
}

/** Called when the stream of a user message has ended, with the reason if it has failed. */
export type SendListener = (why: string | undefined) => void;

/**
 * Called when the peer or the network ends a stream that was kept open.
 *
 * @param hasSaidGoodbye whether the peer announced the end, which a crashed process cannot do
 */
export type KeptOpenListener = (hasSaidGoodbye: boolean) => void;

/** A stream is either outbound, opened by us for a request, or inbound, opened by a peer. */
export type Opener =
  | { readonly outbound: OutboundRequest; readonly inbound?: undefined }
  | { readonly outbound?: undefined; readonly inbound: InboundStream };

export type Stream = Opener & {
  readonly id: StreamId;
  readonly reader: StreamReader;
  readonly timer: Timer;
  /** Whether an outbound stream has connected. */
  isDialed: boolean;
  /** The key of our request; `undefined` for the primary. */
  key: Uint8Array | undefined;
  /**
   * Whether the peer's whole message has arrived. From then on, the end of its input is no error.
   */
  isComplete: boolean;
  receivedBytes: number;
  /** Set while the stream is kept open as a watch connection. */
  onKeptOpenEnd: KeptOpenListener | undefined;
};
