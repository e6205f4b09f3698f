/**
 * Checks the arguments of a class's methods.
 *
 * `deno run` does not check types. Without a check, a wrong argument often counts as an
 * absent one: `members("web")` would list all members. So each method has an entry in a table
 * of its class, which says what it takes, and throws a `TypeError` for anything else.
 *
 * The commands of `serf` need no such checks, because their types are checked when they are built.
 */

import type { ArgumentValidator } from "./argument_kinds.ts";
import { type WarningSink, warnOnce } from "./misspelled_options.ts";

/** The arguments of a method, by name and in order. */
export type Parameters = Readonly<Record<string, ArgumentValidator>>;

/**
 * Checks the given arguments of one call against the method's parameters.
 *
 * @param warn gets the warnings instead of standard error
 * @throws {TypeError} for the first wrong argument
 */
export function checkArguments(
  method: string,
  given: readonly unknown[],
  parameters: Parameters,
  warn?: WarningSink,
): void {
  const warnHere: WarningSink = (text) =>
    warnOnce(`${method}(): ${text}`, warn);
  const problem = Object.entries(parameters)
    .map(([name, check], i) => check(given[i], name, warnHere))
    .find((each) => each !== undefined);
  if (problem !== undefined) throw new TypeError(`${method}(): ${problem}`);
}

const warnByObject = new WeakMap<object, WarningSink>();

/** Sends the warnings about calls of an object's methods to a log. */
export function sendWarnings(object: object, warn: WarningSink): void {
  warnByObject.set(object, warn);
}

/**
 * Wraps methods of a class so that they check their arguments first. For a wrong argument, an
 * async method rejects, and any other method throws.
 *
 * @param calls the arguments of each method, by its name
 */
export function checkCalls(
  { prototype }: { readonly prototype: object },
  calls: Readonly<Record<string, Parameters>>,
): void {
  for (const [name, parameters] of Object.entries(calls)) {
    const method = Reflect.get(prototype, name);
    const isAsync = method.constructor.name === "AsyncFunction";
    const checked = function (this: object, ...given: unknown[]): unknown {
      try {
        checkArguments(name, given, parameters, warnByObject.get(this));
      } catch (error) {
        if (isAsync) return Promise.reject(error);
        throw error;
      }
      return Reflect.apply(method, this, given);
    };
    Object.defineProperty(prototype, name, {
      value: checked,
      configurable: true,
      writable: true,
    });
  }
}
