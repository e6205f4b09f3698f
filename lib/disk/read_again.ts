/** Repeats a read of stored state, so that one failed call does not decide what an agent knows. */

import { pause } from "../system/clock.ts";
import { isPassingError } from "../system/system_error.ts";

/** The pauses between the attempts, ms. They are short, because the start of the agent waits. */
const PAUSES_MS = [50, 200];

/**
 * Calls `read`, and twice more while it fails with an error that may pass.
 *
 * @param onRetry gets the first such error
 * @throws {Error} the last error
 */
export async function readAgain<T>(
  read: () => Promise<T>,
  onRetry?: (error: unknown) => void,
): Promise<T> {
  for (const [index, pauseMs] of PAUSES_MS.entries()) {
    try {
      return await read();
    } catch (error) {
      if (!isPassingError(error)) throw error;
      if (index === 0) onRetry?.(error);
    }
    await pause(pauseMs);
  }
  return await read();
}
