/**
 * A client of an agent's HTTP port. Use it for what the RPC port does not have: stabilised
 * lists of members (views), and streams that resume after a lost connection.
 *
 * Streams reconnect by themselves, even after a restart of the agent, and resume where they
 * ended. If something was missed, `events` says so in an event of type `gap`, and
 * `watchMembers` delivers the whole list in any case.
 *
 * Not for: other languages. They need no client; see `docs/reference/http.md`.
 */

import { fetcherOf } from "../platform/mod.ts";
import type { PayloadJson } from "../parts/journal/journal.ts";
import { type MemberResultJson } from "../rpc/member_results.ts";
import { RESULTS_TIMEOUT_MS } from "../wire/query_results.ts";
import { checkResultFilters } from "../rpc/where.ts";
import { warnOnce } from "./misspelled_options.ts";
import { conditionsIn } from "./where.ts";
import { checkArguments, checkCalls } from "./checked_calls.ts";
import { is, resultsOptions } from "./argument_kinds.ts";
import { systemErrorText, withCode } from "../system/system_error.ts";
import { fetchPooled } from "../net/tls_client.ts";
import type { SocketFetcher } from "../platform/contract.ts";
import type {
  HttpHeld,
  HttpMember,
  HttpMemberList,
} from "../views/member_json.ts";
import { httpRecords, type HttpStreamOptions } from "./http_records.ts";
import {
  type Payload,
  payloadBytes,
  type QueryResultsOptions,
  type TextMap,
  textMap,
} from "./requests.ts";

/** The address of the HTTP port, and the token for it. */
export interface HttpClientOptions {
  /** `http://HOST:PORT` (or just `HOST:PORT`), `https://HOST:PORT` or `unix:///PATH`. */
  readonly address: string;
  /**
   * The access token. Over TCP, changes need one unless the agent has `http.trust_local`. Reading
   * needs one only if the agent has tokens.
   */
  readonly token?: string;
}

/** Selects members. All conditions must hold. */
export interface HttpMemberSelection {
  /** An RE2 expression that must match the whole status, such as `alive|failed`. */
  readonly status?: string;
  /** An expression that must match the whole name. */
  readonly name?: string;
  /** Expressions that must match whole tag values, by tag name. */
  readonly tags?: TextMap;
  /** Conditions in `-where` syntax, such as `{ role: "web", "dc!": "eu" }`. */
  readonly where?: TextMap;
}

/** An event in the cluster; `docs/reference/http.md` describes its `data`. */
export interface HttpEvent {
  /** Such as `member-failed`, `user` or `gap`. */
  readonly type: string;
  /** The event's position in the stream. Pass it as `lastId` to resume after this event. */
  readonly id: string | undefined;
  readonly data: Readonly<Record<string, unknown>>;
}

/** Selects the events of a stream, and where it begins. */
export interface HttpEventsOptions extends HttpStreamOptions {
  /** Such as `member-failed,user:deploy`; default all. */
  readonly types?: string;
}

/** The options of `HttpClient.queryResults`. */
export interface HttpQueryOptions
  extends Omit<QueryResultsOptions, "signal" | "onProgress"> {
  /** Makes the call fail when it is aborted. The members' handlers keep running. */
  readonly signal?: AbortSignal;
}

/** The agent refused a request. `status` is the HTTP status, and the message has the reason. */
export class HttpClientError extends Error {
  override name = "HttpClientError";
  constructor(readonly status: number, message: string) {
    super(message);
  }
}

/** How long the agent may take to answer, in addition to the timeout of a query, ms. */
const REQUEST_TIMEOUT_MS = 60_000;
/** A longer timer would fire at once. */
const TIMER_MS_MAX = 2 ** 31 - 1;

/**
 * A client of the HTTP port of one agent.
 *
 * ```ts
 * import { HttpClient } from "@serf/serf";
 *
 * async function followWebServers(signal: AbortSignal): Promise<void> {
 *   using client = new HttpClient({ address: "http://127.0.0.1:7380" });
 *   const web = { status: "alive", tags: { role: "web" } };
 *   for await (const { members } of client.watchMembers(web, { signal })) {
 *     console.info(members.map(({ name }) => name).join(" "));
 *   }
 * }
 * ```
 */
export class HttpClient implements Disposable {
  /** The configured address as a URL, without a trailing slash. */
  readonly #address: string;
  readonly #token: string | undefined;
  /** Sends the requests if the address is a Unix socket. */
  readonly #fetcher: SocketFetcher | undefined;

  constructor(options: HttpClientOptions) {
    checkArguments("HttpClient", [options], { options: CLIENT });
    const { address, token } = options;
    const isHostAndPort = /^(\[.+\]|[^:/]+):\d+\/?$/.test(address);
    const url = isHostAndPort ? `http://${address}` : address;
    this.#address = url.replace(/\/$/, "");
    const path = /^unix:\/\/(.+)$/.exec(address)?.[1];
    this.#token = token;
    this.#fetcher = path === undefined ? undefined : fetcherOf(path);
  }

