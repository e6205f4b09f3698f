/**
 * Authenticates and authorizes clients on all ports of an agent, and writes the
 * audit log.
 *
 *     rpc_auth ───────┐
 *     tokens_file ────┴─▶ identify ─▶ permissions of a client
 *          ▲                             │ lost
 *     reload, expiry ────────────────────┴─▶ subscribers end its streams
 *
 * An RPC client without a token may do what the `anonymous` entry allows. If the
 * agent has no tokens, it may do everything, unless it is another local user. An
 * HTTP client without a token gets only `read` and `stream` of that, because a
 * proxy on this machine can make any client look local. It gets the rest only
 * on a Unix socket, or from this machine with `http.trust_local`.
 */

import {
  type AccessControl,
  type Author,
  type Caller,
  type ConnectionEnds,
  NO_PERMISSIONS,
  type OtherUser,
  PROXY_PREFIX,
  type Refusal,
  type Scope,
  type TokenHolder,
} from "./permissions.ts";
import type { TokenEntry, TokenRegistry } from "./token_registry.ts";
import type { Metrics } from "../kit/metrics.ts";
import { quoteText } from "../kit/quote.ts";
import { shortText } from "../kit/short_text.ts";
import { ipOfEndpoint } from "../kit/source.ts";
import { wallMs } from "../system/clock.ts";
import { RPC_METRICS, type RpcMetrics } from "../net/metrics.ts";
import { ClientLogLimiter } from "../rpc/port/client_log_limiter.ts";
import { UNIX_SCHEME } from "../net/endpoint.ts";
import { AuthRateLimiter } from "../rpc/port/auth_rate_limiter.ts";
import {
  holderOf,
  holderWithoutToken,
  isOpenToAll,
  NO_TOKEN,
} from "../rpc/auth.ts";
import { sourceOf } from "../rpc/client_slots.ts";
import { RPC_LIMITS, type RpcLimits } from "../rpc/limits.ts";
import type { RpcAccess } from "../rpc/port/rpc_handlers.ts";
import type { AgentLog } from "../log/log.ts";
import { reachOfHost } from "./open_ports.ts";
import { otherUserOf } from "./other_users.ts";
import { UiTokens } from "./ui_tokens.ts";
import { runStartupStep, setupText } from "../system/start_error.ts";
import { auditText } from "../kit/wording.ts";

/**
 * The longest wait for an expiry before the wall clock is read again. A timer
 * does not notice that the clock was set.
 */
const CLOCK_CHECK_MS = 60_000;
/** The maximum number of characters of a change's description in the log. */
const CHANGE_LENGTH_MAX = 256;

/** The only scopes that an HTTP client can have without a token, unless it is trusted. */
const READING_SCOPES: readonly Scope[] = ["read", "stream"];

interface AccessSettings {
  readonly rpcAuth: string;
  readonly tokensFile: string;
  readonly httpTrustLocal?: boolean;
}

export class AgentAccess implements AccessControl, RpcAccess {
  readonly authLimiter: AuthRateLimiter;
  readonly uiTokens: UiTokens = new UiTokens(this);

  #settings: AccessSettings = { rpcAuth: "", tokensFile: "" };
  /**
   * It is created for the first tokens file and never replaced, because the
   * permissions of connected clients refer to it.
   */
  #registry: TokenRegistry | undefined;
  /** The active tokens, kept to detect a change. */
  #entries: readonly TokenEntry[] = [];
  readonly #log: AgentLog;
  readonly #counts: RpcMetrics;
  readonly #lines: ClientLogLimiter;
  readonly #listeners = new Set<() => void>();
  #expiry: ReturnType<typeof setTimeout> | undefined;

  /**
   * Loads the configured tokens.
   *
   * @throws {AgentStartError} if the tokens file cannot be used
   */
  static async open(
    settings: AccessSettings,
    log: AgentLog,
    metrics: Metrics,
    limits: RpcLimits = RPC_LIMITS,
  ): Promise<AgentAccess> {
    const access = new AgentAccess(log, metrics, limits);
    const replace = await runStartupStep(
      "tokensFile",
      setupText(""),
      () => access.read(settings),
    );
    replace();
    return access;
  }

  private constructor(log: AgentLog, metrics: Metrics, limits: RpcLimits) {
    this.authLimiter = new AuthRateLimiter(limits);
    this.#log = log;
    this.#counts = metrics.of(RPC_METRICS);
    this.#lines = new ClientLogLimiter(log, this.#counts.unloggedLines, limits);
  }

  get authKey(): string {
    return this.#settings.rpcAuth;
  }

  /** The tokens of the tokens file; `undefined` if no file is configured. */
  get tokens(): TokenRegistry | undefined {
    return this.#settings.tokensFile === "" ? undefined : this.#registry;
  }

