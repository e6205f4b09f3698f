/**
 * Seeds from DNS: SRV records, or all addresses of a name.
 *
 * Unlike a plain host name, these seeds can specify the name server to query, such as the DNS port
 * of another agent. Without a server, `dns:` uses the system's resolver, which also reads
 * /etc/hosts.
 */

import { formatEndpoint, type HostPort, parseIp } from "../../kit/address.ts";
import { lookupHost } from "../../net/resolve.ts";
import { ADDRESSES_MAX } from "./address_list.ts";
import type { ProviderOptions, ProviderSpec } from "./spec.ts";

/**
 * The maximum number of SRV targets that are resolved. Each takes two queries, and a large cluster
 * may list thousands. An agent needs only a few, and learns of the other members from them.
 */
const TARGETS_MAX = 64;

type Spec<Kind extends ProviderSpec["kind"]> = Extract<
  ProviderSpec,
  { kind: Kind }
>;

/** Resolves `srv:NAME` into the addresses of its targets, each with the port of its record. */
export async function seedsFromSrv(
  { name, server }: Spec<"srv">,
  { signal }: ProviderOptions,
): Promise<string[]> {
  const records = await Deno.resolveDns(
    name,
    "SRV",
    optionsFor(server, signal),
  );
  // A single record with the target `.` says that there is no such service (RFC 2782).
  const targets = records.filter(({ target }) => target !== ".")
    .slice(0, TARGETS_MAX);
  if (targets.length === 0) throw new Error(`${name} has no SRV records`);
  const found = await Promise.allSettled(
    targets.map(async ({ target, port }) => {
      const ips = await addressesOf(target, server, signal);
      return ips.map((ip) => formatEndpoint(ip, port));
    }),
  );
  return mergeResults(found);
}

/** Resolves `dns:NAME` into all its IPv4 and IPv6 addresses. */
export async function seedsFromDns(
  { name, port, server }: Spec<"dns">,
  { signal, defaultPort }: ProviderOptions,
): Promise<string[]> {
  const ips = await addressesOf(name, server, signal);
  return ips.slice(0, ADDRESSES_MAX)
    .map((ip) => formatEndpoint(ip, port ?? defaultPort));
}

async function addressesOf(
  name: string,
  server: HostPort | undefined,
  signal: AbortSignal,
): Promise<readonly string[]> {
  const host = name.replace(/\.$/, "");
  if (parseIp(host) !== undefined) return [host];
  if (server === undefined) return await lookupHost(host);
  const options = optionsFor(server, signal);
  return mergeResults(
    await Promise.allSettled([
      Deno.resolveDns(name, "A", options),
      Deno.resolveDns(name, "AAAA", options),
    ]),
  );
}

/**
 * Merges the successful lookups, and ignores the failed ones.
 *
 * @throws {Error} if no lookup found an address
 */
function mergeResults(
  results: readonly PromiseSettledResult<string[]>[],
): string[] {
  const found = results.flatMap((result) =>
    result.status === "fulfilled" ? result.value : []
  );
  const failure = results.find((result) => result.status === "rejected");
  if (found.length === 0) {
    throw failure?.reason ?? new Error("the name has no addresses");
  }
  return [...new Set(found)];
}

function optionsFor(
  server: HostPort | undefined,
  signal: AbortSignal,
): Deno.ResolveDnsOptions {
  if (server === undefined) return { signal };
  const { host: ipAddr, port } = server;
  return { signal, nameServer: { ipAddr, port } };
}
