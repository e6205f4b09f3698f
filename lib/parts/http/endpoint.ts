/** What an endpoint says about itself, and what it gets of its agent and the client. */

import type { AccessControl, Caller, Scope } from "../../access/rights.ts";
import type { Coordinate } from "../../coordinate/coordinate.ts";
import type { Asker, RpcTarget } from "../../control/port/answers.ts";
import type {
  AnswerOf,
  AnyRequest,
  ArgsOf,
  Request,
} from "../../control/request.ts";
import type { Journal } from "../journal/journal.ts";
import type { Member } from "../../serf/member/member.ts";
import type { PortAgent } from "../part.ts";
import type { HttpAnswer, HttpRequest } from "./message.ts";
import type {
  Fields,
  FieldValues,
  JsonSchema,
  Schema,
} from "../../kit/schema.ts";

/** The agent of the port. */
export interface HttpTarget
  extends PortAgent, Pick<RpcTarget, "addResponder" | "answers" | "commands"> {
  /** What the agent has seen. */
  readonly journal: Journal;
  readonly access: AccessControl;
  /** Members that count as alive, but do not answer this agent at the moment. */
  readonly suspectCount: number;
  /** For how long the next work of the node has been overdue, ms. */
  readonly overdueMs: number;
  /** Sorted by name. */
  members(): readonly Member[];
  /** `undefined` if the agent does not know the coordinate of the member. */
  coordinate(node: string): Coordinate | undefined;
}

export type Method = "GET" | "POST" | "PUT" | "PATCH" | "DELETE";

/**
 * The names in the braces of a path such as `/v1/members/{name}/force-leave`. One with a
 * plus stands for all that follows, as in `/v1/kv/{+key}`. Source: RFC 6570, section 3.2.3.
 */
type PathNames<P extends string> = P extends
  `${string}{${infer N}}${infer Rest}`
  ? (N extends `+${infer All}` ? All : N) | PathNames<Rest>
  : never;

/** A request that has been checked. */
export interface Call<P extends string, Q extends Fields, B> {
  readonly request: HttpRequest;
  /** The parts of the path that are in braces, decoded. */
  readonly path: Readonly<Record<PathNames<P>, string>>;
  readonly query: FieldValues<Q>;
  readonly body: B;
  readonly caller: Caller;
  /**
   * Takes a place for a request that will last.
   *
   * @param end called when the port closes, with the reason for the reader
   * @returns frees the place
   * @throws {Problem} if there is none
   */
  reserveStream(end: (reason: string) => void): () => void;
  /**
   * Asks the agent to carry out a request of its control port, with the rights of the caller.
   *
   * @param more what the request needs of a connection, if it does
   * @throws {Problem} as `perform`
   */
  ask<Args, Answer>(
    request: Request<Args, Answer>,
    args: Args,
    more?: Partial<Asker>,
  ): Promise<Answer>;
}

/** The parts of a call that matter while it lasts. */
export type LastingCall = Pick<
  Call<string, Fields, unknown>,
  "request" | "reserveStream"
>;

/** Passes a request on to the agent, with the arguments that the endpoint names. */
export type Ask<R> = (more?: Partial<Asker>) => Promise<AnswerOf<R>>;

/** @typeParam R the request to the agent that it passes on, if it does */
export interface EndpointSpec<
  P extends string,
  Q extends Fields,
  B,
  R extends AnyRequest = never,
> {
  /** What it does: an imperative without a period. */
  readonly about: string;
  /** The request that it passes on to the agent; `scope` and `change` follow from that. */
  readonly forwards?: R;
  /** The arguments of that request, if it has some. */
  args?(call: Call<P, Q, B>): ArgsOf<R>;
  /** What that request needs, for people, if it depends on the arguments: `event:NAME`. */
  readonly needs?: string;
  /** What a caller must be allowed. Absent if anyone may call it. */
  readonly scope?: Scope;
  /**
   * Parameters. One that is a record takes all that begin with its name and a point:
   * `tag.role=web` is `tag: { role: "web" }`.
   */
  readonly query?: Q;
  /** Headers that change the answer, and how. */
  readonly headers?: Readonly<Record<string, string>>;
  readonly body?: Schema<B>;
  /**
   * Whether the body may have any `Content-Type`, and its keys any case, as for programs in
   * Go. Only for methods that forms of web pages cannot send.
   */
  readonly isLenient?: boolean;
  /** The answer in JSON. */
  readonly answer?: Schema<unknown>;
  /** A status besides 200 that has this answer, too. */
  readonly alsoStatus?: number;
  /** Content types of an answer that is not JSON. */
  readonly types?: readonly string[];
  /** How the log of changes names it, such as `event deploy`; `undefined` if it makes none. */
  change?(call: Call<P, Q, B>): string | undefined;
}

// The types of a call only matter where an endpoint is defined.
// deno-lint-ignore no-explicit-any
export type AnyCall = Call<any, any, any>;

export interface Endpoint {
  readonly method: Method;
  /** With names in braces. */
  readonly path: string;
  /** Matches the paths of its requests. */
  readonly pattern: RegExp;
  // deno-lint-ignore no-explicit-any
  readonly spec: EndpointSpec<string, any, any, any>;
  /** Checks the parameters. */
  readonly querySchema: JsonSchema;
  readonly scope: AnyRequest["scope"];
  argsOf(call: AnyCall): unknown;
  changeOf(call: AnyCall): string | undefined;
  handle(call: AnyCall): Handled;
}

/** The answer; nothing for one without a body. */
export type Handled = HttpAnswer | Promise<HttpAnswer | void>;
