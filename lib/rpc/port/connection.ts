/**
 * One client of the RPC port. It connects the socket, the session (`server_session.ts`, which has
 * the protocol) and the agent.
 *
 * Each connection has its own read loop and write loop, so a client that reads
 * slowly does not delay the others. The data that waits for a client is
 * limited: the session caps the queued stream records (events, log lines and query replies), and
 * further requests are read only after the previous responses have been written.
 *
 * Source: serf, `ipc.go`.
 */

import { ALL_PERMISSIONS, type Author } from "../../access/permissions.ts";
import { unreachable } from "../../kit/assert.ts";
import { errorDetails } from "../../kit/error_details.ts";
import type { LogLevel } from "../../kit/log.ts";
import { NO_TOKEN } from "../auth.ts";
import { type ClientSlots, sourceOf } from "../client_slots.ts";
import type { RpcLimits } from "../limits.ts";
import { REQUEST_LIMITS, RpcErrorText } from "../protocol.ts";
import { WRITE_BYTES } from "../record_streams.ts";
import type { IncomingRequest } from "../commands.ts";
import { ServerSession } from "../server_session.ts";
import type { SessionOutput, SessionWrite } from "../session_output.ts";
import type { QueryEvent, SerfEvent } from "../../serf/event.ts";
import { monotonicMs, setPeerTimeout } from "../../system/clock.ts";
import { closeQuietly, disableDelay, writeAll } from "../../system/io.ts";
import type { ScaleLimit } from "../../net/connection_budget.ts";
import { isSystemError, systemErrorText } from "../../system/system_error.ts";
import {
  dispatchRequest,
  FatalRequestError,
  type QueryStart,
  type RpcAccess,
  type RpcTarget,
} from "./rpc_handlers.ts";
import type { ClientLogLimiter } from "./client_log_limiter.ts";
import type { AuthRateLimiter } from "./auth_rate_limiter.ts";
import type { RpcEndpoint } from "../../net/endpoint.ts";
import type { FileSummary } from "../../system/file_summary.ts";
import { peerOf, type RpcConn } from "../../net/listener.ts";
import type { RpcMetrics } from "../../net/metrics.ts";

/**
 * The size of the read buffer, which also limits how many pipelined requests
 * are read at once.
 */
const READ_BYTES = 16_384;
/**
 * How long the end of a query is delayed after its last ack or response.
 * HashiCorp's `serf query` exits on the `done` record, even if its RPC client still has responses
 * buffered in another Go channel. HashiCorp's agent rarely ends a query right after a response, but
 * ours does.
 */
const QUERY_END_DELAY_MS = 200;
/** How long a client that will be refused may take to send a request. */
const REFUSAL_LIMIT_MS = 1_000;
/** How long the last writes may take after the end of a session. */
const CLOSE_LIMIT_MS = 10_000;
/** How long a client may take to close its side after we have closed ours. */
const LINGER_MS = 1_000;
/**
 * How much input we discard in that time. The largest possible request may be
 * on its way.
 */
const LINGER_BYTES_MAX = REQUEST_LIMITS.bytesMax;
/** How long a shutdown waits for responses, mainly those to a leave or a reload. */
const SHUTDOWN_LIMIT_MS = 1_000;

/**
 * How many refused clients may be sent the reason at a time. Others are closed
 * silently.
 */
export const REFUSALS_MAX = 64;

/** The state that all connections of a port share. */
export interface ClientPort {
  readonly endpoint: RpcEndpoint;
  readonly target: RpcTarget;
  readonly limits: RpcLimits;
  readonly counts: RpcMetrics;
  readonly logLimiter: ClientLogLimiter;
  readonly slots: ClientSlots<RpcConnection>;
  /** Refused clients that are still being sent the reason. */
  readonly refused: Set<RpcConnection>;
  /** Scales a connection limit down to the available file descriptors. */
  readonly scaleLimit: ScaleLimit;
}

export class RpcConnection {
  readonly #conn: RpcConn;
  readonly #port: ClientPort;
  readonly #authLimiter: AuthRateLimiter;
  readonly #access: RpcAccess;
  /** The client's address, for the log. */
  readonly #peer: string;
  readonly #source: string;
  readonly #session: ServerSession;
  #closeMonitor: (() => void) | undefined;
  readonly #queryCancels = new Set<() => void>();
  /** Controllers that end a running query early, by the query's sequence number. */
  readonly #finishControllers = new Map<bigint, AbortController>();
  #writing: SessionWrite["contentKind"] | undefined;
  #isWriteLoopRunning = false;
  #isProcessing = false;
  /** Whether a shutdown waits for the response to the current request. */
  #isAwaited = false;
  #isDropped = false;
  #hasClientEnded = false;
  /**
   * Wakes the callers of `#until` at the next change of state; `undefined` if
   * none waits.
   */
  #change: PromiseWithResolvers<void> | undefined;
  #cancelLimit: () => void = () => {};

