/**
 * The types for access control, which the RPC port and the HTTP port share.
 *
 *     token ──identify──▶ Caller ──permissions.allows(scope)──▶ the request is carried out
 *                                                               │
 *                                 log, metric ◀──audit──────────┘
 */

/** The ends of a connection. The library's declarations include this file, so it names no type of Deno. */
export type ConnectionEnds = Readonly<
  Record<
    "localAddr" | "remoteAddr",
    { hostname: string; port: number } | { path: string }
  >
>;

/** The scopes that take no name after a colon. */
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

/**
 * One permission that a request needs. Any string may follow the colon.
 *
 * `files` is the right to get the file of a query, and to send an event that names a stored file.
 * Every token has it. Only other local users lack it.
 */
export type Scope =
  | typeof PLAIN_SCOPES[number]
  | "files"
  | `event:${string}`
  | `query:${string}`
  | `rollout:${string}`
  | `tags:${string}`;

export interface Permissions {
  /**
   * Whether a request with this scope is allowed now. Streams must check again
   * when `AccessControl.subscribe` reports a change.
   */
  allows(scope: Scope): boolean;
  /**
   * Why the token is no longer valid, for error messages; absent while it is
   * valid.
   */
  readonly invalidReason?: "has expired" | "was revoked" | undefined;
}

/** The permissions of `rpc_auth`, which allow everything. */
export const ALL_PERMISSIONS: Permissions = { allows: () => true };
/**
 * Without tokens, other local users get nothing that the system denies them: the agent's keys,
 * files, log and settings, and the power to stop it. HashiCorp's applications rely on the rest.
 */
export const OTHER_USERS_PERMISSIONS: Permissions = {
  allows: (scope) => !/^((admin|keys|leave|files)$|event:config:)/.test(scope),
};
export const NO_PERMISSIONS: Permissions = { allows: () => false };

/** A client on this machine that is neither root nor the agent's user; see `other_users.ts`. */
export interface OtherUser {
  /** Who has all permissions, such as `root or the user serf`. */
  readonly neededUser: string;
  /** False if the client may be anybody, because the kernel has not told. */
  readonly isKnown: boolean;
}

/** A client as its token identifies it. */
export interface TokenHolder {
  /** The name of the token; `-` for a client without one. */
  readonly name: string;
  /** Identifies a token of the tokens file, whose name may pass to another token. */
  readonly id?: string;
  /** Present if the client's user decides its permissions, because the agent has no tokens. */
  readonly otherUser?: OtherUser | undefined;
  readonly permissions: Permissions;
}

export interface Caller extends TokenHolder {
  /** `ip:port`, or `unix:///path` for a Unix socket. */
  readonly from: string;
  /** Whether the request came from this machine: loopback or a Unix socket. */
  readonly isLocal: boolean;
  /** For a client without a token: the permissions that it would have on the RPC port. */
  readonly ifTrusted?: Permissions;
  /** Whether `ifTrusted` is what the entry `anonymous` grants, and not the lack of any tokens. */
  readonly isAnonymousEntry?: boolean;
}

/** Who has made a change, for the audit log. */
export type Author = Pick<Caller, "name" | "from" | "otherUser">;

export interface Refusal {
  /**
   * - `wrong`: unknown or revoked (HTTP 401)
   * - `expired`: it was valid once (HTTP 401)
   * - `busy`: not compared, because too many wrong tokens came from this source (HTTP 429)
   */
  readonly refused: "wrong" | "expired" | "busy";
}

/** Marks an address as that of a proxy that has forwarded the request. */
export const PROXY_PREFIX = "proxy:";

/** What a port needs from the agent. */
export interface AccessControl {
  /**
   * Identifies an HTTP client. After many wrong tokens from one source, further
   * tokens from it must wait.
   *
   * @param token the token as the client sent it; `undefined` if it sent none
   * @param from `ip:port`, or `unix:///path` for a Unix socket; with
   *   `PROXY_PREFIX` in front, the client does not count as local
   * @param otherUser the result of `otherUserOf` for its connection
   */
  identify(
    token: string | undefined,
    from: string,
    otherUser?: OtherUser,
  ): Promise<Caller | Refusal>;
  /** Says who has connected. Call it at once when a connection is accepted. */
  otherUserOf(conn: ConnectionEnds): OtherUser | undefined;
  /**
   * Logs and counts a change.
   *
   * @param what the change, such as `event deploy`; it may contain any
   *   characters
   * @param result `ok`, `started`, or the reason for the failure
   */
  audit(author: Author, what: string, result: string): void;
  /**
   * Logs and counts a request that was refused for lack of permission. Beyond a
   * rate limit, refusals are only counted.
   *
   * @param what as in `audit`, but also given for a request that would change
   *   nothing
   */
  refuse(author: Author, what: string): void;
  /**
   * Calls the listener whenever clients may have lost permissions.
   *
   * @returns a function that ends the subscription
   */
  subscribe(listener: () => void): () => void;
}
