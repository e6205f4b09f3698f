/**
 * What a request is. The control port, its client, the rights and the record of changes follow
 * from its declaration in `requests.ts`.
 */

import type { Rights, Scope } from "../access/rights.ts";
import type { Type } from "../wire/record.ts";
import { RpcWriter } from "./writer.ts";

/** @typeParam Args what the client sends, `void` for nothing */
export interface Declaration<Args, Answer> {
  readonly args?: Type<Args>;
  readonly answer?: Type<Answer>;
  /**
   * What the answer looks like:
   *
   * - `plain` (default): a body only without an error
   * - `always`: a body even with an error of the request itself
   * - `records`: no body, but records follow until the client or the agent ends them
   */
  readonly form?: "plain" | "always" | "records";
  /** What it needs; absent for what every client may do. */
  readonly scope?: Scope | ((args: Args) => readonly Scope[]);
  /** How the record of changes names it; `undefined` if it changes nothing. */
  change?(args: Args): string | undefined;
  /** Whether the agent ends after it, so that only its beginning can be recorded. */
  readonly endsAgent?: boolean;
  /** Whether it may close the port before it is answered, so that the port waits for that. */
  readonly closesPort?: boolean;
}

export interface Request<Args, Answer> extends Declaration<Args, Answer> {
  /** Its name on the wire. */
  readonly command: string;
}

// Only the places where a request is declared, answered or called know its types.
// deno-lint-ignore no-explicit-any
export type AnyRequest = Request<any, any>;

export type ArgsOf<R> = R extends Request<infer Args, infer _> ? Args : never;
export type AnswerOf<R> = R extends Request<infer _, infer Answer> ? Answer
  : never;

export function request<Args = void, Answer = void>(
  command: string,
  declaration: Declaration<Args, Answer>,
): Request<Args, Answer> {
  return { command, ...declaration };
}

/** What a request needs; empty for what every client may do. */
export function scopesOf<Args>(
  { scope }: Request<Args, unknown>,
  args: Args,
): readonly Scope[] {
  if (typeof scope === "function") return scope(args);
  return scope === undefined ? [] : [scope];
}

/** The first scope that a request needs and the rights lack. */
export function missingScope<Args>(
  request: Request<Args, unknown>,
  args: Args,
  rights: Rights,
): Scope | undefined {
  return scopesOf(request, args).find((scope) => !rights.allows(scope));
}

const writer = new RpcWriter();

/** A value as the control port sends it. */
export function encode<T>(type: Type<T>, value: T): Uint8Array {
  type.write(writer.begin(), value);
  return writer.finish();
}

const NIL = Uint8Array.of(0xc0);

/**
 * The value of a body.
 *
 * @param body found complete by a `ValueCutter`; `undefined` and nil for empty values
 * @throws {WireError} if it is of another type
 */
export function decodeBody<T>(type: Type<T>, body: Uint8Array = NIL): T {
  return type.read(body, 0, "body");
}
