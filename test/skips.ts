/** The tests that may be skipped in CI. Any other skipped test fails the run. */

import { hasMicromamba } from "./installing.ts";
import type { ProgramName } from "./tools/programs.ts";

export interface AllowedSkip {
  /** The beginning of the test's name. */
  readonly test: string;
  /** The program that it lacks. */
  readonly program?: ProgramName;
}

export async function allowedSkips(): Promise<AllowedSkip[]> {
  const always: AllowedSkip[] = [
    // Its package registers an emulator with the kernel, which changes the host of a container.
    {
      test: "the file for Linux on ARM runs an agent",
      program: "qemu-aarch64-static",
    },
    // It takes minutes, and belongs to `deno task lab faults`.
    { test: "suspended for 60 s" },
  ];
  // Debian does not have these programs.
  const fromConda: AllowedSkip[] = [
    { test: "Traefik follows the cluster", program: "traefik" },
    { test: "new nginx:", program: "nginx>=1.27.4" },
  ];
  return await hasMicromamba() ? always : [...always, ...fromConda];
}

/**
 * Lists the skips that are not allowed.
 *
 * @param tests the names of the skipped tests
 * @param missing what tests have noted as missing. A test that finds this out while it runs is
 *   not among the skipped ones
 */
export function forbiddenSkips(
  tests: readonly string[],
  missing: readonly string[],
  allowed: readonly AllowedSkip[],
): string[] {
  return [
    ...tests.filter((name) =>
      !allowed.some(({ test }) => name.startsWith(test))
    ),
    ...[...new Set(missing)]
      .filter((what) => !allowed.some(({ program }) => program === what))
      .map((what) => `the tests that need ${what}`),
  ];
}
