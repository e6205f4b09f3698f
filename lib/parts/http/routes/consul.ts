/**
 * The part of Consul's HTTP API that programs use to follow services.
 *
 * Every path exists twice, below `/consul/v1/` and below `/v1/`, because many programs let you
 * configure Consul's address, but not a path prefix.
 *
 * Like Consul, these paths ignore parameters that they do not know. So the filters that Consul has
 * and we lack must be declared: ignoring them would give a client servers that it has excluded.
 *
 * Source: Consul's HTTP API, version 1, its `agent/http.go`, and the parameters that its Go client
 * sends.
 */

import { VERSION } from "../../../kit/version.ts";
import type { LiveView } from "../../../views/published.ts";
import type { App } from "../app.ts";
import { json } from "../message.ts";
import { HttpProblem } from "../problem.ts";
import { type FieldValues, list, optional, text } from "../../../kit/schema.ts";

/** Consul's name for the only datacenter of a new installation. */
export const DATACENTER = "dc1";
/** The only namespace and partition of Consul's free edition. */
const DEFAULT = "default";
/** The value of `near` by which a client means the agent that it is asking. */
export const LOCAL_AGENT = "_agent";
/** Serf has no leader. Clients only test that the response is not empty, so a constant will do. */
const LEADER = "127.0.0.1:8300";

/** Consul's consistency modes have no effect: every response comes from this agent's own view. */
const NO_EFFECT = optional(text("Accepted for Consul's clients; no effect"));
const QUERY = {
  index: optional(text("Wait until the answer has a newer X-Consul-Index")),
  wait: optional(
    text("How long to wait, such as 30s; default 5m, at most 10m"),
  ),
  dc: optional(text(`The datacenter; there is only ${DATACENTER}`)),
  ns: optional(text(`The namespace; there is only ${DEFAULT}`)),
  partition: optional(text(`The partition; there is only ${DEFAULT}`)),
  token: optional(text("The token; safer in the header X-Consul-Token")),
  pretty: optional(text("Indent the answer")),
  stale: NO_EFFECT,
  consistent: NO_EFFECT,
  cached: NO_EFFECT,
};
/** The parameters that Consul's clients add to every request, for paths that never block. */
export const CLIENT_QUERY = {
  ...QUERY,
  index: NO_EFFECT,
  wait: NO_EFFECT,
  pretty: NO_EFFECT,
};
const UNSUPPORTED = optional(text("Not supported; must be empty"));
/** The parameters by which Consul selects other records, and which we cannot apply. */
export const UNSUPPORTED_FILTERS = {
  filter: UNSUPPORTED,
  peer: UNSUPPORTED,
  "sameness-group": UNSUPPORTED,
};
const NODE_QUERY = { ...QUERY, ...UNSUPPORTED_FILTERS };
const SERVICES_QUERY = {
  ...NODE_QUERY,
  "node-meta": optional(
    list(text("Such as dc:east"), "Only members with all these tags"),
  ),
};
const MEMBERS_QUERY = {
  ...SERVICES_QUERY,
  near: optional(
    text(`The nearest to this member first; ${LOCAL_AGENT} is this agent`),
  ),
};
const SERVICE_QUERY = {
  ...MEMBERS_QUERY,
  tag: optional(
    list(text("Such as release=v42"), "Only members with all these"),
  ),
};
const HEALTH_QUERY = {
  ...SERVICE_QUERY,
  passing: optional(
    text("Only members that get traffic; a warning does not exclude them"),
  ),
};
const KEY_QUERY = {
  ...QUERY,
  recurse: optional(text("All keys with this prefix")),
  keys: optional(text("Only their names")),
  separator: optional(text("The character at which names are cut off")),
  raw: optional(text("Only the value")),
};

/** The parameters of any of the paths. */
export type ConsulQuery = FieldValues<typeof HEALTH_QUERY>;

/**
 * The paths that support blocking queries, each with its summary and its parameters.
 * `consul_answers.ts` makes their responses.
 */
