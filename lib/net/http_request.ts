/**
 * The HTTP client of health checks, seed providers and plug-ins. A request ends when its signal is
 * aborted, reads a limited number of bytes, and closes what it has opened. `tls_client.ts` decides
 * which servers are trusted.
 *
 * A download, such as a seed list, uses `fetch`, which supports proxies, redirects and compression.
 * A direct request, which checks the health of one particular server, cannot use it: Deno's `fetch`
 * always obeys `HTTP_PROXY`, blocks ports such as 6000, cannot skip the verification, refuses a
 * certificate that `openssl req -x509` has made, and verifies the name in the URL instead of the
 * Host header. So `direct_http.ts` has a small client for direct requests.
 *
 * A direct HTTPS request goes through a loopback proxy (`relay.ts`), which lets us abort a TLS
 * handshake.
 */

import { concatBytes } from "../kit/bytes.ts";
import { hasProxy } from "../platform/mod.ts";
import { requestDirectly } from "./direct_http.ts";
import type { HttpGetResponse, HttpOptions } from "./http_options.ts";
import { guardHiddenLookup } from "./lookup.ts";
import { fetchUnpooled } from "./tls_client.ts";

/**
 * Sends a GET request. An error status such as 500 is returned, not thrown.
 *
 * @throws {Error} with the innermost reason, if no response arrives or the signal is aborted
 */
export async function httpGet(
  url: string,
  options: HttpOptions,
): Promise<HttpGetResponse> {
  if (options.direct !== undefined) {
    return await requestDirectly(new URL(url), options);
  }
  try {
    return await fetchResponse(url, options);
  } catch (error) {
    throw new Error(rootOf(error), { cause: error });
  }
}

async function fetchResponse(
  url: string,
  { signal, bytesMax, ca, headers = [] }: HttpOptions,
): Promise<HttpGetResponse> {
  const init = { signal, headers: headers.map((header) => [...header]) };
  const send = (): Promise<Response> =>
    fetchUnpooled(url, init as RequestInit, ca);
  // A proxy resolves the name itself, and this machine may be unable to.
  const response = hasProxy()
    ? await send()
    : await guardHiddenLookup(new URL(url).hostname, signal, send);
  const parts: Uint8Array[] = [];
  let length = 0;
  for await (const part of response.body ?? []) {
    parts.push(part);
    length += part.length;
    // Leaving the loop also cancels the stream.
    if (length > bytesMax) break;
  }
  const { status, statusText } = response;
  return {
    status,
    statusText: `${status} ${statusText}`.trim(),
    location: response.headers.get("location") ?? undefined,
    body: concatBytes(parts).subarray(0, bytesMax),
    end: length <= bytesMax ? "whole" : "tooLong",
  };
}

/** The innermost reason: "Connection refused" rather than "error sending request". */
function rootOf(error: unknown): string {
  const { cause, message } = error as Error;
  if (cause instanceof Error) return rootOf(cause);
  // Remove quoted URLs, which the error for an invalid redirect has, and then all prefixes.
  return message.replace(/:? '\w+:\/\/.*$/s, "")
    .replace(/^.*: (?=[^:]+$)/s, "");
}
