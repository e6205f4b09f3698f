/**
 * The type of a request definition. From the definitions in `requests.ts`,
 * the RPC port and its client derive the encoding, the required permissions and
 * the line in the audit log.
 */

import type { Permissions, Scope } from "../access/permissions.ts";
import type { Type } from "../wire/record.ts";
import { RpcWriter } from "./writer.ts";

/**
 * Describes one request.
 *
 * @typeParam Args what the client sends; `void` for nothing
 */
export interface RequestDefinition<Args, Answer> {
  readonly args?: Type<Args>;
  readonly answer?: Type<Answer>;
  /**
   * What the response looks like:
   *
   * - `plain` (default): a body only without an error
   * - `always`: a body even with an error of the request itself
   * - `records`: no body, but records follow until the client or the agent ends them
   */
  readonly form?: "plain" | "always" | "records";
  /** The permissions that it needs; absent if every client may send it. */
  readonly scope?: Scope | ((args: Args) => readonly Scope[]);
  /** Its description in the audit log; `undefined` if it changes nothing. */
  change?(args: Args): string | undefined;
  /** The failure that an answer reports in its body, for the audit log; empty if it reports none. */
  failure?(answer: Answer): string;
  /**
   * Whether the agent shuts down after it, so that the audit log can record
   * only its start.
   */
  readonly endsAgent?: boolean;
  /**
   * Whether it may close the port. The port then waits for its response before
   * it closes.
   */
  readonly closesPort?: boolean;
}

export interface Request<Args, Answer> extends RequestDefinition<Args, Answer> {
  /** The name of the command on the wire. */
  readonly command: string;
}

// Only the code that declares, answers or sends a request knows its types.
// deno-lint-ignore no-explicit-any
export type AnyRequest = Request<any, any>;

export type ArgsOf<R> = R extends Request<infer Args, infer _> ? Args : never;
export type AnswerOf<R> = R extends Request<infer _, infer Answer> ? Answer
  : never;

export function request<Args = void, Answer = void>(
  command: string,
  definition: RequestDefinition<Args, Answer>,
): Request<Args, Answer> {
  return { command, ...definition };
}

/** The scopes that a request needs; empty if every client may send it. */
export function scopesOf<Args>(
  { scope }: Request<Args, unknown>,
  args: Args,
): readonly Scope[] {
  if (typeof scope === "function") return scope(args);
  return scope === undefined ? [] : [scope];
}

/** The first scope that the request needs and the client does not have. */
export function missingScope<Args>(
  request: Request<Args, unknown>,
  args: Args,
  permissions: Permissions,
): Scope | undefined {
  return scopesOf(request, args).find((scope) => !permissions.allows(scope));
}

const writer = new RpcWriter();

/** Encodes a value in the msgpack dialect of the RPC port. */
export function encode<T>(type: Type<T>, value: T): Uint8Array {
  type.write(writer.begin(), value);
  return writer.finish();
}

const NIL = Uint8Array.of(0xc0);

/**
 * Decodes a body.
 *
 * @param body a complete value from a `MsgpackFramer`; nil or `undefined` gives
 *   the type's empty value
 * @throws {WireError} if the body has another type
 */
export function decodeBody<T>(type: Type<T>, body: Uint8Array = NIL): T {
  return type.read(body, 0, "body");
}
