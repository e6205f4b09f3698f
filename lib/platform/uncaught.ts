/**
 * Handles uncaught exceptions and unhandled rejections, which end the program (`cmd/mod.ts`).
 *
 * Every background promise has a `catch`. If a peer, a child or a file can make the work fail, the
 * `catch` logs that, and the agent continues. If only a bug in this program can, it calls
 * `reportError`, which leads here: an agent without one of its loops must not look healthy.
 */

const EVENTS = ["error", "unhandledrejection"] as const;

/** Calls the listener for each such error. It does not keep the process from ending. */
export function onUncaught(listener: (error: unknown) => void): Disposable {
  const onEvent = (event: ErrorEvent | PromiseRejectionEvent) =>
    listener("reason" in event ? event.reason : event.error);
  for (const name of EVENTS) addEventListener(name, onEvent);
  return {
    [Symbol.dispose]() {
      for (const name of EVENTS) removeEventListener(name, onEvent);
    },
  };
}

/**
 * Takes these errors over from the runtime, which would end the process before its queued
 * output is written.
 *
 * @returns rejected with the first error; the caller must then end the process
 */
export function firstUncaught(): Promise<never> {
  for (const name of EVENTS) {
    addEventListener(name, (event) => event.preventDefault());
  }
  return new Promise((_, reject) => onUncaught(reject));
}
