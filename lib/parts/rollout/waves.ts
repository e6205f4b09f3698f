/** The size of the waves of a rollout. `roles.ts` chooses their members. */

/**
 * Returns how many members a wave has.
 *
 * @param batch a whole number, or a share such as `1/3`, which is rounded up
 * @param total the number of members in the whole rollout, at least 1
 * @returns a number from 1 to `total`
 * @throws {SyntaxError} if `batch` is neither a number nor a share
 */
export function batchSize(batch: string, total: number): number {
  const [, part = "", whole] = /^(\d{1,9})(?:\/(\d{1,9}))?$/.exec(batch) ?? [];
  const size = whole === undefined
    ? Number(part)
    : Math.ceil(total * Number(part) / Number(whole));
  if (part === "" || !(size >= 1) || Number(part) > Number(whole ?? Infinity)) {
    throw new SyntaxError(
      `-batch takes a number of members, or a share such as 1/3, not '${batch}'`,
    );
  }
  return Math.min(size, total);
}
