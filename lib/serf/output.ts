/** The engine's outputs: events, query replies and operation results. */

import type { RotationRecord } from "./query/key_record.ts";
import type { DriverOutput, OperationId, TrialResult } from "../swim/output.ts";
import type { SerfEvent } from "./event.ts";

/** How a request to the engine ended. */
export interface OperationResult {
  readonly kind: "done";
  readonly operation: OperationId;
  /** Join only: how many addresses were contacted. */
  readonly contacted?: number;
  /** Join only: one error message per address that failed, even if others succeeded. */
  readonly errors?: readonly string[];
  /** Key requests only, even failed ones: the responses of the members. */
  readonly keys?: KeyReport;
  /**
   * Only for `tryMember`: the connectivity test result, which says which network paths work; absent
   * if the member is unknown.
   */
  readonly trial?: TrialResult;
  /** Only for `tryAddresses`: for each address, whether a member has reached us there. */
  readonly isReached?: readonly boolean[];
  /** Why it failed; absent on success. */
  readonly error?: string;
}

/** The aggregated responses to a key request. */
export interface KeyReport {
  /** By member, why it failed, or a note if it succeeded. */
  readonly messages: ReadonlyMap<string, string>;
  /** By key in base64, how many members have it; only for a list. */
  readonly keyCounts: ReadonlyMap<string, number>;
  /**
   * By key in base64, how many members encrypt with it. Requests other than a list count all
   * members under the empty string.
   */
  readonly primaryCounts: ReadonlyMap<string, number>;
  /** By member, its keys in base64, the primary first; only for a list. */
  readonly rings: ReadonlyMap<string, readonly string[]>;
  /** Members alive when the request began, ourselves included. */
  readonly nodes: number;
  readonly responses: number;
  /** Responses that report a failure, or cannot be read. */
  readonly errors: number;
}

/** A reply to a query that this node originated. No reply follows the operation's `done` output. */
export type QueryReply =
  /** `from` has received the query, and its filters match. */
  | { readonly kind: "ack"; readonly from: string }
  | {
    readonly kind: "response";
    readonly from: string;
    readonly payload: Uint8Array;
  };

/** Text for the snapshot file, to be written in the order of the outputs. */
export interface PersistOutput {
  readonly kind: "persist";
  /** Whether to append to the file or to replace its contents. */
  readonly write: "append" | "replace";
  /** Whole lines. */
  readonly text: string;
  /** Whether it must be on the disk before the process ends. */
  readonly sync: boolean;
}

/** What the driver must do, in order. */
export type Output =
  | DriverOutput
  | { readonly kind: "event"; readonly event: SerfEvent }
  | {
    readonly kind: "queryReply";
    readonly operation: OperationId;
    readonly reply: QueryReply;
  }
  | PersistOutput
  /** A query has a filter that needs a compiler: see `provideCompiler`. */
  | { readonly kind: "compilerWanted" }
  /**
   * Save these keys, the primary first, in place of the previous ones; then call
   * `keyringSaved`. Saves must be done in order. Only if `savesKeyring` is set.
   */
  | {
    readonly kind: "saveKeyring";
    readonly saveId: number;
    readonly keys: readonly Uint8Array[];
    /**
     * True if the keys have not changed since the last save. The driver writes them only if that
     * save failed. If another process has changed the stored keys, the driver leaves them alone and
     * reports an error.
     */
    readonly isRepeated?: boolean;
    /** The state of the current key rotation, to be saved together with the keys. */
    readonly record?: RotationRecord;
  }
  /** The engine has shut itself down after losing a vote about our name. */
  | { readonly kind: "stopped" }
  | OperationResult;
