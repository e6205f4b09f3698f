/**
 * The agent's RPC port: a listener, and a `RpcConnection` for each client.
 * Unauthenticated clients get a limited share of the connections, log lines and
 * token comparisons; see `limits.ts`.
 *
 * Source: serf, `ipc.go`.
 */

import { ClientSlots } from "../client_slots.ts";
import { RPC_LIMITS, type RpcLimits } from "../limits.ts";
import type { CertificateSource } from "../../net/certificate.ts";
import { ClientLogLimiter } from "./client_log_limiter.ts";
import { acceptClients } from "../../net/accept_loop.ts";
import { CONNECTIONS } from "../../net/connection_budget.ts";
import { RPC_METRICS } from "../../net/metrics.ts";
import { type ClientPort, REFUSALS_MAX, RpcConnection } from "./connection.ts";
import type { RpcTarget } from "./rpc_handlers.ts";
import type { RpcEndpoint } from "../../net/endpoint.ts";
import { RpcListener } from "../../net/listener.ts";
import { reportError } from "../../platform/mod.ts";
import { summaryOf } from "../../system/file_summary.ts";

/** How often we check that the file of a Unix socket still exists. */
const SOCKET_CHECK_INTERVAL_MS = 30_000;

export interface RpcServerOptions {
  readonly target: RpcTarget;
  /** The address to listen on. With port 0, the system chooses a port. */
  readonly at: RpcEndpoint;
  /** The certificates, if the port uses TLS; see `RpcListener.open`. */
  readonly certificates?: CertificateSource;
  readonly limits?: RpcLimits;
}

export class RpcServer {
  /** The address with the actual port. */
  readonly endpoint: RpcEndpoint;

  readonly #port: ClientPort;
  readonly #listener: RpcListener;
  readonly #unsubscribe: readonly (() => void)[];
  #isShutDown = false;

  /**
   * Starts listening.
   *
   * @throws {Error} the system's error if it cannot listen on the address
   */
  constructor(
    { target, at, certificates, limits = RPC_LIMITS }: RpcServerOptions,
  ) {
    const counts = target.metrics.of(RPC_METRICS);
    const scaleLimit = CONNECTIONS.claim(
      "rpc",
      limits.clientsMax + REFUSALS_MAX,
    );
    const slots = new ClientSlots<RpcConnection>(limits, scaleLimit);
    this.#listener = RpcListener.open(at, certificates);
    this.endpoint = this.#listener.endpoint;
    this.#port = {
      endpoint: this.endpoint,
      target,
      limits,
      counts,
      slots,
      logLimiter: new ClientLogLimiter(target, counts.unloggedLines, limits),
      refused: new Set(),
      scaleLimit,
    };
    this.#unsubscribe = [
      target.subscribeEvents((event) => {
        if (event.type !== "query" || !event.isFile) {
          for (const client of slots.admitted) client.offerEvent(event);
          return;
        }
        const summary = summaryOf(event.payload);
        for (const client of slots.admitted) client.offerFile(event, summary);
      }),
      target.addResponder((query) =>
        [...slots.admitted].some((client) => client.mayAnswer(query))
      ),
      target.access.subscribe(() => {
        for (const client of slots.admitted) client.recheckPermissions();
      }),
      "path" in at ? watchSocket(at.path, target) : () => {},
    ];
    acceptClients({
      accept: () => this.#listener.accept(),
      isClosed: () => this.#isShutDown,
      admit: (conn) => new RpcConnection(conn, this.#port).start(),
      onAborted: () => counts.aborts.add(),
      log: (level, text) => target.log(level, `agent.ipc: ${text}`),
    }).catch(reportError);
  }

  /** The TCP port; 0 for a Unix socket. */
  get port(): number {
    return "port" in this.endpoint ? this.endpoint.port : 0;
  }

  get connectionCount(): number {
    return this.#port.slots.size;
  }

  /**
   * Closes the port and all connections. Responses that are ready, and those to
   * a leave or a reload, are sent first. Afterwards the address can be bound
   * again.
   */
  async shutdown(): Promise<void> {
    if (this.#isShutDown) return;
    this.#isShutDown = true;
    for (const unsubscribe of this.#unsubscribe) unsubscribe();
    const closing = this.#listener.close();
    const { slots, refused, logLimiter } = this.#port;
    const connections = [...slots.all(), ...refused];
    await Promise.all(connections.map((each) => each.shutdown()));
    await closing;
    logLimiter.close();
  }
}

/**
 * Warns when the file of a Unix socket is gone, for example after a cleanup of
 * its directory. Only a restart creates it again, and the operator must decide
 * on that.
 *
 * @returns a function that stops watching
 */
export function watchSocket(
  path: string,
  target: Pick<RpcTarget, "log">,
): () => void {
  const atStart = inodeOf(path);
  let isGone = false;
  const timer = setInterval(() => {
    const wasGone = isGone;
    isGone = inodeOf(path) !== atStart;
    if (!isGone || wasGone) return;
    target.log(
      "WARN",
      `agent.ipc: Socket ${path} was removed or replaced, so that no command reaches this agent until it is restarted`,
    );
  }, SOCKET_CHECK_INTERVAL_MS);
  return () => clearInterval(timer);
}

/** Identifies the file at a path; `undefined` if there is none. */
function inodeOf(path: string): string | undefined {
  try {
    const { dev, ino } = Deno.lstatSync(path);
    return `${dev} ${ino}`;
  } catch {
    return undefined;
  }
}
