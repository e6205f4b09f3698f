/** Catches flags such as `-canary "$NODE"` whose variable is not set. */

import { FlagError } from "./flags.ts";

/**
 * Refuses flags whose empty value would silently mean the same as leaving them out.
 *
 * @throws {FlagError} if one of the flags was given with an empty value
 */
export function refuseEmpty<Name extends string>(
  { given, values }: {
    readonly given: readonly string[];
    readonly values: Readonly<Record<NoInfer<Name>, string>>;
  },
  names: readonly Name[],
): void {
  const empty = names.find((name) =>
    given.includes(name) && values[name] === ""
  );
  if (empty === undefined) return;
  throw new FlagError(`-${empty} has no value`, "Nothing was done.");
}
