/** Helpers for tests that also run on Node 20 and Bun, in place of globals that those lack. */

import process from "node:process";

/** The same as `Array.fromAsync`. */
export async function allOf<Item>(items: AsyncIterable<Item>): Promise<Item[]> {
  const found: Item[] = [];
  for await (const item of items) found.push(item);
  return found;
}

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