  constructor(conn: RpcConn, port: ClientPort) {
    this.#conn = conn;
    this.#port = port;
    const { endpoint, target, counts, limits } = port;
    const { authLimiter } = target.access;
    const peer = peerOf(conn, endpoint);
    const source = sourceOf(peer);
    this.#authLimiter = authLimiter;
    this.#access = target.access;
    this.#peer = peer;
    this.#source = source;
    this.#session = new ServerSession({
      knownTokens: target.access,
      otherUser: target.access.otherUserOf(conn),
      limits,
      peer,
      commands: target.commands,
      requestCount: counts.commands,
      guard: {
        mayAuthenticate: () => authLimiter.mayAuthenticate(source),
        onWrong() {
          counts.wrongTokens.add();
          authLimiter.onWrong(source);
        },
      },
    });
    disableDelay(conn);
  }

  /** Serves the client if it gets a slot, and refuses it otherwise. */
  start(): void {
    const { slots, counts, logLimiter, limits } = this.#port;
    const admission = slots.allocate(this, this.#source);
    if (admission.kind === "refused") {
      this.#refuse();
      return;
    }
    if (admission.evicted !== undefined) {
      counts.evictions.add();
      admission.evicted.#end(
        "Too many unauthenticated clients",
      );
    }
    counts.accepts.add();
    logLimiter.accepted(this.#peer);
    this.#setLimit(limits.authTimeoutMs, () => {
      counts.authTimeouts.add();
      this.#end(
        "Client did not complete the handshake and authentication in time",
      );
    });
    this.#readAll().catch(this.#fail);
  }

  /**
   * Sends a "too many clients" error, or just closes the connection beyond
   * `REFUSALS_MAX`.
   */
  #refuse(): void {
    const { refused, counts, logLimiter, scaleLimit } = this.#port;
    counts.refusals.add();
    logLimiter.logProblem(
      "WARN",
      `agent.ipc: Too many clients, refused: ${this.#peer}`,
    );
    if (refused.size >= scaleLimit(REFUSALS_MAX)) {
      closeQuietly(this.#conn);
      return;
    }
    refused.add(this);
    this.#session.rejectClient(RpcErrorText.tooManyClients);
    this.#setLimit(REFUSAL_LIMIT_MS);
    this.#readAll().catch(this.#fail);
  }

  /** Handles an unexpected error by ending this connection only. */
  readonly #fail = (error: unknown): void => {
    this.#logClientError(
      "ERR",
      `agent.ipc: Failed to serve ${this.#peer}: ${errorDetails(error)}`,
    );
    this.#drop();
  };

  #end(why: string): void {
    this.#logClientError("WARN", `agent.ipc: ${why}, closed: ${this.#peer}`);
    this.#drop();
  }

  /** Call this after tokens have expired or were revoked. */
  recheckPermissions(): void {
    this.#session.recheckPermissions();
    this.#processOutputs();
  }

  offerEvent(event: SerfEvent): void {
    if (!this.#session.streams.hasEventStreams) return;
    this.#session.streams.offerEvent(event);
    this.#processOutputs();
  }

  /** Offers a query with a file. A client that is not its handler gets at most the summary. */
  offerFile(query: QueryEvent, summary: FileSummary): void {
    if (this.mayAnswer(query)) return this.offerEvent(query);
    const { tokenHolder, streams } = this.#session;
    if (tokenHolder.otherUser && streams.wants(query, ALL_PERMISSIONS)) {
      this.#access.refuse(this.#author, `file of query ${query.name}`);
    }
    streams.offerSummary(query, summary);
    this.#processOutputs();
  }

  /** Whether the client gets this query, and is allowed to answer it. */
  mayAnswer(query: QueryEvent): boolean {
    const { tokenHolder, streams } = this.#session;
    return streams.wants(query, tokenHolder.permissions);
  }

  /** Ends the connection after its pending responses. */
  async shutdown(): Promise<void> {
    const cancelLimit = setPeerTimeout(SHUTDOWN_LIMIT_MS, () => this.#drop());
    await this.#until(() => !this.#isAwaited && !this.#isAnswering);
    cancelLimit();
    this.#drop();
  }

  get #isAnswering(): boolean {
    return this.#session.responseBytes > 0 || this.#writing === "answer";
  }

  /** Resolves when the condition holds, or the connection has ended. */
  async #until(condition: () => boolean): Promise<void> {
    while (!this.#isDropped && !condition()) {
      this.#change ??= Promise.withResolvers<void>();
      await this.#change.promise;
    }
  }

  async #readAll(): Promise<void> {
    const buffer = new Uint8Array(READ_BYTES);
    const session = this.#session;
    const mayRead = () =>
      session.isClosed || !this.#isAnswering &&
        (session.wantsBytes || session.isAuthDelayed);
    while (true) {
      await this.#until(mayRead);
      if (session.isClosed) return;
      try {
        const count = await this.#conn.read(buffer);
        if (count === null) {
          this.#hasClientEnded = true;
          session.handleEnd();
        } else session.handleBytes(buffer.subarray(0, count));
      } catch (error) {
        if (this.#isDropped) return;
        session.handleEnd(
          isUsualEnd(error) ? undefined : systemErrorText(error),
        );
      }
      this.#processOutputs();
    }
  }

  /** Processes the session's outputs, including those that this causes. */
  #processOutputs(): void {
    if (this.#isProcessing || this.#isDropped) return;
    this.#isProcessing = true;
    let outputs: SessionOutput[];
    while ((outputs = this.#session.drain()).length > 0) {
      for (const output of outputs) this.#onOutput(output);
    }
    this.#isProcessing = false;
    if (!this.#isWriteLoopRunning) this.#writeAll().catch(this.#fail);
    this.#announceChange();
  }

  /**
   * Logs a client error. The rate is limited unless the client has proved
   * that it may connect.
   */
  #logClientError(level: LogLevel, text: string): void {
    const { endpoint, logLimiter, target } = this.#port;
    // File permissions restrict who can use a Unix socket, so it counts as
    // proof without a token.
    const isKnown = this.#session.isAuthenticated &&
      (this.#session.tokenHolder.name !== NO_TOKEN || "path" in endpoint);
    if (isKnown) target.log(level, text);
    else logLimiter.logProblem(level, text);
  }

  #announceChange(): void {
    this.#change?.resolve();
    this.#change = undefined;
  }

  #onOutput(output: SessionOutput): void {
    switch (output.kind) {
      case "open":
        this.#cancelLimit();
        this.#port.slots.admit(this);
        return;
      case "request":
        this.#perform(output.incoming).catch(this.#fail);
        return;
      case "openMonitor":
        this.#openMonitor(output.level);
        return;
      case "closeMonitor":
        this.#closeMonitor?.();
        this.#closeMonitor = undefined;
        return;
      case "wrapUpQuery":
        this.#finishControllers.get(output.seq)?.abort();
        return;
      case "delayAuth":
        this.#delayAuth();
        return;
      case "log":
        if (output.isComplaint) this.#logClientError(output.level, output.text);
        else this.#port.target.log(output.level, output.text);
        return;
      case "refused": {
        const { name, request, args } = output.incoming;
        // `change` returns the description for the audit log, unless the request only reads.
        const what = request.change?.(args) ?? name;
        this.#access.refuse(this.#author, what);
        return;
      }
      case "close":
        this.#setLimit(CLOSE_LIMIT_MS);
        return;
      default:
        unreachable(output);
    }
  }

  #delayAuth(): void {
    const { counts, slots } = this.#port;
    counts.delayedAuths.add();
    slots.hold(this);
    const isWaiting = this.#authLimiter.wait(this, this.#source, () => {
      slots.release(this);
      this.#session.compareToken();
      this.#processOutputs();
    });
    if (!isWaiting) this.#session.refuseToken();
  }

  #openMonitor(level: LogLevel): void {
    const { backlog, unsubscribe } = this.#port.target.subscribeLog(
      level,
      (line) => {
        this.#session.streams.offerLog(line);
        this.#processOutputs();
      },
    );
    this.#closeMonitor = unsubscribe;
    this.#session.streams.startMonitor(backlog);
  }

  async #perform(incoming: IncomingRequest): Promise<void> {
    // A client must read its responses before it gets many new ones.
    if (
      this.#session.responseBytes >= WRITE_BYTES || this.#writing === "answer"
    ) {
      await this.#until(() => !this.#isAnswering);
      if (this.#isDropped) return;
      if (this.#session.refuseIfPermissionLost()) {
        this.#processOutputs();
        return;
      }
    }
    const { target } = this.#port;
    const { tokenHolder, streams } = this.#session;
    const { endsAgent = false, closesPort = endsAgent } = incoming.request;
    this.#isAwaited = closesPort;
    if (endsAgent) {
      // Record it now, because the log may be closed afterwards.
      this.#audit(incoming, "started");
      target.log("INFO", "agent.ipc: Graceful leave triggered");
    }
    try {
      const pending = dispatchRequest(incoming, target.rpcHandlers, {
        permissions: tokenHolder.permissions,
        tokenHolder,
        pendingQuery: (id) => streams.pendingQuery(id),
        openQuery: (start) => this.#openQuery(start),
      });
      // Await only if necessary, so that the responses to pipelined requests are
      // sent together.
      const answer = pending instanceof Promise ? await pending : pending;
      const result = answer.error || answer.failure || "ok";
      if (!endsAgent) this.#audit(incoming, result);
      else if (answer.error !== "") {
        target.log("ERR", `agent.ipc: leave failed: ${answer.error}`);
      }
      this.#session.answer(answer);
    } catch (error) {
      if (!(error instanceof FatalRequestError)) throw error;
      this.#session.refuse(error.message);
    }
    this.#isAwaited = false;
    this.#processOutputs();
  }

  get #author(): Author {
    const { name, otherUser } = this.#session.tokenHolder;
    return { name, otherUser, from: this.#peer };
  }

  #audit({ request, args }: IncomingRequest, result: string): void {
    const change = request.change?.(args);
    if (change === undefined) return;
    this.#access.audit(this.#author, change, result);
  }

  #openQuery(start: QueryStart): void {
    // The client may have gone while its request waited.
    if (this.#isDropped) return;
    let lastReplyMs = -Infinity;
    const finish = new AbortController();
    let cancel = start({
      finishSignal: finish.signal,
      onReply: (reply) => {
        // Only `query-results` streams are lossless. HashiCorp's `serf query` never opens one, so
        // their `done` record needs no delay.
        if (!stream.content.isLossless) lastReplyMs = monotonicMs();
        stream.offer(reply);
        this.#processOutputs();
      },
      onDone: () => {
        this.#queryCancels.delete(cancel);
        this.#finishControllers.delete(stream.seq);
        // A disconnected client has already cancelled the query.
        if (this.#isDropped) return;
        const end = () => {
          this.#queryCancels.delete(cancel);
          stream.end({ kind: "done" });
          this.#processOutputs();
        };
        const waitMs = lastReplyMs + QUERY_END_DELAY_MS - monotonicMs();
        if (waitMs <= 0) {
          end();
          return;
        }
        const timer = setTimeout(end, waitMs);
        cancel = () => clearTimeout(timer);
        this.#queryCancels.add(cancel);
      },
    });
    this.#queryCancels.add(cancel);
    const stream = this.#session.openQuery();
    this.#finishControllers.set(stream.seq, finish);
  }

  async #writeAll(): Promise<void> {
    this.#isWriteLoopRunning = true;
    let write: SessionWrite | undefined;
    while (
      !this.#isDropped && (write = this.#session.takeWrite()) !== undefined
    ) {
      this.#writing = write.contentKind;
      try {
        await writeAll(this.#conn, write.bytes);
      } catch (error) {
        if (!this.#isDropped) {
          const why = systemErrorText(error);
          this.#logClientError(
            "ERR",
            write.contentKind === "answer"
              ? `agent.ipc: Failed to evaluate request: ${why}`
              : `agent.ipc: Failed to stream ${write.contentKind} to ipc.client: ${this.#peer}: ${why}`,
          );
        }
        this.#drop();
      }
      this.#writing = undefined;
      this.#announceChange();
    }
    this.#isWriteLoopRunning = false;
    if (!this.#session.isClosed || this.#isDropped) return;
    if (this.#hasClientEnded) this.#drop();
    else await this.#finish();
  }

  /**
   * Ends our side first and waits for the client to end its own. Closing with
   * unread bytes would reset the connection and might destroy the last
   * response.
   */
  async #finish(): Promise<void> {
    this.#setLimit(LINGER_MS);
    try {
      await this.#conn.closeWrite();
      const ignored = new Uint8Array(READ_BYTES);
      let count: number | null;
      let left = LINGER_BYTES_MAX;
      while (left > 0 && (count = await this.#conn.read(ignored)) !== null) {
        left -= count;
      }
    } catch {
      // The client is already gone.
    }
    this.#drop();
  }

  /** Ends the connection after this time, replacing any earlier limit. */
  #setLimit(limitMs: number, end = () => this.#drop()): void {
    this.#cancelLimit();
    this.#cancelLimit = setPeerTimeout(limitMs, end);
  }

  #drop(): void {
    if (this.#isDropped) return;
    this.#isDropped = true;
    this.#cancelLimit();
    this.#session.handleEnd();
    this.#closeMonitor?.();
    for (const cancel of this.#queryCancels) cancel();
    closeQuietly(this.#conn);
    this.#announceChange();
    this.#port.slots.remove(this);
    this.#authLimiter.forget(this);
    this.#port.refused.delete(this);
  }
}

/**
 * Whether a failed read only means that the client has ended. Our commands end
 * TLS without `close_notify`, and Windows resets the connections of a process
 * that exits.
 */
function isUsualEnd(error: unknown): boolean {
  return error instanceof Deno.errors.UnexpectedEof ||
    Deno.build.os === "windows" && isSystemError(error, "ECONNRESET");
}
