/**
 * Distinguishes seeds that name a provider, such as `srv:NAME`, from plain addresses.
 *
 * Kept apart from the grammar (`lib/agent/providers/spec.ts`), because every agent and
 * every `serf join` needs this check, and most have no provider.
 */

import { publicCommand, shownUrl, withoutSecrets } from "../kit/secret_text.ts";

export const SCHEMES = [
  "srv",
  "dns",
  "file",
  "exec",
  "http",
  "https",
  "k8s",
] as const;
export type Scheme = typeof SCHEMES[number];

/**
 * The scheme of a provider; `undefined` for an address.
 *
 * As in URLs, its case does not matter. `dns:7946` means the host `dns` with a port, as in
 * HashiCorp's Serf.
 */
export function schemeOf(seed: string): Scheme | undefined {
  const [scheme = ""] = seed.split(":", 1);
  const rest = seed.slice(scheme.length);
  if (rest === "" || /^:\d*$/.test(rest)) return undefined;
  return SCHEMES.find((known) => known === scheme.toLowerCase());
}

/** Whether a DNS name has a label like `web_app`, which Deno's resolver refuses. */
export function hasInnerUnderscore(name: string): boolean {
  return /(^|\.)[^._]+_/.test(name);
}

/** Whether a seed is `srv:` with a name that can never be resolved. */
export function isUnsupportedSrv(seed: string): boolean {
  return schemeOf(seed) === "srv" &&
    hasInnerUnderscore(seed.slice("srv:".length));
}

/**
 * Returns a seed without its secrets, for messages and logs. A URL loses its user, password and
 * query, which often has a token. A command loses the values of secret arguments. The same holds
 * for a mistyped URL, such as `me:PASSWORD@host`, and a mistyped `exec:` loses all its arguments.
 */
export function shownSeed(seed: string): string {
  const scheme = schemeOf(seed);
  if (scheme === "exec") return withoutSecrets(seed);
  const [, word, line] = /^([a-z]+:)(?!\d)(\s*\S+\s+\S.*)/is.exec(seed) ?? [];
  if (scheme === undefined && line) return word + publicCommand(line);
  const isUrl = scheme === undefined
    ? /:\/\/|^[^:]*:.*@|\?/s.test(seed)
    : scheme.startsWith("http") || /^\w+:\/\/[^/:]*:.*@/s.test(seed);
  return isUrl ? shownUrl(seed) : seed;
}

/** The message of an error about an address, unless it may quote a part that `shownSeed` hides. */
export function shownReason(address: string, { message }: Error): string {
  return shownSeed(address) === address ? message : "it is not an address";
}
