/** Time in a run. It is the time of day, because handler scripts note times, too. */

export function delay(ms: number): Promise<void> {
  return new Promise((resolve) => setTimeout(resolve, Math.max(0, ms)));
}

/** Asks until the answer is yes, or the time is over. @returns the last answer */
export async function eventually(
  condition: () => boolean | Promise<boolean>,
  { withinMs, everyMs = 200 }: { withinMs: number; everyMs?: number },
): Promise<boolean> {
  const deadlineMs = Date.now() + withinMs;
  while (!await condition()) {
    if (Date.now() >= deadlineMs) return false;
    await delay(everyMs);
  }
  return true;
}
