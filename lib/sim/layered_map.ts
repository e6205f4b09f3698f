/**
 * A copy-on-write map: it starts with the entries of a shared lower map, and never changes it.
 *
 * Thousands of simulated nodes know the same members. Each stores only its differences, and
 * reads all other entries from the shared map. Entries keep their position when their value is
 * replaced.
 */
export class LayeredMap<K, V> extends Map<K, V> {
  readonly #below: ReadonlyMap<K, V>;
  /** Keys of the lower map that were deleted. */
  readonly #deleted = new Set<K>();
  /** Keys of the lower map that have another value here. */
  #replaced = 0;

  constructor(below: ReadonlyMap<K, V>) {
    super();
    this.#below = below;
  }

  #isBelow(key: K): boolean {
    return !this.#deleted.has(key) && this.#below.has(key);
  }

  override get size(): number {
    const below = this.#below.size - this.#deleted.size - this.#replaced;
    return super.size + below;
  }

  override has(key: K): boolean {
    return super.has(key) || this.#isBelow(key);
  }

  override get(key: K): V | undefined {
    const own = super.get(key);
    if (own !== undefined || super.has(key)) return own;
    return this.#deleted.has(key) ? undefined : this.#below.get(key);
  }

  override set(key: K, value: V): this {
    if (!super.has(key) && this.#isBelow(key)) this.#replaced++;
    return super.set(key, value);
  }

  override delete(key: K): boolean {
    const isBelow = this.#isBelow(key);
    const isOwn = super.delete(key);
    if (isBelow) this.#deleted.add(key);
    if (isBelow && isOwn) this.#replaced--;
    return isBelow || isOwn;
  }

  override clear(): void {
    for (const key of this.#below.keys()) this.#deleted.add(key);
    this.#replaced = 0;
    super.clear();
  }

  override *entries(): MapIterator<[K, V]> {
    for (const entry of this.#below) {
      const [key] = entry;
      if (this.#deleted.has(key)) continue;
      if (super.has(key)) yield [key, super.get(key) as V];
      else yield entry;
    }
    for (const entry of super.entries()) {
      if (!this.#isBelow(entry[0])) yield entry;
    }
  }

  override [Symbol.iterator](): MapIterator<[K, V]> {
    return this.entries();
  }

  override *keys(): MapIterator<K> {
    for (const [key] of this.entries()) yield key;
  }

  override *values(): MapIterator<V> {
    for (const [, value] of this.entries()) yield value;
  }

  override forEach(
    use: (value: V, key: K, map: Map<K, V>) => void,
    self?: unknown,
  ): void {
    for (const [key, value] of this.entries()) use.call(self, value, key, this);
  }
}
