/**
 * Gives SIGINT and SIGTERM their default effect in process 1 of a container. The kernel discards them
 * there unless the process has a handler, so `docker stop` would wait, and then kill it.
 */

/** The exit codes that shells report for these signals. */
const EXIT_CODES = [["SIGINT", 130], ["SIGTERM", 143]] as const;

let isClaimed = false;

/** From now on, both signals end the process while they are not claimed. */
export function exitOnEndingSignals(): void {
  for (const [signal, code] of EXIT_CODES) {
    Deno.addSignalListener(signal, () => {
      if (!isClaimed) Deno.exit(code);
    });
  }
}

/** Leaves both signals to the caller's own listeners, until disposed of. */
export function claimEndingSignals(): Disposable {
  isClaimed = true;
  return { [Symbol.dispose]: () => isClaimed = false };
}
