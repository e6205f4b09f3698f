/**
 * Seeds from Kubernetes: the pods behind a service.
 *
 * We read the EndpointSlices of the service with the token that every pod has. Pods that
 * are not ready count, too: an agent may be ready only when it has found the others.
 *
 * The gossip port is the service's port named `serf`. Without such a port we use the default,
 * because the ports of a service usually belong to the application.
 *
 * The list is read in pages, and only until it has as many addresses as an agent uses. So the
 * cost for the API server does not grow with the service beyond that.
 *
 * Source: Kubernetes, "EndpointSlices", "Accessing the Kubernetes API from a Pod", and
 * "Retrieving large results sets in chunks" in "Kubernetes API Concepts".
 */

import { formatEndpoint } from "../../kit/address.ts";
import { cutText } from "../../kit/short_text.ts";
import { oneLine } from "../../kit/visible.ts";
import { readPem } from "../../net/pem.ts";
import { ADDRESSES_MAX, checkAddresses } from "./address_list.ts";
import { fetchText } from "./lists.ts";
import type { ProviderOptions, ProviderSpec } from "./spec.ts";

const PORT_NAME = "serf";
/** The number of EndpointSlices in one page. A slice has up to 100 endpoints by default. */
const SLICES_PER_PAGE = 5;
/**
 * The maximum number of pages that are read. It is enough even if each slice has a single address.
 */
const PAGES_MAX = ADDRESSES_MAX / SLICES_PER_PAGE;
/** The maximum number of characters of the API server's error message that we quote. */
const REASON_LENGTH_MAX = 500;

/** The directory with the pod's `token`, `ca.crt` and `namespace`. Only tests use another one. */
const SERVICE_ACCOUNT_DIRECTORY =
  "/var/run/secrets/kubernetes.io/serviceaccount";
/** The environment variables that give every pod the address of the API server. */
export const POD_VARIABLES = [
  "KUBERNETES_SERVICE_HOST",
  "KUBERNETES_SERVICE_PORT",
  "KUBERNETES_SERVICE_PORT_HTTPS",
] as const;

/**
 * Returns the URL of the API server, by its IP address if possible. Its name is known only to the
 * cluster's DNS, which pods with `hostNetwork` do not use, and is not always in its certificate.
 */
function apiUrl(): string {
  const [host, port, httpsPort] = POD_VARIABLES.map((name) =>
    Deno.env.get(name)
  );
  // Manifests that name another API server set the first two, which kubectl reads.
  return host
    ? `https://${formatEndpoint(host, Number(port || httpsPort || 443))}`
    : "https://kubernetes.default.svc";
}

interface EndpointSlice {
  readonly endpoints?:
    | readonly {
      readonly addresses: readonly string[];
      readonly conditions?: { readonly terminating?: boolean };
    }[]
    | null;
  readonly ports?:
    | readonly { readonly name?: string; readonly port?: number }[]
    | null;
}

interface SliceList {
  readonly items?: readonly EndpointSlice[];
  /** `continue` names the next page, and is empty or absent on the last one. */
  readonly metadata?: { readonly continue?: string };
}

export async function seedsFromKubernetes(
  { namespace, selector }: Extract<ProviderSpec, { kind: "k8s" }>,
  { signal, defaultPort, warn }: ProviderOptions,
  directory = SERVICE_ACCOUNT_DIRECTORY,
): Promise<string[]> {
  // The files are read each time, because Kubernetes rotates the token every hour.
  const [token, caCert, ownNamespace] = await Promise.all([
    Deno.readTextFile(`${directory}/token`),
    readPem(`${directory}/ca.crt`, "certificate"),
    Deno.readTextFile(`${directory}/namespace`),
  ]);
  const path = "/apis/discovery.k8s.io/v1/namespaces/" +
    `${(namespace ?? ownNamespace).trim()}/endpointslices`;
  const api = apiUrl();
  const request = {
    ca: caCert,
    signal,
    headers: [
      ["accept", "application/json"],
      ["authorization", `Bearer ${token.trim()}`],
    ],
  } as const;
  const url = `${api}${path}?limit=${SLICES_PER_PAGE}` +
    `&labelSelector=${encodeURIComponent(selector)}`;
  const readPage = async (next: string): Promise<SliceList | null> => {
    const page = next === "" ? "" : `&continue=${encodeURIComponent(next)}`;
    try {
      return JSON.parse(await fetchText(url + page, request, reasonIn));
    } catch (error) {
      throw new Error(`${api}: ${(error as Error).message}`, { cause: error });
    }
  };
  let addresses: string[] = [];
  let next = "";
  for (let page = 0; page < PAGES_MAX; page++) {
    const list = await readPage(next);
    addresses = addresses.concat(addressesIn(list, defaultPort));
    next = list?.metadata?.continue ?? "";
    if (next === "" || addresses.length >= ADDRESSES_MAX) break;
  }
  return checkAddresses(addresses.slice(0, ADDRESSES_MAX), warn);
}

/**
 * Extracts the message from the API's error response. It names the account and the missing
 * permission.
 */
function reasonIn(body: string): string {
  const { message } = JSON.parse(body);
  return typeof message === "string"
    ? oneLine(cutText(message, REASON_LENGTH_MAX))
    : "";
}

/** The addresses in one page, without those of terminating pods. */
function addressesIn(
  list: SliceList | null,
  defaultPort: number,
): string[] {
  if (!Array.isArray(list?.items)) {
    throw new TypeError("the response is not a list of EndpointSlices");
  }
  return (list.items as readonly EndpointSlice[]).flatMap(
    ({ endpoints, ports }) => {
      const port = ports?.find(({ name }) => name === PORT_NAME)?.port ??
        defaultPort;
      return (endpoints ?? [])
        .filter(({ conditions }) => conditions?.terminating !== true)
        .flatMap(({ addresses }) =>
          addresses.map((address) => formatEndpoint(address, port))
        );
    },
  );
}