  /** Lists the members that match. */
  async members(
    selection: HttpMemberSelection = {},
  ): Promise<HttpMemberList> {
    return await this.request("GET", `/v1/members${queryOf(selection)}`);
  }

  /**
   * Yields the members that match, and the whole list again after each change. Ends when
   * the signal is aborted.
   */
  async *watchMembers(
    selection: HttpMemberSelection = {},
    options: { readonly signal?: AbortSignal } = {},
  ): AsyncGenerator<HttpMemberList> {
    const members = new Map<string, HttpMember>();
    let held: HttpHeld | null = null;
    const path = `/v1/watch/members${queryOf(selection)}`;
    for await (const { event, id, data } of this.#records(path, options)) {
      if (event === "snapshot") {
        const list = data as HttpMemberList;
        members.clear();
        for (const member of list.members) members.set(member.name, member);
        held = list.held;
      } else if (event === "put") {
        const member = data as HttpMember;
        members.set(member.name, member);
      } else if (event === "delete") {
        members.delete((data as HttpMember).name);
      } else if (event === "held") held = data as HttpHeld | null;
      else continue;
      // Only the last record of a change has an id.
      if (id === undefined) continue;
      const sorted = [...members.values()].sort((a, b) =>
        a.name < b.name ? -1 : 1
      );
      yield { index: id, held, members: sorted };
    }
  }

  /** Yields cluster events. Ends when the signal is aborted. */
  async *events(options: HttpEventsOptions = {}): AsyncGenerator<HttpEvent> {
    const { types } = options;
    const query = types === undefined
      ? ""
      : `?${new URLSearchParams({ types })}`;
    for await (const record of this.#records(`/v1/events${query}`, options)) {
      const { event: type, id, data } = record;
      if (type === "progress" || type === "end") continue;
      yield { type, id, data: data as HttpEvent["data"] };
    }
  }

  /** Sends a user event to all members. */
  async userEvent(name: string, payload: Payload = ""): Promise<void> {
    const body = { name, ...payloadJson(payload) };
    await this.request("POST", "/v1/events", body);
  }

  /**
   * Sends a query, and waits for one result from each target member, including failed members. Lost
   * packets are retransmitted, and no handler runs twice.
   *
   * @returns sorted by name; empty if no member matches, and then nothing was sent
   * @throws {HttpClientError} if it is refused
   * @throws {RangeError} if the expression for a tag is empty
   */
  async queryResults(
    name: string,
    options: HttpQueryOptions = {},
  ): Promise<MemberResultJson[]> {
    const { payload = "", nodes, tags, relayFactor, timeoutMs = 0 } = options;
    const where = options.where && Object.fromEntries(textMap(options.where));
    const payloadFields = payloadJson(payload);
    // The agent refuses a malformed expression, which makes it an `HttpClientError`.
    await checkResultFilters(textMap(tags)).catch((error) => {
      if (!(error instanceof SyntaxError)) throw error;
    });
    if (nodes?.length === 0) return [];
    const limitMs = (timeoutMs || RESULTS_TIMEOUT_MS) + REQUEST_TIMEOUT_MS;
    const limit = AbortSignal.timeout(Math.min(limitMs, TIMER_MS_MAX));
    const { signal = limit } = options;
    const body = {
      name,
      ...payloadFields,
      nodes,
      where,
      tags: Object.fromEntries(textMap(tags)),
      relay: relayFactor,
      timeout: `${timeoutMs}ms`,
    };
    const { results, away = [], warnings = [] } = await this.#request<
      {
        results: MemberResultJson[];
        away?: { name: string }[];
        warnings?: string[];
      }
    >(
      { method: "POST", path: "/v1/queries/results", body },
      AbortSignal.any([signal, limit]),
    );
    for (const text of warnings) warnOnce(text);
    if (away.length > 0) options.onAway?.(away.map(({ name }) => name));
    return results;
  }

  /**
   * Answers a query that `events` has delivered. A query can be answered once.
   *
   * @param id the id of the query in that event
   */
  async respond(id: string, payload: Payload): Promise<void> {
    const path = `/v1/queries/${encodeURIComponent(id)}/response`;
    await this.request("POST", path, payloadJson(payload));
  }

  /**
   * Sends any request of `docs/reference/http.md` that has a single response.
   *
   * @returns the parsed JSON response; `undefined` if it is empty
   * @throws {HttpClientError} if it is refused
   * @throws {TypeError} if the agent cannot be reached. The system's error has its `code`, such
   * as `ECONNREFUSED`
   */
  async request<T>(method: string, path: string, body?: unknown): Promise<T> {
    const signal = AbortSignal.timeout(REQUEST_TIMEOUT_MS);
    return await this.#request({ method, path, body }, signal);
  }

