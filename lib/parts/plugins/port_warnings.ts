/** Warns of a misspelled `port` option, which takes all servers out of a list at once. */

import type { Selectable } from "../../selection/selection.ts";
import type { CheckedEntry } from "./entry.ts";

/** Returns a warning for each `port` that has changed to a tag which no selected member has. */
export function portWarnings(
  { before, next }: Record<"before" | "next", readonly CheckedEntry[]>,
  members: () => readonly Selectable[],
): string[] {
  return next.flatMap(({ name, port, selector }) => {
    if (port === undefined || /^\d+$/.test(port)) return [];
    const old = before.find((entry) => entry.name === name);
    if (old === undefined || old.port === port) return [];
    const tag = port === "" ? "port" : `port.${port}`;
    const isOffered = members().some((member) =>
      member.status !== "left" && member.tags?.has(tag) &&
      selector.hasNameAndTags(member)
    );
    if (isOffered) return [];
    return `Plug-in ${name} now takes its ports from the tag "${tag}", which no selected ` +
      'member has. Correct its "port" and reload, or put the tag into the settings of the members';
  });
}
