/**
 * Finds the endpoint of a request, checks the request, and turns errors into answers.
 *
 *     request ─▶ host, origin ─▶ endpoint ─▶ caller ─▶ parameters, body ─▶ rights
 *                                                                            │
 *                      answer ◀── log of changes ◀── endpoint's function ◀───┘
 *
 * Our own router because thirty paths need little: most of this file checks rights and
 * input, which a library such as hono would leave to us.
 */

import {
  type AccessControl,
  type Caller,
  PROXY_PREFIX,
  type Scope,
} from "../../access/rights.ts";
import { readJson, refuseRepeats } from "../../kit/json_reader.ts";
import { StateError } from "../../serf/core.ts";
import { decodeText } from "../../wire/text.ts";
import { monotonicMs } from "../../net/clock.ts";
import type { Answers } from "../../control/port/answers.ts";
import type { AnyRequest, ArgsOf } from "../../control/request.ts";
import type { Admission } from "./admission.ts";
import { refuseForeignPages } from "./browser_guard.ts";
import type {
  AnyCall,
  Ask,
  Call,
  Endpoint,
  EndpointSpec,
  Handled,
  HttpTarget,
  Method,
} from "./endpoint.ts";
import { ClientGone } from "./input.ts";
import {
  type ByteStream,
  type HttpAnswer,
  type HttpRequest,
  isByteStream,
} from "./message.ts";
import { HTTP_METRICS } from "./metrics.ts";
import { Problem } from "./problem.ts";
import {
  type Fields,
  type JsonSchema,
  mistakeIn,
  object,
  parseJson,
  suggestion,
} from "../../kit/schema.ts";

/** Sent with every answer that does not say otherwise. */
const HEADERS = {
  "Cache-Control": "no-store",
  "Cross-Origin-Resource-Policy": "same-origin",
  "X-Content-Type-Options": "nosniff",
};
const JSON_TYPE = { "Content-Type": "application/json" };

export class App {
  readonly endpoints: Endpoint[] = [];

  /** @param hosts names of this agent; see `browser_guard.ts` */
  constructor(
    readonly agent: HttpTarget,
    readonly admission: Admission,
    readonly hosts: ReadonlySet<string>,
  ) {}

  /**
   * Adds an endpoint.
   *
   * @param paths one path, or several that mean the same. They may have names in braces:
   * `/v1/members/{name}`
   * @param handle gets what passes the request on to the agent, if the endpoint does that. By
   * default, it does only that, and the answer is empty
   */
  add<
    const P extends string,
    Q extends Fields,
    B,
    R extends AnyRequest = never,
  >(
    method: Method,
    paths: P | readonly P[],
    spec: EndpointSpec<P, Q, B, R>,
    handle: (call: Call<P, Q, B>, ask: Ask<R>) => Handled = async (_, ask) =>
      void await ask(),
  ): void {
    const { forwards } = spec;
    const argsOf = (call: Call<P, Q, B>) => spec.args?.(call) as ArgsOf<R>;
    for (const path of [paths].flat()) {
      this.endpoints.push({
        method,
        path,
        pattern: patternOf(path),
        spec,
        querySchema: object(spec.query ?? {}).json,
        scope: forwards?.scope ?? spec.scope,
        argsOf,
        changeOf: (call) =>
          forwards ? forwards.change?.(argsOf(call)) : spec.change?.(call),
        handle: (call) =>
          handle(call, (more) => call.ask(forwards as R, argsOf(call), more)),
      });
    }
  }

  /** Answers a request. @throws {ClientGone} */
  async answer(request: HttpRequest): Promise<HttpAnswer> {
    const metrics = this.agent.metrics.of(HTTP_METRICS);
    const startMs = monotonicMs();
    metrics.requests.add();
    let answer: HttpAnswer;
    try {
      answer = await this.#answer(request);
      if (!isByteStream(answer.body)) {
        metrics.durations.record(monotonicMs() - startMs);
      }
    } catch (error) {
      if (error instanceof ClientGone) throw error;
      let problem = error as Problem;
      if (!(error instanceof Problem)) {
        const { stack = error } = error as Error;
        const text = `Failed to answer ${pathOf(request)}: ${stack}`;
        this.agent.log("ERR", `agent.http: ${text}`);
        problem = new Problem(500, "The agent has made a mistake; see its log");
      }
      (problem.status < 500 ? metrics.problems : metrics.failures).add();
      answer = problem.toAnswer();
    }
    const type = answer.body === "" ? {} : JSON_TYPE;
    return { ...answer, headers: { ...HEADERS, ...type, ...answer.headers } };
  }