  async #request<T>(
    { method, path, body }: { method: string; path: string; body: unknown },
    signal: AbortSignal,
  ): Promise<T> {
    const answer = await this.#fetch(path, {
      method,
      signal,
      ...(body !== undefined && {
        body: JSON.stringify(body),
        headers: { "Content-Type": "application/json" },
      }),
    });
    const text = await answer.text();
    return text === "" ? undefined as T : JSON.parse(text);
  }

  /** Closes the connections to a Unix socket. For a TCP address, there is nothing to close. */
  close(): void {
    this.#fetcher?.close();
  }

  /** The same as `close`. */
  [Symbol.dispose](): void {
    this.close();
  }

  #records(path: string, options: HttpStreamOptions) {
    return httpRecords((init) => this.#fetch(path, init), options);
  }

  async #fetch(path: string, init: RequestInit): Promise<Response> {
    // Any host will do for a socket.
    const url = (this.#fetcher ? "http://localhost" : this.#address) + path;
    const token = this.#token;
    const headers = {
      ...(token !== undefined && { Authorization: `Bearer ${token}` }),
      ...init.headers as Record<string, string>,
    };
    const send = this.#fetcher?.fetch ?? fetchPooled;
    const answer = await send(url, { ...init, headers }).catch(
      async (error) => {
        // A signal was aborted.
        if (error instanceof DOMException) throw error;
        throw await unreachableError(this.#address, error);
      },
    );
    if (answer.ok) return answer;
    const text = await answer.text();
    throw new HttpClientError(answer.status, detailOf(text) ?? text);
  }
}

function queryOf({ status, name, tags, where }: HttpMemberSelection): string {
  const query = new URLSearchParams();
  if (status !== undefined) query.set("status", status);
  if (name !== undefined) query.set("name", name);
  for (const [tag, value] of textMap(tags)) query.set(`tag.${tag}`, value);
  for (const { key, isNegated, expression } of conditionsIn(where)) {
    query.append(isNegated ? `${key}!` : key, expression);
  }
  return query.size === 0 ? "" : `?${query}`;
}

function payloadJson(payload: Payload): PayloadJson {
  return typeof payload === "string"
    ? { payload }
    : { payload_base64: payloadBytes(payload).toBase64() };
}

/** Matches the system error at the end of a message of Deno's `fetch`, which sets no `code`. */
const SYSTEM_ERROR = /[^: ][^:]* \(os error (\d+)\)/;

/** Node knows only Unix error numbers. Source: Microsoft, "Windows Sockets Error Codes". */
const WINDOWS_CODES: Readonly<Record<number, string>> = {
  10051: "ENETUNREACH",
  10054: "ECONNRESET",
  10060: "ETIMEDOUT",
  10061: "ECONNREFUSED",
  10065: "EHOSTUNREACH",
};

/** Builds a descriptive error for an unreachable address; `fetch` only says "fetch failed". */
async function unreachableError(
  address: string,
  error: Error,
): Promise<TypeError> {
  const cause = error.cause instanceof Error ? error.cause : error;
  const [words, number] = SYSTEM_ERROR.exec(cause.message) ?? [];
  const system = number === undefined
    ? cause
    : Object.assign(new Error(words), { code: await codeOf(Number(number)) });
  const result = new TypeError(
    `Cannot reach ${address}: ${systemErrorText(system)}`,
    { cause: error },
  );
  const { code } = system as { readonly code?: string };
  return code === undefined
    ? withCode(result)
    : Object.assign(result, { code });
}

async function codeOf(number: number): Promise<string> {
  const { getSystemErrorName } = await import("node:util");
  return WINDOWS_CODES[number] ?? getSystemErrorName(-number);
}

/**
 * Returns the `detail` of a problem document (RFC 9457), or `undefined` if the text is not
 * JSON.
 */
function detailOf(text: string): string | undefined {
  try {
    return JSON.parse(text).detail;
  } catch {
    return undefined;
  }
}

const CLIENT = is.options({ token: is.text }, { address: is.text });
const SELECTION = is.maybe({
  status: is.text,
  name: is.text,
  tags: is.record(is.text),
  where: is.record(is.text),
});

checkCalls(HttpClient, {
  members: { selection: SELECTION },
  watchMembers: {
    selection: SELECTION,
    options: is.maybe({ signal: is.signal }),
  },
  events: {
    options: is.maybe({ types: is.text, signal: is.signal, lastId: is.text }),
  },
  userEvent: { name: is.text, payload: is.optional(is.payload) },
  queryResults: { name: is.text, options: resultsOptions() },
  respond: { id: is.text, payload: is.payload },
  request: { method: is.text, path: is.text },
});
