/**
 * The interface between an RPC port and the agent that carries out its
 * requests. The agent's side is in `lib/agent/request_handlers.ts`.
 */

import type {
  AccessControl,
  Permissions,
  TokenHolder,
} from "../../access/permissions.ts";
import type { LogLevel } from "../../kit/log.ts";
import type { Metrics } from "../../kit/metrics.ts";
import type { KnownTokens } from "../auth.ts";
import { type AnswerOf, type ArgsOf, encode } from "../request.ts";
import type {
  IncomingRequest,
  Requests,
  RpcCommands,
  SessionRequests,
} from "../commands.ts";
import { emptyResponse } from "../server_session.ts";
import type { RpcResponse } from "../session_output.ts";
import type { QueryEvent, SerfEvent } from "../../serf/event.ts";
import type { QueryListener } from "../../net/driver.ts";
import { KeyError } from "../../net/key_error.ts";
import type { AuthRateLimiter } from "./auth_rate_limiter.ts";

/** Starts a query, and returns a function that cancels it. */
export type QueryStart = (listener: QueryListener) => () => void;

/** The client that sent a request: its permissions, and access to its connection. */
export interface RequestContext {
  readonly permissions: Permissions;
  /** Who has these permissions; only for a client of the RPC port. */
  readonly tokenHolder?: TokenHolder;
  /**
   * Finds a query that this client received under this number, and can still
   * answer.
   */
  pendingQuery(id: bigint): QueryEvent | undefined;
  /** Starts a query, and streams its replies to the client. */
  openQuery(start: QueryStart): void;
}

/** A response that is already encoded, in one or more parts. */
export class EncodedResponse {
  constructor(readonly body: readonly Uint8Array[]) {}
}

type Result<Name, Request> =
  | AnswerOf<Request>
  // Only these responses can be long enough to need encoding in chunks.
  | (Name extends "members" | "membersFiltered" ? EncodedResponse
    : never);

/**
 * A handler for each of these requests. If a handler throws, the client gets
 * the error's message.
 */
export type RpcHandlersFor<Requests> = {
  readonly [Name in keyof Requests]: (
    args: ArgsOf<Requests[Name]>,
    context: RequestContext,
  ) => Result<Name, Requests[Name]> | Promise<Result<Name, Requests[Name]>>;
};

/** The handlers that every agent has. */
export type RpcHandlers = RpcHandlersFor<Omit<Requests, SessionRequests>>;

/** The agent's tokens and audit log, which all ports share. */
export interface RpcAccess
  extends
    KnownTokens,
    Pick<AccessControl, "audit" | "otherUserOf" | "refuse" | "subscribe"> {
  readonly authLimiter: AuthRateLimiter;
}

/** What the RPC port needs from an agent. */
export interface RpcTarget {
  /** All requests that the agent answers. */
  readonly commands: RpcCommands;
  /** The handlers, under the names in `commands`. */
  readonly rpcHandlers: RpcHandlers;
  readonly access: RpcAccess;
  readonly metrics: Metrics;
  /**
   * Calls the listener with each event.
   *
   * @returns a function that ends the subscription
   */
  subscribeEvents(listener: (event: SerfEvent) => void): () => void;
  /**
   * Registers clients that may answer queries, so that the agent does not
   * report that nothing handles such a query.
   *
   * @returns a function that removes the registration
   */
  addResponder(mayAnswer: (query: QueryEvent) => boolean): () => void;
  /**
   * Calls the listener with each new log line at or above the level. `backlog`
   * has the recent lines, oldest first.
   */
  subscribeLog(
    level: LogLevel,
    listener: (line: string) => void,
  ): { backlog: string[]; unsubscribe(): void };
  /** Logs a message that begins with its component, as in `agent.ipc: ...`. */
  log(level: LogLevel, text: string): void;
}

/** A client error that ends the connection without a response. */
export class FatalRequestError extends Error {}

/**
 * Carries out a request. An error in the handler or in encoding its result
 * becomes the response's error.
 *
 * @returns the response without a promise if the handler is synchronous, so
 *   that the responses to pipelined requests can be sent together
 * @throws {FatalRequestError} if the handler throws one
 */
export function dispatchRequest(
  { name, request, args }: IncomingRequest,
  rpcHandlers: RpcHandlers,
  context: RequestContext,
): RpcResponse | Promise<RpcResponse> {
  const { answer, form } = request;
  const succeed = (value: unknown): RpcResponse => {
    if (value instanceof EncodedResponse) {
      return { error: "", body: value.body };
    }
    if (!answer) return { error: "" };
    const failure = request.failure?.(value);
    const body = encode(answer, value);
    return { error: "", body, ...(failure && { failure }) };
  };
  const fail = (cause: Error): RpcResponse => {
    if (cause instanceof FatalRequestError) throw cause;
    // An empty error text would mean success.
    const error = cause.message || String(cause);
    if (form !== "always") return { error };
    return cause instanceof KeyError && answer
      ? { error, body: encode(answer, cause.report) }
      : { error, ...emptyResponse(request) };
  };
  try {
    const run = rpcHandlers[name as keyof RpcHandlers] as (
      args: unknown,
      context: RequestContext,
    ) => unknown;
    const value = run(args, context);
    return value instanceof Promise
      ? value.then(succeed).catch(fail)
      : succeed(value);
  } catch (cause) {
    return fail(cause as Error);
  }
}
