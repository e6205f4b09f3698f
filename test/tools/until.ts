/**
 * Waiting with real sockets and processes: for a condition, never for a duration.
 *
 * `comesTrue` is the only loop. `until` and `untilTrue` turn its "no" into a failure.
 */

/**
 * How long anything may take before it counts as never, ms. What gossip missed
 * comes with the next exchange of state, within two of its intervals; the longest
 * that tests here wait for is that of the LAN profile, 30 s.
 */
export const WAIT_TIMEOUT_MS = 75_000;
/** What counts of the time between two looks, ms: the machine may have stood still. */
const COUNTED_MS_MAX = 1_000;
const LOOK_INTERVAL_MS = 5;
/** For conditions that ask an agent, which must not keep it busy. */
const ASK_INTERVAL_MS = 50;

export interface UntilOptions {
  /** A deadline in real time. By default 75 s, without the time in which the machine stood still. */
  readonly withinMs?: number;
  /** The pause between two looks. */
  readonly everyMs?: number;
  /** Returns a promise that ends the pause early. */
  readonly wakeUp?: () => Promise<unknown>;
}

/**
 * Asks until the answer is yes, or the time is over. The last look begins after the deadline.
 * An exception of the condition ends the wait.
 *
 * @returns the last answer
 */
export async function comesTrue(
  isSo: () => boolean | Promise<boolean>,
  { withinMs, everyMs = LOOK_INTERVAL_MS, wakeUp }: UntilOptions = {},
): Promise<boolean> {
  const countedMsMax = withinMs === undefined ? COUNTED_MS_MAX : Infinity;
  let leftMs = withinMs ?? WAIT_TIMEOUT_MS;
  let lookedMs = performance.now();
  while (!await isSo()) {
    if (leftMs < 0) return false;
    const nextLook = Promise.withResolvers<unknown>();
    const timer = setTimeout(nextLook.resolve, everyMs);
    wakeUp?.().then(nextLook.resolve);
    await nextLook.promise;
    clearTimeout(timer);
    const nowMs = performance.now();
    leftMs -= Math.min(nowMs - lookedMs, countedMsMax);
    lookedMs = nowMs;
  }
  return true;
}

/**
 * Waits until `isSo` says yes.
 *
 * @throws {Error} naming `what` when it does not in time
 */
export async function until(
  what: string,
  isSo: () => boolean | Promise<boolean>,
  options: UntilOptions = {},
): Promise<void> {
  if (await comesTrue(isSo, options)) return;
  throw new Error(`Never happened: ${what}`);
}

/**
 * Waits until `ask` returns `true`. Any other answer and any exception count as "not yet",
 * so it may ask an agent that is still starting.
 *
 * @param explain returns more for the failure, such as the output of the agents
 * @throws {Error} with the last answer or exception
 */
export async function untilTrue(
  what: string,
  ask: () => unknown,
  { explain, ...options }: UntilOptions & { readonly explain?: () => string } =
    {},
): Promise<void> {
  let last: unknown;
  const isTrue = async () => {
    try {
      last = await ask();
    } catch (error) {
      last = error;
    }
    return last === true;
  };
  const startMs = performance.now();
  if (await comesTrue(isTrue, { everyMs: ASK_INTERVAL_MS, ...options })) {
    return;
  }
  const seconds = ((performance.now() - startMs) / 1_000).toFixed(1);
  const seen = last instanceof Error
    ? last.message
    : Deno.inspect(last, { depth: 6 });
  throw new Error(
    `Not seen within ${seconds} s: ${what}\nLast answer, instead of true: ${seen}\n${
      explain?.() ?? ""
    }`,
  );
}

/** Lets time pass, where the duration itself is part of a situation or a measurement. */
export function pause(ms: number): Promise<void> {
  return new Promise((resolve) => setTimeout(resolve, Math.max(0, ms)));
}

/**
 * Waits until no program has the snapshot open: whoever has it open holds its lock.
 * A process that another test starts at that moment has a copy of it until it runs.
 */
export function untilReleased(path: string): Promise<void> {
  return until(`${path} to be released`, async () => {
    using file = await Deno.open(path);
    return file.tryLockSync(true);
  });
}
