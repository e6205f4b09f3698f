/**
 * Tells the user of an old Deno what to type. It never refuses, because much of the program runs on
 * any Deno. Before 2.3, Deno itself asks for an upgrade when it reads our lock file.
 */

/** The version that the tests use. */
const TESTED_DENO = "2.9.11";

/** Below these versions, we warn. `docs/reference/install.md` has what later ones still lack. */
export const OLDEST_DENO = {
  // Keys need `Uint8Array.fromBase64`.
  run: "2.5.0",
  // V8 must know the flags of `build/v8_flags.ts`.
  build: "2.7.14",
} as const;

/** Prints one sentence to standard error if this Deno is too old for the job. */
export function warnOfOldDeno(
  job: keyof typeof OLDEST_DENO,
  version: string = Deno.version.deno,
  print: (line: string) => void = console.error,
): void {
  if (rankOf(version) >= rankOf(OLDEST_DENO[job])) return;
  print(
    `Warning: Deno ${version} may be too old to ${job} Serf; run \`deno upgrade\`, ` +
      `or type \`npx -y deno@${TESTED_DENO}\` instead of \`deno\`.`,
  );
}

/** A number that orders versions. It ignores suffixes such as `-rc.1`. */
function rankOf(version: string): number {
  return version.split(".", 3)
    .reduce((rank, part) => rank * 1_000 + parseInt(part), 0);
}
