/**
 * The file port: the TCP server from which other members fetch files (`frames.ts`).
 *
 * Anybody who can reach it can send a request. If the cluster has keys, only requests encrypted
 * with one of them get an answer. Connections are limited in total and per source address, and each
 * source has a budget of requests and of bytes.
 */

import {
  CHUNK_BYTES,
  decodeRequest,
  encodeAnswer,
  type FileAnswer,
  type FileRequest,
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
import { chunksOf } from "../../disk/file_chunks.ts";
import { WireError } from "../../wire/wire_error.ts";
import { acceptAll } from "../../net/accept_loop.ts";
import { monotonicMs } from "../../system/clock.ts";
import { closeQuietly } from "../../system/io.ts";
import { CONNECTIONS } from "../../net/connection_budget.ts";
import { endpointOf, listenHostOf } from "../../net/system_address.ts";
import { systemErrorText } from "../../system/system_error.ts";
import { reportError } from "../../platform/mod.ts";
import { FrameConn } from "./frame_conn.ts";
import type { FileDependencies } from "./fetcher.ts";

export interface FilePortOptions extends FileDependencies {
  /** Returns our table of configs, encoded for other members. */
  configs(): FileAnswer;
  /** Fetches a file at the invitation of another member. Returns whether it is then stored. */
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
  /** The open connections, each with its source address. */
  readonly #connections = new Map<FrameConn, string>();
  /** The connections on which a file is being sent, each with its digest. */
  readonly #sending = new Map<FrameConn, string>();
  /** Scales a limit on connections down if the process may open only a few files. */
  readonly #fitToFileLimit = CONNECTIONS.claim("files", PEERS_MAX);
  #isClosed = false;

  /**
   * Starts to listen.
   *
   * @throws {Error} a system error if it cannot listen at this address
   */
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
          this.#options.warnings.log(
            "admit",
            `Cannot serve a connection: ${errorDetails(error)}`,
          );
        }),
      onAborted: () => {},
      onFailed: (error) =>
        this.#options.warnings.log(
          "accept",
          `Cannot accept a connection: ${systemErrorText(error)}`,
        ),
    }).catch(reportError);
  }

  /** The actual port number, even if the system has chosen it. */
  get port(): number {
    return (this.#listener.addr as Deno.NetAddr).port;
  }

  /**
   * Moves to another address of this machine, and keeps the port number.
   *
   * @throws {Error} a system error if it cannot listen there; the old listener then stays
   */
  rebind(host: string): void {
    const listener = listenAt({ host, port: this.port });
    closeQuietly(this.#listener);
    this.#listener = listener;
    this.#accept();
  }

  /** Whether this file is being sent to a member. */
  isSending(sha256: string): boolean {
    return [...this.#sending.values()].includes(sha256);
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
      // Only invalid frames are reported. A peer may end its connection at any time.
      if (error instanceof WireError && error.code !== "truncated") {
        this.#refuse(from, error.detail);
      }
    } finally {
      this.#connections.delete(conn);
      this.#sending.delete(conn);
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
    const { metrics, warnings } = this.#options;
    metrics.refused.add();
    const text = `Refused a request for a body from=${from}: ${why}`;
    warnings.log("refuse", text);
  }

  async #serve(conn: FrameConn, source: string): Promise<void> {
    const { configs, store, take } = this.#options;
    const request = decodeRequest(await conn.read());
    conn.setSession(request.session);
    switch (request.kind) {
      case "send":
        if (!await this.#send(request, source, conn)) {
          const isMissing = store.sizeOf(request.sha256) === undefined;
          await conn.write(encodeAnswer({ kind: "no", isMissing }));
        }
        break;
      case "take": {
        const kind = await take(request) ? "taken" : "no";
        await conn.write(encodeAnswer({ kind }));
        break;
      }
      case "configs":
        await conn.write(encodeAnswer(configs()));
        break;
    }
    await conn.waitForEnd();
  }

  /**
   * Sends a file if we have it and the budgets allow it.
   *
   * @returns false if nothing was written, so that the caller can still refuse
   */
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
      this.#sending.set(conn, sha256);
      await conn.write(encodeAnswer({ kind: "here", size }));
      await file.seek(offset, Deno.SeekMode.Start);
      for await (const chunk of chunksOf(file, CHUNK_BYTES)) {
        await conn.write(chunk);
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
