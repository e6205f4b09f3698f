/**
 * Protects the port from web pages of other sites, which a browser near the agent may load.
 *
 * - A site can point its own name at our address, and then read our responses as its own (DNS
 *   rebinding). So `Host` must name this agent: any IP address, `localhost`, the machine's name,
 *   the name in the address of the port, or a name in `http.allow_hosts`.
 * - A page can send requests without reading the responses (cross-site request forgery). Browsers
 *   then send `Origin`, which must be our own.
 * - For an image or a `no-cors` GET, browsers send `Sec-Fetch-Site` instead of `Origin`. They send
 *   it only to HTTPS and loopback addresses.
 *
 * Sources: Fetch standard, "Origin header"; W3C, "Fetch Metadata Request Headers".
 */

import { parseIp } from "../../kit/address.ts";
import type { HttpRequest } from "./message.ts";
import { HttpProblem } from "./problem.ts";

/**
 * Refuses a request that a page of another site may have sent.
 *
 * @param hosts the host names of this agent, in lower case and without ports
 * @throws {HttpProblem} 421 for an unknown host, and 403 for another origin
 */
export function refuseForeignPages(
  request: HttpRequest,
  hosts: ReadonlySet<string>,
): void {
  const { headers, peer } = request;
  const host = headers.get("host");
  const name = hostnameOf(host ?? "");
  const isOwnName = (each: string): boolean =>
    hosts.has(each) || parseIp(each) !== undefined;
  const isAllowedHost = isOwnName(name) ||
    // Every browser sends `Host`, but the health checks of load balancers may not.
    host === undefined ||
    // Browsers cannot open a Unix socket, and other clients send an arbitrary name there.
    peer.source === "";
  if (!isAllowedHost) {
    throw new HttpProblem(
      421,
      `This agent does not accept the host name ${name}. Use its IP address, or ` +
        `add the name to http.allow_hosts in its configuration, and reload the agent`,
    );
  }
  const origin = headers.get("origin");
  // Browsers send `Origin` for the dashboard's own modules, and behind a proxy it may differ from
  // `Host`. These files are the same on every agent, so they reveal nothing.
  if (origin === undefined || isDashboardFile(request)) {
    if (!isSentByForeignPage(request)) return;
    throw new HttpProblem(
      403,
      `A web page of another site may not use this agent, only pages of ${host}`,
    );
  }
  const from = origin.replace(/^https?:\/\//, "").toLowerCase();
  if (from === host?.toLowerCase()) return;
  // A reverse proxy may have changed `Host`. Pages cannot set this header.
  if (headers.get("sec-fetch-site") === "same-origin") return;
  const alsoAllow = isOwnName(hostnameOf(from))
    ? ""
    : ". Also add the proxy's name to http.allow_hosts, and reload the agent";
  throw new HttpProblem(
    403,
    `A web page of ${origin} may not use this agent, only pages of ${host}. ` +
      'A reverse proxy must pass Host unchanged; in nginx, add "proxy_set_header Host $http_host;"' +
      alsoAllow,
  );
}

/** The paths at which a browser opens the dashboard. */
const DASHBOARD = /^\/(ui\/?)?(\?|$)/;

function isDashboardFile({ method, target }: HttpRequest): boolean {
  return method === "GET" && target.startsWith("/ui/");
}

/**
 * Classifies a request without `Origin`. Other sites may navigate to the dashboard, and a user may
 * follow a link to any path. Every other cross-site request is foreign.
 */
function isSentByForeignPage({ headers, target }: HttpRequest): boolean {
  const site = headers.get("sec-fetch-site");
  if (site !== "cross-site" && site !== "same-site") return false;
  if (headers.get("sec-fetch-mode") !== "navigate") return true;
  return !DASHBOARD.test(target) && headers.get("sec-fetch-user") !== "?1";
}

/**
 * Normalises a name from `http.allow_hosts` for `refuseForeignPages`.
 *
 * @throws {SyntaxError} if it is not a plain host name
 */
export function allowedHost(text: string): string {
  const name = hostnameOf(text);
  const isWhole = name.length >= text.replace(/\.$/, "").length;
  if (isWhole && /^[\w-]+(\.[\w-]+)*$/.test(name)) return name;
  throw new SyntaxError(`'${text}' is not a host name`);
}

/** Returns the name in `name:port` or the address in `[v6]:port`, in lower case. */
function hostnameOf(host: string): string {
  const match = /^\[(.*)\](?::\d*)?$|^(.*?)\.?(?::\d*)?$/.exec(host);
  return (match?.[1] ?? match?.[2] ?? "").toLowerCase();
}
