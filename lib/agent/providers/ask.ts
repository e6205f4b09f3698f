/**
 * Resolves a seed that names a provider, such as `srv:NAME` or `file:PATH`, into addresses. It
 * makes one attempt; `net/seed_book.ts` handles retries and caches the last result.
 */

import { TextMistake } from "../../kit/saved_text.ts";
import { type AskOptions, parseProvider, type ProviderSpec } from "./spec.ts";

const ANSWER_MS_MAX = 10_000;

/**
 * Queries a provider, and waits at most 10 s.
 *
 * @param seed a seed in which `schemeOf` recognizes a provider
 * @returns at least one address, in the form in which users write them
 * @throws {Error} with the reason
 */
export async function askSeed(
  seed: string,
  options: AskOptions,
): Promise<readonly string[]> {
  const spec = parseProvider(seed);
  const late = AbortSignal.timeout(ANSWER_MS_MAX);
  const signal = AbortSignal.any([options.signal, late]);
  try {
    return await orAborted(ask(spec, { ...options, signal }), signal);
  } catch (error) {
    if (error instanceof TextMistake) {
      const text = `${error.message} (${error.position})`;
      throw new SyntaxError(text, { cause: error });
    }
    if (!late.aborted) throw error;
    throw new Error(`no answer within ${ANSWER_MS_MAX / 1_000}s`, {
      cause: error,
    });
  }
}

/** Loads the code of a provider only when it is used. */
async function ask(
  spec: ProviderSpec,
  options: AskOptions,
): Promise<readonly string[]> {
  switch (spec.kind) {
    case "srv":
      return (await import("./dns.ts")).askSrv(spec, options);
    case "dns":
      return (await import("./dns.ts")).askHosts(spec, options);
    case "file":
      return (await import("./lists.ts")).askFile(spec, options);
    case "exec":
      return (await import("./lists.ts")).askCommand(spec, options);
    case "http":
      return (await import("./lists.ts")).askWeb(spec, options);
    case "k8s":
      return (await import("./kubernetes.ts")).askKubernetes(spec, options);
  }
}

/**
 * Rejects as soon as the signal aborts, even if the work ignores it, as a read of a hung disk does.
 */
async function orAborted<T>(
  work: Promise<T>,
  signal: AbortSignal,
): Promise<T> {
  const { promise: aborted, reject } = Promise.withResolvers<never>();
  const onAbort = () => reject(signal.reason);
  signal.addEventListener("abort", onAbort);
  try {
    return await Promise.race([work, aborted]);
  } finally {
    signal.removeEventListener("abort", onAbort);
  }
}
