/** The size of the waves of a rollout. `lib/operator/rollout_waves.ts` chooses their members. */

/**
 * Members that go together.
 *
 * @param batch a whole number, or a share such as `1/3`, which is rounded up
 * @param total members of the whole rollout, at least 1
 * @returns 1 to `total`
 * @throws {SyntaxError} for any other text
 */
export function batchSize(batch: string, total: number): number {
  const [, part = "", whole] = /^(\d{1,9})(?:\/(\d{1,9}))?$/.exec(batch) ?? [];
  const size = whole === undefined
    ? Number(part)
    : Math.ceil(total * Number(part) / Number(whole));
  if (part === "" || !(size >= 1) || Number(part) > Number(whole ?? Infinity)) {
    throw new SyntaxError(
      `'${batch}' is neither a number of members nor a share such as 1/3`,
    );
  }
  return Math.min(size, total);
}
