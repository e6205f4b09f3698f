/**
 * Encodes failing checks as tags of the member: `check=critical:web+db`, and `check.admin=...` for
 * the service that the member announces with the `port.admin` tag. `healthOf` in
 * `lib/views/member.ts` decodes them.
 *
 * The tags have only the names of checks, not their output, because each change of a tag is
 * broadcast to the whole cluster.
 */

import { CHECK_NAMES_MAX, CHECK_TAG, MORE_CHECKS } from "../../views/member.ts";
import type { FailingChecks } from "./engine.ts";

type Tags = ReadonlyMap<string, string>;

/**
 * Returns the tags for these failures. If they are too large, the lists of names are shortened. If
 * that is not enough, whole tags are dropped: warnings before critical ones, and within a level,
 * the tag of a single service before the tag of the whole member.
 *
 * @param fits whether these tags fit into the member's metadata together with its other tags
 */
export function tagsOf(
  failures: readonly FailingChecks[],
  fits: (tags: Tags) => boolean = () => true,
): Tags {
  const ranked = failures.toSorted((a, b) => rankOf(a) - rankOf(b));
  for (let count = ranked.length; count > 0; count--) {
    const included = ranked.slice(0, count);
    for (const charsMax of [CHECK_NAMES_MAX, CHECK_NAMES_MAX / 2, 0]) {
      const tags = new Map(included.map((each) => [
        each.service === undefined ? CHECK_TAG : `${CHECK_TAG}.${each.service}`,
        valueOf(each, charsMax),
      ]));
      if (fits(tags)) return tags;
    }
  }
  return new Map();
}

/** Ranks a tag by importance, 0 being the most important. The highest rank is dropped first. */
function rankOf({ level, service }: FailingChecks): number {
  return (level === "critical" ? 0 : 2) + (service === undefined ? 0 : 1);
}

/**
 * Formats the value of a tag, such as `critical:web+db`.
 *
 * @param charsMax the limit for the names; the first name is kept even if it is longer
 */
function valueOf({ level, checks }: FailingChecks, charsMax: number): string {
  let count = checks.length;
  const names = () =>
    [...checks.slice(0, count), ...count < checks.length ? [MORE_CHECKS] : []]
      .join("+");
  while (count > 1 && names().length > charsMax) count--;
  return `${level}:${names()}`;
}
