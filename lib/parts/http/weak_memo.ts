/**
 * Keeps what was made of an object for as long as the object. Many clients follow the same
 * members and events, and what each of their answers needs is made for the first one only.
 */
export class WeakMemo<From extends object, To, Key = void> {
  readonly #made = new WeakMap<
    From,
    { readonly key: Key; readonly value: To }
  >();

  /** @param key what the value depends on besides; only that for the last key is kept */
  of(from: From, make: () => To, key: Key): To {
    const known = this.#made.get(from);
    if (known !== undefined && known.key === key) return known.value;
    const value = make();
    this.#made.set(from, { key, value });
    return value;
  }
}
