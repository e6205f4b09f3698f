/**
 * Resolves a seed that names a provider, such as `srv:NAME` or `file:PATH`, into addresses. It
 * makes one attempt; `net/seed_registry.ts` handles retries and caches the last result.
 */

import { TextSyntaxError } from "../../kit/text_file.ts";
import { orAborted, peerTimeout } from "../../system/clock.ts";
import {
  parseProvider,
  type ProviderOptions,
  type ProviderSpec,
} from "./spec.ts";

const PROVIDER_TIMEOUT_MS = 10_000;

/**
 * Queries a provider, and waits at most 10 s.
 *
 * @param seed a seed in which `schemeOf` recognizes a provider
 * @returns at least one address, in the form in which users write them
 * @throws {Error} with the reason
 */
export async function resolveProviderSeed(
  seed: string,
  options: ProviderOptions,
): Promise<readonly string[]> {
  const spec = parseProvider(seed);
  using late = peerTimeout(PROVIDER_TIMEOUT_MS);
  const signal = AbortSignal.any([options.signal, late.signal]);
  try {
    return await orAborted(queryProvider(spec, { ...options, signal }), signal);
  } catch (error) {
    if (error instanceof TextSyntaxError) {
      const text = `${error.message} (${error.position})`;
      throw new SyntaxError(text, { cause: error });
    }
    if (!late.signal.aborted) throw error;
    throw new Error(`no answer within ${PROVIDER_TIMEOUT_MS / 1_000}s`, {
      cause: error,
    });
  }
}

/** Loads the code of a provider only when it is used. */
async function queryProvider(
  spec: ProviderSpec,
  options: ProviderOptions,
): Promise<readonly string[]> {
  switch (spec.kind) {
    case "srv":
      return (await import("./dns.ts")).seedsFromSrv(spec, options);
    case "dns":
      return (await import("./dns.ts")).seedsFromDns(spec, options);
    case "file":
      return (await import("./lists.ts")).seedsFromFile(spec, options);
    case "exec":
      return (await import("./lists.ts")).seedsFromCommand(spec, options);
    case "http":
      return (await import("./lists.ts")).seedsFromHttp(spec, options);
    case "k8s":
      return (await import("./kubernetes.ts")).seedsFromKubernetes(
        spec,
        options,
      );
  }
}
