/**
 * Who may do what: the types that both ports of an agent share.
 *
 *     token ──identify──▶ Caller ──rights.allows(scope)──▶ the request is carried out
 *                                                               │
 *                                 log, metric ◀──audit──────────┘
 */

/** Scopes without a name. */
export const PLAIN_SCOPES = [
  "read",
  "stream",
  "respond",
  "join",
  "leave",
  "force-leave",
  "rollout",
  "keys",
  "admin",
] as const;

/** What one request needs. The text after a colon may be any. */
export type Scope =
  | typeof PLAIN_SCOPES[number]
  | `event:${string}`
  | `query:${string}`
  | `rollout:${string}`
  | `tags:${string}`;

export interface Rights {
  /** Whether a request may be carried out now. Streams ask again; see `subscribe`. */
  allows(scope: Scope): boolean;
  /** What has become of the token, for people; absent as long as it is valid. */
  readonly end?: "has expired" | "was revoked" | undefined;
}

/** Everything: the rights of `rpc_auth`, and of `admin`. */
export const ALL_RIGHTS: Rights = { allows: () => true };
export const NO_RIGHTS: Rights = { allows: () => false };

export interface Holder {
  /** Name of the token; `-` without one. */
  readonly name: string;
  readonly rights: Rights;
}

export interface Caller extends Holder {
  /** `ip:port`, or `unix:///path` for a Unix socket. */
  readonly from: string;
  /** Whether the request came from this machine: loopback or a Unix socket. */
  readonly isLocal: boolean;
}

/** Who has made a change, for the record. */
export type Author = Pick<Caller, "name" | "from">;

export interface Refusal {
  /**
   * - `wrong`: unknown or revoked (HTTP 401)
   * - `expired`: it was valid once (HTTP 401)
   * - `busy`: not compared, because too many wrong ones came from there (HTTP 429)
   */
  readonly refused: "wrong" | "expired" | "busy";
}

/** Precedes the address of a proxy that has passed on somebody's request. */
export const PROXY_PREFIX = "proxy:";

/** What a port needs from the agent. */
export interface AccessControl {
  /**
   * Finds out who is asking. After many wrong tokens of one source, others of it must wait.
   *
   * @param token as the client sent it; `undefined` without one
   * @param from `ip:port`, or `unix:///path` for a Unix socket; `PROXY_PREFIX` before
   * it says that the client is somewhere else
   */
  identify(token: string | undefined, from: string): Promise<Caller | Refusal>;
  /**
   * Logs and counts a change.
   *
   * @param what such as `event deploy`; it may contain any characters
   * @param result `ok`, `started`, or the reason of the failure
   */
  audit(author: Author, what: string, result: string): void;
  /**
   * Logs and counts a request that was refused for lack of a right. Many of them are only
   * counted.
   *
   * @param what as in `audit`, also for a request that would change nothing
   */
  refuse(author: Author, what: string): void;
  /** Calls the listener whenever rights may have been lost. @returns ends the subscription */
  subscribe(listener: () => void): () => void;
}
