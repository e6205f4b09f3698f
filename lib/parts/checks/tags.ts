/**
 * The tags by which a member tells others of its failing checks: `check=critical:web+db`,
 * and `check.admin=...` for the service of `port.admin`. `healthOf` in `lib/views/member.ts`
 * reads them.
 */

import { CHECK_NAMES_MAX, CHECK_TAG, MORE_CHECKS } from "../../views/member.ts";
import type { FailingChecks } from "./engine.ts";

type Tags = ReadonlyMap<string, string>;

/**
 * @param fits whether others can be included these tags besides all that they already get
 * @returns the tags with as many names as there is room for; those of warnings go first,
 * then those of services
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

function rankOf({ level, service }: FailingChecks): number {
  return (level === "critical" ? 0 : 2) + (service === undefined ? 0 : 1);
}

/** @param charsMax of the names; the first is there in any case */
function valueOf({ level, checks }: FailingChecks, charsMax: number): string {
  let count = checks.length;
  const names = () =>
    [...checks.slice(0, count), ...count < checks.length ? [MORE_CHECKS] : []]
      .join("+");
  while (count > 1 && names().length > charsMax) count--;
  return `${level}:${names()}`;
}
