/** The values that pass between a `ServerSession` and its driver, `port/connection.ts`. */

import type { LogLevel } from "../kit/log.ts";
import type { IncomingRequest } from "./commands.ts";
import type { RecordKind } from "./record_streams.ts";

/** What the driver must do, in order. */
export type SessionOutput =
  /** The client may send commands from now on. */
  | { readonly kind: "open" }
  /** Perform the request, then call `answer` or `refuse`. */
  | { readonly kind: "request"; readonly incoming: IncomingRequest }
  /** Follow the log at this level: call `startMonitor`, then `offerLog`. */
  | { readonly kind: "openMonitor"; readonly level: LogLevel }
  | { readonly kind: "closeMonitor" }
  /** End the query for results with this sequence number, as its deadline would. */
  | { readonly kind: "wrapUpQuery"; readonly seq: bigint }
  /**
   * Call `compareToken` or `refuseToken` when the rate limit on guesses allows
   * it.
   */
  | { readonly kind: "delayAuth" }
  /** The client has tried something that its token does not allow. */
  | { readonly kind: "refused"; readonly incoming: IncomingRequest }
  | {
    readonly kind: "log";
    readonly level: LogLevel;
    readonly text: string;
    /** Whether the client caused it with its input, and so can repeat it at will. */
    readonly isComplaint: boolean;
  }
  /** Close the connection once the responses have been sent. */
  | { readonly kind: "close" };

export interface RpcResponse {
  readonly error: string;
  /** A failure that the body reports. It is only for the audit log, and is not sent. */
  readonly failure?: string;
  /**
   * The encoded body. A long body is in several parts, which are written one
   * after another.
   */
  readonly body?: Uint8Array | readonly Uint8Array[];
}

export interface SessionWrite {
  /**
   * What the bytes are: responses to requests, or records beginning with this
   * kind.
   */
  readonly contentKind: "answer" | RecordKind;
  readonly bytes: Uint8Array;
}
