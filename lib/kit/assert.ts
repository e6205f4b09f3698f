/**
 * Assertions about our own code.
 *
 * A failed assertion is our bug. Bad bytes from a peer raise a `WireError`, and an invalid argument
 * raises a built-in error class. Assertions stay on in production: a wrong membership table is
 * worse than a stopped process.
 */

/** Thrown when an assertion fails. */
export class AssertionError extends Error {
  override name = "AssertionError";
}

/**
 * Throws unless `condition` holds.
 *
 * @throws {AssertionError} when `condition` is false
 */
export function assert(condition: boolean, detail: string): asserts condition {
  if (!condition) throw new AssertionError(`Assertion failed: ${detail}`);
}

/** Returns `value`, which must not be `undefined`. */
export function defined<T>(value: T | undefined, detail: string): T {
  if (value === undefined) {
    throw new AssertionError(`Assertion failed: ${detail} is undefined`);
  }
  return value;
}

/** The default case of a switch that covers a whole union. */
export function unreachable(value: never): never {
  throw new AssertionError(`Unreachable case: ${JSON.stringify(value)}`);
}
