/** Opens the HTTP port of an agent, and closes it. */

import { acceptClients } from "../../net/accept_loop.ts";
import { checkListen } from "../../net/listen_check.ts";
import { formatRpcEndpoint } from "../../net/endpoint.ts";
import {
  peerOf,
  removeDeadSocket,
  resolveEndpoint,
  RpcListener,
} from "../../net/listener.ts";
import { reportError } from "../../platform/mod.ts";
import {
  AgentCertificate,
  type CertificateFiles,
  certificateWarnings,
} from "../certificate.ts";
import { sourceOf } from "../../rpc/client_slots.ts";
import {
  isExposed,
  type Reach,
  reachOf,
  reachOfHost,
  trustedUsersText,
  whereText,
} from "../../access/open_ports.ts";
import { ipOfEndpoint } from "../../kit/source.ts";
import type { LoadedPart, OpenPart } from "../part.ts";
import { Admission } from "./admission.ts";
import { makeApi, type PartEndpoints } from "./api.ts";
import { allowedHost } from "./browser_guard.ts";
import { HttpConnection } from "./connection.ts";
import { type HttpLimits, limitsFor } from "./limits.ts";
import { HTTP_METRICS } from "./metrics.ts";
import type { HttpSettings } from "./settings.ts";
import type { HttpPortAgent } from "./endpoint.ts";

type Settings = HttpSettings & CertificateFiles;

/** What the port needs from its agent. */
export interface AgentWithEndpoints extends HttpPortAgent {
  /** Loads the endpoints that other parts add. */
  loadEndpoints(): Promise<readonly PartEndpoints[]>;
}

/** The prefix of an address at which the port speaks TLS. */
const HTTPS_SCHEME = "https://";

export const part: LoadedPart<Settings, AgentWithEndpoints> = {
  failure: "Error starting HTTP listener: ",
  validators: {
    httpAddr: async (settings) =>
      await checkListen(await resolveEndpoint(addressOf(settings))),
    httpAllowHosts: ({ httpAllowHosts }) => httpAllowHosts.map(allowedHost),
    tlsCertFile: openCertificate,
  },

  async port(settings, tokens) {
    const { httpAddr, httpTrustLocal } = settings;
    const reach = await reachOf(addressOf(settings));
    return {
      name: "http",
      title: "HTTP port",
      address: httpAddr,
      reach,
      users: tokens || `no token: ${usersText(reach, httpTrustLocal)}`,
      ...(tokens === "" && {
        danger:
          `Anyone who can reach ${httpAddr} can read members, events and metrics: ` +
          `it listens ${whereText(reach)} and there are no tokens`,
      }),
    };
  },

  warnings: async (settings) =>
    isTls(settings) ? await certificateWarnings(settings) : [],

  open: openHttpPort,
};

/** @throws {Error} a system error if it cannot listen, or an error for an invalid host name */
export async function openHttpPort(
  agent: AgentWithEndpoints,
  settings: Settings,
  limits: HttpLimits = limitsFor(settings.httpMaxStreams),
): Promise<OpenPart<Settings>> {
  const certificate = await openCertificate(settings);
  const at = await resolveEndpoint(addressOf(settings));
  const hosts = new Set(hostsOf(settings));
  const parts = await agent.loadEndpoints();
  if ("path" in at) await removeDeadSocket(at.path);
  const listener = RpcListener.open(at, certificate);
  const admission = new Admission(limits, agent.metrics.of(HTTP_METRICS));
  const api = makeApi(agent, admission, hosts, parts);
  let isClosed = false;
  acceptClients({
    accept: () => listener.accept(),
    isClosed: () => isClosed,
    admit(conn) {
      const from = peerOf(conn, at);
      // Other clients are never trusted, so their users do not matter.
      const isLoopback = reachOfHost(ipOfEndpoint(from)) === "this machine";
      const otherUser = isLoopback ? agent.access.otherUserOf(conn) : undefined;
      const peer = { from, source: sourceOf(from), otherUser };
      const client = new HttpConnection(conn, { peer, admission, api });
      if (admission.admit(client, peer.source)) {
        client.serve().catch(reportError);
      }
    },
    log: (level, text) => agent.log(level, `agent.http: ${text}`),
  }).catch(reportError);
  const value = (isTls(settings) ? HTTPS_SCHEME : "") +
    formatRpcEndpoint(listener.endpoint);
  agent.describe("http_addr", value);
  if (certificate) agent.certificates.add(certificate);
  return {
    startUpRow: { label: "HTTP addr", value, isQuoted: true },
    async reload(next) {
      const nextHosts = hostsOf(next);
      // Without TLS in the new settings, the open port keeps its certificate.
      const replace = isTls(next) ? await certificate?.read(next) : undefined;
      return () => {
        hosts.clear();
        for (const name of nextHosts) hosts.add(name);
        return replace?.() ?? [];
      };
    },
    /** Closes the port, and the connections after their responses. */
    async close() {
      agent.describe("http_addr");
      if (certificate) agent.certificates.delete(certificate);
      isClosed = true;
      const closing = listener.close();
      await admission.close();
      await closing;
    },
  };
}

/** Says what clients may do on an agent without tokens. */
function usersText(reach: Reach, trustsLocal: boolean): string {
  if (reach !== "owner" && !trustsLocal) return "anyone may read";
  if (reach === "owner") return trustedUsersText(reach);
  const local = trustedUsersText("this machine");
  return isExposed(reach)
    ? `other machines may read, and on this one ${local}`
    : local;
}

/** Returns the host names by which browsers may reach this agent, in lower case. */
function hostsOf(settings: Settings): string[] {
  const listening = addressOf(settings).replace(/:\d*$/, "");
  const own = ["localhost", Deno.hostname(), listening];
  return [
    ...own.filter((name) => name !== "").map((name) => name.toLowerCase()),
    ...settings.httpAllowHosts.map(allowedHost),
  ];
}

function isTls({ httpAddr }: Settings): boolean {
  return httpAddr.startsWith(HTTPS_SCHEME);
}

function addressOf(settings: Settings): string {
  return settings.httpAddr.slice(isTls(settings) ? HTTPS_SCHEME.length : 0);
}

/** Returns `undefined` for a port without TLS. */
async function openCertificate(
  settings: Settings,
): Promise<AgentCertificate | undefined> {
  return isTls(settings) ? await AgentCertificate.open(settings) : undefined;
}
