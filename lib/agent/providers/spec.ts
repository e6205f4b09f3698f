/**
 * The grammar of seeds that name a provider of addresses:
 *
 *     srv:NAME[@SERVER]                    SRV records
 *     dns:NAME[:PORT][@SERVER]             all A and AAAA records
 *     file:PATH                            a file, see `address_list.ts`
 *     exec:COMMAND                         the output of a command
 *     http://HOST/PATH, https://...        a document
 *     k8s:[NAMESPACE/]service=NAME         the pods behind a service
 *     k8s:[NAMESPACE/]label=SELECTOR       the pods behind services with these labels
 *
 * SERVER is the IP address of a name server, with or without a port. Without it, the
 * system's name servers are queried.
 */

import { formatIp, type HostPort, parseIp } from "../../kit/address.ts";
import { type Scheme, schemeOf } from "../../net/seed_scheme.ts";

export type ProviderSpec =
  | {
    readonly kind: "srv";
    readonly name: string;
    readonly server?: HostPort;
  }
  | {
    readonly kind: "dns";
    readonly name: string;
    /** The gossip port of the members; the default port if absent. */
    readonly port?: number;
    readonly server?: HostPort;
  }
  | { readonly kind: "file"; readonly path: string }
  | { readonly kind: "exec"; readonly command: string }
  | { readonly kind: "http"; readonly url: string }
  | {
    readonly kind: "k8s";
    /** The namespace of the service; the pod's own namespace if absent. */
    readonly namespace?: string;
    /** Selects EndpointSlices by their labels. */
    readonly selector: string;
  };

export interface ProviderOptions {
  /** The gossip port for addresses that the provider gives without one. */
  readonly defaultPort: number;
  /** Aborted when the result is no longer needed. */
  readonly signal: AbortSignal;
  /** Receives a warning about a probable error, phrased as the end of a sentence. */
  readonly warn?: ((text: string) => void) | undefined;
}

const DNS_PORT = 53;
const PORT_MAX = 65_535;

/**
 * Parses a seed that `schemeOf` recognizes as a provider.
 *
 * @throws {SyntaxError} with the reason, for the person who wrote the seed
 */
export function parseProvider(seed: string): ProviderSpec {
  const scheme = schemeOf(seed) as Scheme;
  const argument = seed.slice(scheme.length + 1);
  switch (scheme) {
    case "srv": {
      const { name, ...server } = splitServer(argument);
      return { kind: "srv", name: readName(name), ...server };
    }
    case "dns": {
      const { name, ...server } = splitServer(argument);
      const [host = "", port] = name.split(":");
      return {
        kind: "dns",
        name: readName(host),
        ...(port !== undefined && { port: readPort(port) }),
        ...server,
      };
    }
    case "file":
      return { kind: "file", path: argument };
    case "exec":
      return { kind: "exec", command: argument };
    case "http":
    case "https":
      return { kind: "http", url: readUrl(seed) };
    case "k8s":
      return readKubernetes(argument);
  }
}

/** Splits `NAME[@SERVER]`. The port of the server defaults to 53. */
function splitServer(text: string): { name: string; server?: HostPort } {
  const [name = "", address, ...others] = text.split("@");
  if (address === undefined) return { name };
  const { v6, v4 = "", port = `${DNS_PORT}` } =
    /^(?:\[(?<v6>.*)\]|(?<v4>[^:]*))(?::(?<port>\d+))?$/.exec(address)
      ?.groups ??
      {};
  const ip = parseIp(v6 ?? v4);
  if (ip === undefined || others.length > 0) {
    throw new SyntaxError(
      `'${address}' is not a name server: it takes an IP address, with or without a port`,
    );
  }
  return { name, server: { host: formatIp(ip), port: readPort(port) } };
}

/** Validates a DNS name. DNS allows any bytes, but an unusual character is surely a typo. */
function readName(text: string): string {
  if (/^[\w-]+(\.[\w-]+)*\.?$/.test(text)) return text;
  throw new SyntaxError(`'${text}' is not a valid DNS name`);
}

function readPort(text: string): number {
  const port = /^\d+$/.test(text) ? Number(text) : 0;
  if (port >= 1 && port <= PORT_MAX) return port;
  throw new SyntaxError(`'${text}' is not a valid port`);
}

function readUrl(text: string): string {
  const url = URL.parse(text);
  if (url === null) throw new SyntaxError("it is not a valid URL");
  if (url.username !== "" || url.password !== "") {
    throw new SyntaxError("a URL with a password is not supported");
  }
  return url.href;
}

function readKubernetes(text: string): ProviderSpec {
  const [, namespace, kind, value = ""] =
    /^(?:([a-z\d-]+)\/)?(service|label)=(.+)$/.exec(text) ?? [];
  if (kind === undefined) {
    throw new SyntaxError(
      "it takes k8s:service=NAME or k8s:label=KEY=VALUE, with or without " +
        "a namespace: k8s:NAMESPACE/service=NAME",
    );
  }
  return {
    kind: "k8s",
    ...(namespace !== undefined && { namespace }),
    selector: kind === "service"
      ? `kubernetes.io/service-name=${value}`
      : value,
  };
}
