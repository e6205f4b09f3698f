/**
 * How an agent is asked to carry out a request. What it does is in `lib/agent/answers.ts`.
 */

import type { AccessControl, Rights } from "../../access/rights.ts";
import type { LogLevel } from "../../kit/log.ts";
import type { Metrics } from "../../kit/metrics.ts";
import type { KnownTokens } from "../auth.ts";
import { type AnswerOf, type ArgsOf, encode } from "../request.ts";
import {
  type Answer,
  type Commands,
  emptyAnswer,
  type IncomingRequest,
  type Requests,
  type SessionRequests,
} from "../server_session.ts";
import type { QueryEvent, SerfEvent } from "../../serf/event.ts";
import type { QueryListener } from "../../net/driver.ts";
import { KeyError } from "../../net/key_error.ts";
import type { TokenTurns } from "./token_turns.ts";

/** Begins a query. @returns gives it up */
export type QueryStart = (listener: QueryListener) => () => void;

/** The client that has sent a request, and what its connection carries. */
export interface Asker {
  readonly rights: Rights;
  /** The query that it has been sent under this number. */
  pendingQuery(id: bigint): QueryEvent | undefined;
  /** Begins a query, and passes on its replies. */
  openQuery(start: QueryStart): void;
}

/** An answer that is encoded already, in parts. */
export class EncodedAnswer {
  constructor(readonly body: readonly Uint8Array[]) {}
}

type Result<Name, Request> =
  | AnswerOf<Request>
  // Others are never long.
  | (Name extends "readEvents" | "members" | "membersFiltered" ? EncodedAnswer
    : never);

/** A function for each of some requests. The client gets the message of its error. */
export type AnswersTo<Requests> = {
  readonly [Name in keyof Requests]: (
    args: ArgsOf<Requests[Name]>,
    asker: Asker,
  ) => Result<Name, Requests[Name]> | Promise<Result<Name, Requests[Name]>>;
};

/** What every agent answers. */
export type Answers = AnswersTo<Omit<Requests, SessionRequests>>;

/** Its tokens, which all ports share. */
export interface RpcAccess
  extends KnownTokens, Pick<AccessControl, "audit" | "refuse" | "subscribe"> {
  readonly turns: TokenTurns;
}

/** What the control port needs from an agent. */
export interface RpcTarget {
  /** All requests that it answers. */
  readonly commands: Commands;
  /** By the names in `commands`. */
  readonly answers: Answers;
  readonly access: RpcAccess;
  readonly metrics: Metrics;
  /** @returns ends the subscription */
  subscribeEvents(listener: (event: SerfEvent) => void): () => void;
  /**
   * Tells the agent of clients that may answer queries, so that it does not report that nothing
   * handles them.
   *
   * @returns ends that
   */
  addResponder(mayAnswer: (query: QueryEvent) => boolean): () => void;
  /** `backlog` has the recent lines at or above the level, oldest first. */
  subscribeLog(
    level: LogLevel,
    listener: (line: string) => void,
  ): { backlog: string[]; unsubscribe(): void };
  /** @param text begins with the component: `agent.ipc: ...` */
  log(level: LogLevel, text: string): void;
}

/** The client has made a mistake that ends the connection instead of being answered. */
export class UnanswerableError extends Error {}

/**
 * Carries out a request. Its errors become part of the answer, also those of encoding it.
 *
 * @returns the answer itself unless it must be waited for, so that the answers to
 * several requests can be sent together
 * @throws {UnanswerableError}
 */
export function answerTo(
  { name, request, args }: IncomingRequest,
  answers: Answers,
  asker: Asker,
): Answer | Promise<Answer> {
  const { answer, form } = request;
  const succeed = (value: unknown): Answer => {
    if (value instanceof EncodedAnswer) return { error: "", body: value.body };
    return answer ? { error: "", body: encode(answer, value) } : { error: "" };
  };
  const fail = (cause: Error): Answer => {
    if (cause instanceof UnanswerableError) throw cause;
    // An empty text would report success.
    const error = cause.message || String(cause);
    if (form !== "always") return { error };
    return cause instanceof KeyError && answer
      ? { error, body: encode(answer, cause.report) }
      : { error, ...emptyAnswer(request) };
  };
  try {
    const run = answers[name as keyof Answers] as (
      args: unknown,
      asker: Asker,
    ) => unknown;
    const value = run(args, asker);
    return value instanceof Promise
      ? value.then(succeed).catch(fail)
      : succeed(value);
  } catch (cause) {
    return fail(cause as Error);
  }
}
