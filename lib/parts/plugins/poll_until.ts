/** Waits until another program has followed a change. */

import { monotonicMs, pause } from "../../net/clock.ts";

/**
 * Waits until something is so.
 *
 * @returns `false` if that takes too long
 */
export async function pollUntil(
  isSo: () => boolean | Promise<boolean>,
  { msMax, everyMs }: { readonly msMax: number; readonly everyMs: number },
): Promise<boolean> {
  const endMs = monotonicMs() + msMax;
  while (!await isSo()) {
    if (monotonicMs() > endMs) return false;
    await pause(everyMs);
  }
  return true;
}
