/** Maps that programs receive, such as the tags of a member. */

function toJSON(this: ReadonlyMap<string, unknown>): Record<string, unknown> {
  return Object.fromEntries(this);
}

/**
 * An empty map that `JSON.stringify` writes as an object with its entries, instead of `{}`.
 * It is no subclass, so that tests of programs still find it equal to a plain `Map`.
 */
export function jsonMap<Value>(): Map<string, Value> {
  const map = new Map<string, Value>();
  return Object.defineProperty(map, "toJSON", { value: toJSON });
}
