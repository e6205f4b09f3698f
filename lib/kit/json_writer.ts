/**
 * Writes JSON as Go does.
 *
 * Our own writer, because `JSON.stringify` neither takes maps and bigints nor
 * escapes as much, and users compare our output with that of HashiCorp's agent.
 *
 * Source: Go, package encoding/json (`MarshalIndent`).
 */

/** A value that can be written as JSON. Maps are sorted by key, objects are not. */
export type JsonValue =
  | null
  | boolean
  | number
  | bigint
  | string
  | readonly JsonValue[]
  | ReadonlyMap<string, JsonValue>
  | { readonly [key: string]: JsonValue };

/** The entries of a map, sorted by the bytes of their keys. */
export function sortedEntries<T>(map: ReadonlyMap<string, T>): [string, T][] {
  return [...map].sort(([a], [b]) => compareText(a, b));
}

/** Compares by UTF-8 bytes, which is the order of code points. */
export function compareText(a: string, b: string): number {
  let at = 0;
  while (at < a.length && a[at] === b[at]) at++;
  return (a.codePointAt(at) ?? -1) - (b.codePointAt(at) ?? -1);
}

/** Indents by two spaces and escapes `<`, `>` and `&`. */
export function renderJson(value: JsonValue, margin = ""): string {
  if (typeof value === "string") return jsonText(value);
  if (value === null || typeof value !== "object") return String(value);
  const inner = `${margin}  `;
  if (Array.isArray(value)) {
    const items = value.map((item) => inner + renderJson(item, inner));
    return enclose("[", items, "]", margin);
  }
  const entries = value instanceof Map
    ? sortedEntries<JsonValue>(value)
    : Object.entries(value as Record<string, JsonValue>);
  const lines = entries.map(([key, item]) =>
    `${inner}${jsonText(key)}: ${renderJson(item, inner)}`
  );
  return enclose("{", lines, "}", margin);
}

function enclose(
  open: string,
  lines: readonly string[],
  close: string,
  margin: string,
): string {
  if (lines.length === 0) return open + close;
  return `${open}\n${lines.join(",\n")}\n${margin}${close}`;
}

function jsonText(text: string): string {
  return JSON.stringify(text).replace(
    /[<>&\u2028\u2029]/g,
    (char) => `\\u${char.charCodeAt(0).toString(16).padStart(4, "0")}`,
  );
}

/**
 * `JSON.stringify` calls this before a replacer, and replacers look for maps. So the result is a
 * copy of the map that also has the entries as its own fields, which are serialized if there is no
 * replacer.
 *
 * @param key passed by `JSON.stringify`; other callers get a plain object
 */
function toJSON(this: ReadonlyMap<string, unknown>, key?: unknown): object {
  if (typeof key !== "string") return Object.fromEntries(this);
  const copy = new Map(this);
  for (const [name, entry] of this) {
    // An entry named `entries` must not take that method away from a replacer.
    const method: unknown = Reflect.get(copy, name);
    const value = typeof method === "function"
      ? Object.assign(method.bind(copy), { toJSON: () => entry })
      : entry;
    Object.defineProperty(copy, name, { value, enumerable: true });
  }
  return copy;
}

/**
 * An empty map that `JSON.stringify` writes as an object with its entries, instead of `{}`. It is
 * for maps that programs receive, such as the tags of a member. It is not a subclass, so that tests
 * of programs still find it equal to a plain `Map`.
 */
export function jsonMap<Value>(): Map<string, Value> {
  const map = new Map<string, Value>();
  return Object.defineProperty(map, "toJSON", { value: toJSON });
}
