/** What the checks of a starting agent count as before they have run. `InitialLevel` has the rule. */

import type { RestartNotes } from "../part.ts";
import type { InitialLevel } from "./check.ts";
import type { CheckSpec } from "./entry.ts";
import { LEVELS } from "./report.ts";

/**
 * @param specs the checks that the agent has started with
 * @returns their levels, by name
 */
export function initialLevels(
  specs: readonly CheckSpec[],
  notes: RestartNotes | undefined,
): ReadonlyMap<string, InitialLevel> {
  const before = new Map(Object.entries(notes?.checks ?? {}));
  return new Map(specs.map(({ name }) => {
    const isAdded = notes !== undefined && !before.has(name);
    const level = LEVELS.find((level) => level === before.get(name));
    return [name, isAdded ? "passing" : level ?? "unknown"];
  }));
}