  /**
   * Reads the tokens of these settings, without using them yet.
   *
   * @returns a function that activates them, and returns whether the tokens in
   * the file have changed
   * @throws {Error} with a message for the operator
   */
  async read(settings: AccessSettings): Promise<() => boolean> {
    const { tokensFile } = settings;
    let entries: readonly TokenEntry[] = [];
    if (tokensFile !== "") {
      const { readAgentTokens } = await import("./access_file.ts");
      entries = await readAgentTokens(tokensFile);
      const { TokenRegistry } = await import("./token_registry.ts");
      this.#registry ??= new TokenRegistry(wallMs);
    }
    return () => {
      const before = JSON.stringify(this.#entries);
      this.#settings = settings;
      this.#entries = entries;
      this.#registry?.replace(entries);
      if (tokensFile !== "") {
        const text = `agent: Using ${entries.length} tokens of ${tokensFile}`;
        this.#log.log("INFO", text);
      }
      this.#onPermissionsLost();
      return JSON.stringify(entries) !== before;
    };
  }

  otherUserOf(conn: ConnectionEnds): OtherUser | undefined {
    return otherUserOf(conn, isOpenToAll(this));
  }

  async identify(
    token: string | undefined,
    from: string,
    otherUser?: OtherUser,
  ): Promise<Caller | Refusal> {
    const isLocal = from.startsWith(UNIX_SCHEME) ||
      reachOfHost(ipOfEndpoint(from)) === "this machine";
    if (token === undefined) {
      return this.#callerWithoutToken(from, isLocal, otherUser);
    }
    const holder = await this.#holderWhenAllowed(token, from);
    return "refused" in holder ? holder : { ...holder, from, isLocal };
  }

  audit(author: Author, what: string, result: string): void {
    this.#counts.changes.add();
    const outcome = /^\w+$/.test(result)
      ? result
      : quoteText(shortText(result));
    this.#log.log("INFO", changeText(author, what, outcome));
  }

  refuse(author: Author, what: string): void {
    this.#counts.denials.add();
    if (author.otherUser?.isKnown === false) {
      this.#lines.logProblem(
        "WARN",
        `agent.access: The system did not tell the user of ${author.from}, so it counts as ` +
          "another user. The client has closed its connection too early, or passes through NAT",
      );
    }
    this.#lines.logProblem(
      "WARN",
      changeText(author, what, "refused"),
    );
  }

  subscribe(listener: () => void): () => void {
    this.#listeners.add(listener);
    return () => this.#listeners.delete(listener);
  }

  close(): void {
    clearTimeout(this.#expiry);
    this.authLimiter.clear();
    this.#lines.close();
  }

  #callerWithoutToken(
    from: string,
    isLocal: boolean,
    otherUser?: OtherUser,
  ): Caller {
    const holder = holderWithoutToken(this, otherUser);
    const ifTrusted = holder?.permissions ?? NO_PERMISSIONS;
    const isTrusted = () =>
      from.startsWith(UNIX_SCHEME) ||
      isLocal && this.#settings.httpTrustLocal === true;
    const allows = (scope: Scope) =>
      (READING_SCOPES.includes(scope) || isTrusted()) &&
      ifTrusted.allows(scope);
    return {
      name: NO_TOKEN,
      permissions: { allows },
      otherUser: holder?.otherUser,
      from,
      isLocal,
      ifTrusted,
      isAnonymousEntry: !isOpenToAll(this),
    };
  }

  #holderWhenAllowed(
    token: string,
    from: string,
  ): Promise<TokenHolder | Refusal> {
    // All clients of a proxy share the budget of the proxy's own address.
    const source = sourceOf(from.replace(PROXY_PREFIX, ""));
    return new Promise((resolve) => {
      const compare = () => resolve(this.#compare(token, from, source));
      if (this.authLimiter.mayAuthenticate(source)) {
        compare();
        return;
      }
      this.#counts.delayedAuths.add();
      if (!this.authLimiter.wait({}, source, compare)) {
        resolve({ refused: "busy" });
      }
    });
  }

  #compare(token: string, from: string, source: string): TokenHolder | Refusal {
    const found = this.uiTokens.find(token) ?? holderOf(token, this);
    if (typeof found !== "string") return found;
    this.#counts.wrongTokens.add();
    this.authLimiter.onWrong(source);
    const what = found === "expired" ? "Expired" : "Wrong";
    this.#lines.logProblem("WARN", `agent.access: ${what} token of ${from}`);
    return { refused: found };
  }

  /** Notifies the subscribers now, and again when the next token expires. */
  #onPermissionsLost(): void {
    this.uiTokens.removeEnded();
    for (const listener of this.#listeners) listener();
    this.#awaitExpiry();
  }

  #awaitExpiry(): void {
    clearTimeout(this.#expiry);
    // Keep checking even if all tokens have expired, because a wrong clock may
    // be corrected later.
    if (this.#entries.every(({ expiresMs }) => expiresMs === Infinity)) return;
    const expiresMs = this.tokens?.nextExpiryMs ?? Infinity;
    const waitMs = Math.min(expiresMs - wallMs(), CLOCK_CHECK_MS);
    this.#expiry = setTimeout(
      () =>
        wallMs() < expiresMs ? this.#awaitExpiry() : this.#onPermissionsLost(),
      Math.max(0, waitMs),
    );
  }
}

function changeText(
  { name, from }: Author,
  what: string,
  result: string,
): string {
  const shown = shortText(what, CHANGE_LENGTH_MAX);
  return `agent.access: ${auditText(name, from, quoteText(shown), result)}`;
}
