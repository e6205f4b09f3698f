/**
 * Caches a value that is computed from an object, for as long as that object lives. Many clients
 * follow the same members and events, and so only the first of them pays for the encoding.
 */
export class WeakMemo<From extends object, To, Key = void> {
  readonly #made = new WeakMap<
    From,
    { readonly key: Key; readonly value: To }
  >();

  /**
   * Returns the cached value for an object, or calls `make`.
   *
   * @param key whatever else the value depends on; only the value for the latest key is kept
   */
  of(from: From, make: () => To, key: Key): To {
    const known = this.#made.get(from);
    if (known !== undefined && known.key === key) return known.value;
    const value = make();
    this.#made.set(from, { key, value });
    return value;
  }
}