  async #answer(request: HttpRequest): Promise<HttpAnswer> {
    const { access, answers, commands } = this.agent;
    refuseForeignPages(request, this.hosts);
    const path = pathOf(request);
    if (request.method === "OPTIONS") {
      // Health checks ask so by default. It lets no web page of others use the methods.
      const headers = { Allow: allowText(this.#methodsAt(path)) };
      return { status: 204, headers, body: "" };
    }
    const endpoint = this.#find(request.method, path);
    const { spec, querySchema, scope = [], argsOf } = endpoint;
    const search = request.target.slice(path.length);
    const parameters = search === ""
      ? NO_PARAMETERS
      : new URLSearchParams(search);
    const hasToken = querySchema.properties?.token !== undefined;
    const parameter = hasToken ? parameters.get("token") : undefined;
    const caller = await this.#identify(request, tokenOf(request, parameter));
    // Before the body, so that strangers cannot make us read one.
    if (typeof scope !== "function") {
      this.#requireRights(caller, scope, request);
    }
    const call: AnyCall = {
      request,
      path: partsOf(endpoint, path),
      caller,
      query: readQuery(querySchema, parameters),
      body: spec.body && await readBody(request, spec.body.json, spec),
      ask: ({ command }, args, more) =>
        perform(() =>
          answers[commands.get(command)?.name as keyof Answers](args as never, {
            rights: caller.rights,
            pendingQuery: () => undefined,
            openQuery: () => {},
            ...more,
          })
        ) as Promise<never>,
      reserveStream: (end) =>
        this.admission.reserveStream(request.peer, caller, end),
    };
    const scopes = typeof scope === "function" ? scope(argsOf(call)) : scope;
    this.#requireRights(caller, scopes, request);
    const answer = await this.#carryOut(endpoint, call);
    const { body } = answer;
    try {
      // The request may have waited for minutes, and the token may have ended meanwhile.
      if (body !== "") this.#requireRights(caller, scopes, request);
    } catch (error) {
      if (isByteStream(body)) body.close();
      throw error;
    }
    return isByteStream(body)
      ? { ...answer, body: endedWithRights(body, access, caller, scopes) }
      : answer;
  }

  /** Calls the endpoint, and logs the change that it makes. */
  async #carryOut(endpoint: Endpoint, call: AnyCall): Promise<HttpAnswer> {
    const change = endpoint.changeOf(call);
    let result = "ok";
    try {
      return await endpoint.handle(call) ?? { status: 204, body: "" };
    } catch (error) {
      result = (error as Error).message;
      throw error;
    } finally {
      if (change !== undefined) {
        this.agent.access.audit(call.caller, change, result);
      }
    }
  }

  #find(method: string, path: string): Endpoint {
    const wanted = method === "HEAD" ? "GET" : method;
    const found = this.endpoints.find((endpoint) =>
      endpoint.method === wanted && endpoint.pattern.test(path)
    );
    if (found !== undefined) return found;
    const allowed = this.#methodsAt(path);
    throw new Problem(405, `${path} takes ${allowed.join(" and ")}`, {
      headers: { Allow: allowText(allowed) },
    });
  }

  /** @throws {Problem} if there is no endpoint */
  #methodsAt(path: string): readonly Method[] {
    const there = this.endpoints.filter(({ pattern }) =>
      path === "*" || pattern.test(path)
    );
    if (there.length > 0) return there.map(({ method }) => method);
    const known = [...new Set(this.endpoints.map((each) => each.path))];
    throw new Problem(404, `There is no ${path}; ${suggestion(path, known)}`);
  }

  async #identify(
    { headers, peer }: HttpRequest,
    token: string | undefined,
  ): Promise<Caller> {
    // A proxy on this machine may pass on requests from elsewhere.
    const isForwarded = PROXY_HEADERS.some((name) => headers.has(name));
    const from = isForwarded ? `${PROXY_PREFIX}${peer.from}` : peer.from;
    const caller = await this.agent.access.identify(token, from);
    if ("refused" in caller) throw REFUSALS[caller.refused];
    return caller;
  }

  /** @throws {Problem} unless the caller has all of the rights */
  #requireRights(
    caller: Caller,
    scopes: Scope | readonly Scope[],
    request: HttpRequest,
  ): void {
    const missing = [scopes].flat()
      .filter((scope) => !caller.rights.allows(scope));
    if (missing.length === 0) return;
    this.agent.access.refuse(caller, `${request.method} ${pathOf(request)}`);
    const needed = missing.join(", ");
    if (caller.name !== "-") {
      const { name } = caller;
      throw new Problem(403, `The token '${name}' does not allow ${needed}`);
    }
    throw unauthorized(
      `This needs a token that allows ${needed}, in the header Authorization: Bearer TOKEN`,
    );
  }
}

