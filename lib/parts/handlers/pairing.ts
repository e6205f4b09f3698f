/**
 * Recognizes handlers across a reload. Only a handler with `resume` has a name, so the others are
 * recognized by what has stayed the same.
 */

import type { EventHandler } from "./spec.ts";

/** What two handlers may have in common, the strongest evidence first. */
const TRAITS: readonly ((handler: EventHandler) => unknown)[] = [
  ({ own }) => own?.resume,
  ({ filters, script, own }) => JSON.stringify([filters, script, own]),
  ({ filters, script }) => JSON.stringify([filters, script]),
  ({ script }) => script,
  ({ filters }) => JSON.stringify(filters),
];

/**
 * Pairs each new handler with the former handler that it continues, if any. A former handler is
 * continued at most once. Among equals, the order of the lists decides.
 *
 * @returns the former handlers, by the new ones
 */
export function pairHandlers<T extends { readonly spec: EventHandler }>(
  former: readonly T[],
  next: readonly EventHandler[],
): Map<EventHandler, T> {
  const pairs = new Map<EventHandler, T>();
  const unpaired = new Set(former);
  for (const traitOf of TRAITS) {
    const candidates = Map.groupBy(unpaired, ({ spec }) => traitOf(spec));
    candidates.delete(undefined);
    for (const spec of next) {
      if (pairs.has(spec)) continue;
      const match = candidates.get(traitOf(spec))?.shift();
      if (match === undefined) continue;
      unpaired.delete(match);
      pairs.set(spec, match);
    }
  }
  return pairs;
}
