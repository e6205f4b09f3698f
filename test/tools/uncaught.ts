/** Catches uncaught errors in tests that also run on Node and Bun. */

import process from "node:process";

/**
 * Passes the message of each uncaught error to `onError`, and keeps the process running.
 *
 * @returns a function that ends this
 */
export function catchUncaught(onError: (message: string) => void): () => void {
  if ("Deno" in globalThis) {
    const onEvent = (event: ErrorEvent): void => {
      event.preventDefault();
      onError(event.message);
    };
    globalThis.addEventListener("error", onEvent);
    return () => globalThis.removeEventListener("error", onEvent);
  }
  const onException = ({ message }: Error): void => onError(message);
  process.on("uncaughtException", onException);
  return () => void process.off("uncaughtException", onException);
}
