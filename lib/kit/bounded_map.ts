/**
 * Inserts an entry at the end of a map that serves as a bounded cache.
 *
 * @param most the largest size; beyond it, the oldest entries are removed
 */
export function putNewest<K, V>(
  map: Map<K, V>,
  key: K,
  value: V,
  most: number,
): void {
  map.delete(key);
  map.set(key, value);
  if (map.size > most) forgetOldest(map, most);
}

/** Removes the oldest entries of a map until at most `most` are left. */
export function forgetOldest<K>(map: Map<K, unknown>, most: number): void {
  for (const oldest of map.keys()) {
    if (map.size <= most) return;
    map.delete(oldest);
  }
}