const BLOCKING_PATHS = {
  "/catalog/datacenters": ["List the only datacenter", QUERY],
  "/catalog/services": ["List the roles as services", SERVICES_QUERY],
  "/catalog/node/{name}": ["Describe a member", NODE_QUERY],
  "/catalog/nodes": ["List the members as nodes", MEMBERS_QUERY],
  "/catalog/service/{+name}": ["List the members with a role", SERVICE_QUERY],
  "/health/service/{+name}": [
    "List the members with a role and their health",
    HEALTH_QUERY,
  ],
  "/health/checks/{+name}": ["List the checks of a role", MEMBERS_QUERY],
  "/health/node/{name}": ["List the checks of a member", MEMBERS_QUERY],
  "/health/state/{state}": [
    "List the checks in a state: passing, warning, critical or any",
    MEMBERS_QUERY,
  ],
  "/kv/{+key}": ["Answer 404 for every key", KEY_QUERY],
} as const;

export type ConsulPath = keyof typeof BLOCKING_PATHS;

export function addConsul(app: App): void {
  app.add("GET", consulPaths("/agent/self"), {
    about: "Describe this agent, as Consul does",
    scope: "read",
    query: QUERY,
    isQueryLenient: true,
    types: ["application/json"],
  }, ({ query }) => {
    requireSupported(query);
    const self = { Datacenter: DATACENTER, NodeName: app.agent.name };
    return json({ Config: { ...self, Server: false, Version: VERSION } });
  });

  let view: Promise<LiveView> | undefined;
  // It needs no token, as in Consul, because health probes send none. It reveals less than
  // `/readyz`.
  app.add("GET", consulPaths("/status/leader"), {
    about:
      "Name a leader once this agent has found the cluster, as Consul does",
    query: CLIENT_QUERY,
    isQueryLenient: true,
    types: ["application/json"],
  }, async ({ query }) => {
    requireSupported(query);
    const { published } =
      await (view ??= app.agent.views.open({}, { ports: [] }));
    return json(published.held?.by === "cold" ? "" : LEADER);
  });

  // Load this module on demand: its UUIDs need the Node layer, which costs 5 MB and 30 ms.
  const load = async () =>
    new (await import("./consul_answers.ts")).ConsulAnswers(app.agent);
  let answers: ReturnType<typeof load> | undefined;
  for (const [path, [about, query]] of Object.entries(BLOCKING_PATHS)) {
    app.add("GET", consulPaths(path), {
      about: `${about}, as Consul does`,
      scope: "read",
      query,
      isQueryLenient: true,
      types: ["application/json"],
    }, async (call) => {
      requireSupported(call.query);
      answers ??= load();
      return await (await answers).answer(path as ConsulPath, call);
    });
  }
}

/** Returns both paths at which an endpoint of Consul is served. */
export function consulPaths<const P extends string>(
  path: P,
): readonly [`/consul/v1${P}`, `/v1${P}`] {
  return [`/consul/v1${path}`, `/v1${path}`];
}

/**
 * Checks that a request is for the only datacenter, namespace and partition that we have, and has
 * no filter that we cannot apply.
 *
 * @throws {HttpProblem} 500 for another datacenter, as in Consul, and otherwise 400
 */
export function requireSupported(query: FieldValues<typeof NODE_QUERY>): void {
  const { dc = "", ns = "", partition = "" } = query;
  if (dc !== "" && dc !== DATACENTER) {
    throw new HttpProblem(500, `No path to datacenter; there is ${DATACENTER}`);
  }
  for (const [name, value] of Object.entries({ ns, partition })) {
    if (value !== "" && value !== DEFAULT) {
      throw new HttpProblem(400, `${name} can only be ${DEFAULT}`);
    }
  }
  for (const [name, value] of Object.entries(query)) {
    if (value !== "" && Object.hasOwn(UNSUPPORTED_FILTERS, name)) {
      throw new HttpProblem(400, `${name} is not supported`);
    }
  }
}
