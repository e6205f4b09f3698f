/** Makes the health of the web service depend on the release, or on the pushed file. */

import { pause } from "../../test/tools/until.ts";
import type { Install } from "./history.ts";
import type { Repair } from "./machine.ts";
import { type Name, SERVERS } from "./names.ts";
import type { Site } from "./site.ts";

const POLL_MS = 100;

export interface BadRelease {
  /** The release, or the content of the file. */
  readonly value: string;
  /** How long the service works with it. */
  readonly worksMs: number;
  /** Returns the release or the file that a server has now. */
  valueAt(server: Name): string | undefined;
}

/**
 * Makes each server sick that has had the release for `worksMs`, until it gets another one or
 * the work ends.
 *
 * @returns each time that a server got the release
 */
export async function withBadRelease(
  site: Site,
  { value, worksMs, valueAt }: BadRelease,
  work: () => Promise<unknown>,
): Promise<Install[]> {
  const installs: Install[] = [];
  let isOver = false;
  const watch = async (server: Name) => {
    while (!isOver) {
      await pause(POLL_MS);
      if (valueAt(server) !== value) continue;
      const fromMs = site.nowMs();
      let repair: Repair | undefined;
      while (!isOver && valueAt(server) === value) {
        if (site.nowMs() >= fromMs + worksMs) {
          repair ??= await site.sicken(server);
        }
        await pause(POLL_MS);
      }
      await repair?.();
      installs.push({ server, value, worksMs, fromMs, untilMs: site.nowMs() });
    }
  };
  await Promise.all([
    work().finally(() => isOver = true),
    ...SERVERS.map(watch),
  ]);
  return installs;
}

/** Makes all servers sick, each until it has the fix or the work ends. */
export async function withBrokenSite(
  site: Site,
  hasFix: (server: Name) => boolean,
  work: () => Promise<unknown>,
): Promise<void> {
  let isOver = false;
  const watch = async (server: Name) => {
    const repair = await site.sicken(server);
    while (!isOver && !hasFix(server)) await pause(POLL_MS);
    await repair();
  };
  await Promise.all([
    work().finally(() => isOver = true),
    ...SERVERS.map(watch),
  ]);
}