/**
 * Carries out a request to the agent.
 *
 * @throws {Problem} 400 for a mistake in the request, 409 if the agent cannot do it now,
 * 502 if it depends on other members that have not done it
 */
export async function perform<T>(run: () => T | Promise<T>): Promise<T> {
  try {
    return await run();
  } catch (error) {
    // Our own mistake; the log needs the whole error.
    if (error instanceof TypeError || error instanceof Problem) throw error;
    const isMistake = error instanceof RangeError ||
      error instanceof SyntaxError;
    const status = isMistake ? 400 : error instanceof StateError ? 409 : 502;
    throw new Problem(status, (error as Error).message, { cause: error });
  }
}

/**
 * As `ask`, for a request that the agent refuses only if there is nothing of that name.
 *
 * @throws {Problem} 404
 */
export async function found<T>(ask: () => Promise<T>): Promise<T> {
  try {
    return await ask();
  } catch (cause) {
    throw new Problem(404, (cause as Error).message, { cause });
  }
}

function unauthorized(detail: string): Problem {
  const headers = { "WWW-Authenticate": 'Bearer realm="serf"' };
  return new Problem(401, detail, { headers });
}

const REFUSALS = {
  busy: new Problem(
    429,
    "Too many wrong tokens came from this address; try again in a few seconds",
    { headers: { "Retry-After": "5" } },
  ),
  expired: unauthorized("The token has expired"),
  wrong: unauthorized("The token is not known here"),
};

/** Most requests have none, and to look for them takes a while. */
const NO_PARAMETERS = new Map<string, string>();

/** Headers by which a proxy says that it asks for somebody else. */
const PROXY_HEADERS = ["forwarded", "via", "x-forwarded-for", "x-real-ip"];

/** What a client sends that has neither a user nor a password, such as Prometheus 2.28. */
const NO_CREDENTIALS = /^Basic +Og==$/i;

/**
 * The token of a request. Programs for Consul send theirs in `X-Consul-Token`, and old ones
 * in the parameter `token`; `Authorization` is then for a proxy on the way.
 *
 * @throws {Problem} if the only credentials are no token
 */
function tokenOf(
  { headers }: HttpRequest,
  parameter: string | null | undefined,
): string | undefined {
  const token = headers.get("x-consul-token") || parameter;
  if (token) return token;
  const sent = headers.get("authorization");
  if (sent === undefined || NO_CREDENTIALS.test(sent)) return undefined;
  const [, bearer] = /^Bearer +(\S+)$/i.exec(sent) ?? [];
  if (bearer !== undefined) return bearer;
  throw unauthorized("Authorization must be 'Bearer TOKEN'");
}

/** For the log: parameters may be secrets. */
function pathOf({ target }: HttpRequest): string {
  return target.replace(/\?.*/s, "");
}

/** The same stream, which ends when the caller loses the rights for it. */
function endedWithRights(
  stream: ByteStream,
  access: AccessControl,
  { rights }: Caller,
  scopes: Scope | readonly Scope[],
): ByteStream {
  const unsubscribe = access.subscribe(() => {
    if (![scopes].flat().every((scope) => rights.allows(scope))) stream.close();
  });
  return {
    read: () => stream.read(),
    close() {
      unsubscribe();
      stream.close();
    },
  };
}

