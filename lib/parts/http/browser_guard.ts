/**
 * Protects the port from web pages of others, which a browser on this machine may show.
 *
 * - A page can have its own name resolved to our address, and then read our answers as
 *   its own ("DNS rebinding"). So a request must name a host that is ours: any IP
 *   address, `localhost`, the machine's name, the one in the address of the port, or one
 *   in `http.allow_hosts`.
 * - A page can send requests without reading the answers. Browsers say where such a
 *   request comes from (`Origin`), so it must come from our own pages.
 * - For an image or a `no-cors` GET, browsers send no `Origin`, but `Sec-Fetch-Site`. They
 *   send that header only to HTTPS and loopback addresses.
 *
 * Sources: Fetch standard, "Origin header"; W3C, "Fetch Metadata Request Headers".
 */

import { parseIp } from "../../kit/address.ts";
import type { HttpRequest } from "./message.ts";
import { Problem } from "./problem.ts";

/** @param hosts names of this agent, in lower case and without ports */
export function refuseForeignPages(
  request: HttpRequest,
  hosts: ReadonlySet<string>,
): void {
  const { headers, peer } = request;
  const host = headers.get("host");
  const name = hostnameOf(host ?? "");
  const isOurs = hosts.has(name) || parseIp(name) !== undefined ||
    // Every browser names the host; health checks of load balancers may not.
    host === undefined ||
    // Browsers cannot open a Unix socket, and its clients send any name.
    peer.source === "";
  if (!isOurs) {
    throw new Problem(
      421,
      `This agent does not know that it is called ${name}. Use its IP address, or ` +
        `add the name to http.allow_hosts in its configuration`,
    );
  }
  const origin = headers.get("origin");
  if (origin === undefined) {
    if (!isSentByForeignPage(request)) return;
    throw new Problem(
      403,
      `A web page of another site may not use this agent, only pages of ${host}`,
    );
  }
  const from = origin.replace(/^https?:\/\//, "").toLowerCase();
  if (from === host?.toLowerCase()) return;
  throw new Problem(
    403,
    `A web page of ${origin} may not use this agent, only pages of ${host}`,
  );
}

/** The addresses at which a browser opens the dashboard. */
const DASHBOARD = /^\/(ui\/?)?(\?|$)/;

/** Other pages may lead to the dashboard, and people may click a link to anything. */
function isSentByForeignPage({ headers, target }: HttpRequest): boolean {
  const site = headers.get("sec-fetch-site");
  if (site !== "cross-site" && site !== "same-site") return false;
  if (headers.get("sec-fetch-mode") !== "navigate") return true;
  return !DASHBOARD.test(target) && headers.get("sec-fetch-user") !== "?1";
}

/**
 * Reads a name of `http.allow_hosts`, in the form that `refuseForeignPages` compares.
 *
 * @throws {SyntaxError} if no browser could ask for it
 */
export function allowedHost(text: string): string {
  const name = hostnameOf(text);
  const isWhole = name.length >= text.replace(/\.$/, "").length;
  if (isWhole && /^[\w-]+(\.[\w-]+)*$/.test(name)) return name;
  throw new SyntaxError(`'${text}' is no name of a host`);
}

/** The name in `name:port`, or the address in `[v6]:port`. */
function hostnameOf(host: string): string {
  const match = /^\[(.*)\](?::\d*)?$|^(.*?)\.?(?::\d*)?$/.exec(host);
  return (match?.[1] ?? match?.[2] ?? "").toLowerCase();
}
