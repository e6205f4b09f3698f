/**
 * The port at which a member gives files to others.
 *
 * Anybody who reaches it can send a request. If the cluster has keys, only requests that
 * are sealed with one of them get an answer. All peers share a number of connections, and
 * each source has its own, smaller number and its own budgets of requests and bytes.
 */

import {
  decodeRequest,
  encodeAnswer,
  type FileRequest,
  PART_BYTES,
} from "./frames.ts";
import {
  BYTES_PER_SOURCE,
  PEERS_MAX,
  PEERS_PER_SOURCE_MAX,
  REQUESTS_PER_SOURCE,
  SOURCES_MAX,
} from "./limits.ts";
import { SendLimiter } from "./spread.ts";
import type { HostPort } from "../../kit/address.ts";
import { SourceBudgets } from "../../kit/budget.ts";
import { errorDetails } from "../../kit/error_details.ts";
import { ipOfEndpoint, sourceOfIp } from "../../kit/source.ts";
import { WireError } from "../../wire/wire_error.ts";
import { acceptAll } from "../../net/accept_loop.ts";
import { monotonicMs } from "../../net/clock.ts";
import { closeQuietly } from "../../net/conn.ts";
import { CONNECTIONS } from "../../net/connection_budget.ts";
import { endpointOf, listenHostOf } from "../../net/system_address.ts";
import { systemErrorText } from "../../net/system_error.ts";
import { reportError } from "../../platform/mod.ts";
import { FrameConn } from "./frame_conn.ts";
import type { FileTools } from "./fetcher.ts";
import { partsOf } from "./store.ts";

export interface FilePortOptions extends FileTools {
  configs(): string;
  /** Fetches a file that another member wants us to have. @returns whether it is here */
  take(request: Extract<FileRequest, { kind: "take" }>): Promise<boolean>;
}

export class FilePort {
  readonly #options: FilePortOptions;
  #listener: Deno.TcpListener;
  readonly #sendLimiter = new SendLimiter();
  readonly #requests = new SourceBudgets(REQUESTS_PER_SOURCE, {
    sourcesMax: SOURCES_MAX,
  });
  readonly #bytes = new SourceBudgets(BYTES_PER_SOURCE, {
    sourcesMax: SOURCES_MAX,
  });
  /** Open connections, and the source of each. */
  readonly #connections = new Map<FrameConn, string>();
  readonly #fitToFileLimit = CONNECTIONS.claim("files", PEERS_MAX);
  #isClosed = false;

  /** @throws {Error} the system's if it cannot listen there */
  constructor(at: HostPort, options: FilePortOptions) {
    this.#listener = listenAt(at);
    this.#options = options;
    this.#accept();
  }

  #accept(): void {
    const listener = this.#listener;
    acceptAll({
      accept: () => listener.accept(),
      isClosed: () => this.#isClosed,
      onConnection: (conn) =>
        this.#admit(conn).catch((error) => {
          closeQuietly(conn);
          this.#options.troubles.log(
            "admit",
            `Cannot serve a connection: ${errorDetails(error)}`,
          );
        }),
      onAborted: () => {},
      onFailed: (error) =>
        this.#options.troubles.log(
          "accept",
          `Cannot accept a connection: ${systemErrorText(error)}`,
        ),
    }).catch(reportError);
  }

  /** The port number, also if the system has chosen it. */
  get port(): number {
    return (this.#listener.addr as Deno.NetAddr).port;
  }

  /**
   * Listens at another address of this machine instead, at the same port.
   *
   * @throws {Error} the system's if it cannot listen there; then nothing has changed
   */
  rebind(host: string): void {
    const listener = listenAt({ host, port: this.port });
    closeQuietly(this.#listener);
    this.#listener = listener;
    this.#accept();
  }

  close(): void {
    this.#isClosed = true;
    closeQuietly(this.#listener);
    for (const conn of this.#connections.keys()) conn.close();
  }

  async #admit(tcp: Deno.TcpConn): Promise<void> {
    const from = endpointOf(tcp.remoteAddr as Deno.NetAddr);
    const source = sourceOfIp(ipOfEndpoint(from));
    if (this.#isClosed || !this.#mayAdmit(source)) {
      closeQuietly(tcp);
      if (!this.#isClosed) this.#refuse(from, "too many requests");
      return;
    }
    using conn = new FrameConn(tcp, this.#options.sealer);
    this.#connections.set(conn, source);
    try {
      await this.#serve(conn, source);
    } catch (error) {
      // The others are errors of the connection, which its peer may end at any time.
      if (error instanceof WireError && error.code !== "truncated") {
        this.#refuse(from, error.detail);
      }
    } finally {
      this.#connections.delete(conn);
    }
  }

  #mayAdmit(source: string): boolean {
    const own = [...this.#connections.values()].filter((each) =>
      each === source
    );
    return this.#connections.size < this.#fitToFileLimit(PEERS_MAX) &&
      own.length < this.#fitToFileLimit(PEERS_PER_SOURCE_MAX) &&
      this.#requests.take(source, 1, monotonicMs());
  }

  #refuse(from: string, why: string): void {
    const { metrics, troubles } = this.#options;
    metrics.refused.add();
    const text = `Refused a request for a body from=${from}: ${why}`;
    troubles.log("refuse", text);
  }

  async #serve(conn: FrameConn, source: string): Promise<void> {
    const { configs, take } = this.#options;
    const request = decodeRequest(await conn.read());
    conn.session = request.session;
    switch (request.kind) {
      case "send":
        if (!await this.#send(request, source, conn)) {
          await conn.write(encodeAnswer({ kind: "no" }));
        }
        break;
      case "take": {
        const kind = await take(request) ? "taken" : "no";
        await conn.write(encodeAnswer({ kind }));
        break;
      }
      case "configs":
        await conn.write(encodeAnswer({ kind: "configs", text: configs() }));
        break;
    }
    await conn.waitForEnd();
  }

  /** @returns whether it was sent; otherwise nothing was */
  async #send(
    { sha256, offset }: Extract<FileRequest, { kind: "send" }>,
    source: string,
    conn: FrameConn,
  ): Promise<boolean> {
    const { store, metrics, peers } = this.#options;
    const size = store.sizeOf(sha256);
    if (size === undefined || offset > size) return false;
    const nowMs = monotonicMs();
    if (!this.#bytes.has(source, size - offset, nowMs)) return false;
    if (!this.#sendLimiter.begin(sha256, peers().size + 1, nowMs)) return false;
    try {
      using file = await store.openFile(sha256);
      if (file === undefined) return false;
      this.#bytes.take(source, size - offset, nowMs);
      await conn.write(encodeAnswer({ kind: "here", size }));
      await file.seek(offset, Deno.SeekMode.Start);
      for await (const part of partsOf(file, PART_BYTES)) {
        await conn.write(part);
      }
      metrics.sent.add();
      return true;
    } finally {
      this.#sendLimiter.end();
    }
  }
}

function listenAt({ host, port }: HostPort): Deno.TcpListener {
  return Deno.listen({ hostname: listenHostOf(host), port });
}