/** Source: RFC 9110, section 10.2.1. */
function allowText(methods: readonly Method[]): string {
  const all = methods.flatMap((method) =>
    method === "GET" ? [method, "HEAD"] : method
  );
  return [...new Set([...all, "OPTIONS"])].join(", ");
}

/** Matches the paths of an endpoint. Its groups are the names in braces. */
function patternOf(path: string): RegExp {
  const source = path.replaceAll(".", "\\.")
    .replace(/\{\+(\w+)\}/, "(?<$1>.*)")
    .replaceAll(/\{(\w+)\}/g, "(?<$1>[^/]+)");
  return new RegExp(`^${source}$`);
}

/** The parts of a path that are in the braces of its endpoint, decoded. */
function partsOf({ pattern }: Endpoint, path: string): Record<string, string> {
  const { groups } = pattern.exec(path) ?? {};
  return groups === undefined ? {} : Object.fromEntries(
    Object.entries(groups).map(([name, part]) => {
      try {
        return [name, decodeURIComponent(part)];
      } catch {
        throw new Problem(400, `${part} is not a valid part of a path`);
      }
    }),
  );
}

/** Converts the texts of parameters to the types of their schemas. */
function readQuery(
  schema: JsonSchema,
  parameters: Iterable<[string, string]>,
): Record<string, unknown> {
  // Without a prototype, so that every name is an ordinary one.
  const values: Record<string, unknown> = Object.create(null);
  const { properties = {} } = schema;
  for (const [name, value] of parameters) {
    const [, group = "", key = ""] = /^([^.]*)\.(.*)$/s.exec(name) ?? [];
    if (properties[group]?.type === "object") {
      const entries = values[group] ??= Object.create(null);
      (entries as Record<string, string>)[key] = value;
    } else if (properties[name]?.type === "array") {
      values[name] = [...(values[name] as string[] | undefined) ?? [], value];
    } else if (Object.hasOwn(values, name)) {
      throw new Problem(400, `The parameter ${name} is repeated`);
    } else values[name] = converted(value, properties[name]);
  }
  const mistake = mistakeIn(schema, values);
  if (mistake !== undefined) throw new Problem(400, `Parameter ${mistake}`);
  return values;
}

/** The value of a text; the same text if it is of another type. */
function converted(text: string, schema: JsonSchema | undefined): unknown {
  switch (schema?.type) {
    case "integer":
    case "number":
      return /^-?\d+(\.\d+)?$/.test(text) ? Number(text) : text;
    case "boolean":
      return text === "true" || (text === "false" ? false : text);
    default:
      return text;
  }
}

async function readBody(
  request: HttpRequest,
  schema: JsonSchema,
  { isLenient = false }: { readonly isLenient?: boolean },
): Promise<unknown> {
  const type = request.headers.get("content-type");
  // Web pages of others can send other types without asking.
  if (!isLenient && !/^application\/json *(;|$)/i.test(type ?? "")) {
    throw new Problem(
      415,
      `The body must be JSON, sent with the header Content-Type: application/json` +
        (type === undefined ? "" : `, not ${type}`),
    );
  }
  // Some programs on Windows begin with a byte order mark.
  const text = decodeText(await request.body())?.replace(/^\ufeff/, "");
  if (text === undefined) throw new Problem(400, "The body is not in UTF-8");
  let value: unknown;
  try {
    value = parseJson(text);
    if (!isLenient) refuseRepeats(readJson(text));
  } catch (error) {
    throw new Problem(400, `The body is no JSON: ${(error as Error).message}`);
  }
  if (isLenient) value = withSchemaCase(value, schema);
  const mistake = mistakeIn(schema, value);
  if (mistake !== undefined) throw new Problem(400, mistake);
  return value;
}

/** The same object with the keys as the schema writes them. */
function withSchemaCase(
  value: unknown,
  { properties = {} }: JsonSchema,
): unknown {
  if (typeof value !== "object" || value === null) return value;
  const names = Object.keys(properties);
  const usual = (key: string) =>
    names.find((name) => name.toLowerCase() === key.toLowerCase()) ?? key;
  return Object.fromEntries(
    Object.entries(value).map(([key, each]) => [usual(key), each]),
  );
}
