/**
 * The part of Consul's HTTP API that programs use to follow services.
 *
 * Every path exists twice, below `/consul/v1/` and below `/v1/`, because many programs can
 * be given another address, but not another path.
 *
 * Source: Consul's HTTP API, version 1, and the parameters that its Go client sends.
 */

import { VERSION } from "../../../kit/version.ts";
import type { App } from "../app.ts";
import { json } from "../message.ts";
import { Problem } from "../problem.ts";
import { type FieldValues, list, optional, text } from "../../../kit/schema.ts";

/** Consul's name for the only datacenter of a new installation. */
export const DATACENTER = "dc1";
/** The only namespace and partition of Consul's free edition. */
const DEFAULT = "default";
/** How clients call the agent that they ask, as a value of `near`. */
export const ASKED_AGENT = "_agent";

/** Every answer is as consistent as the agent's view of the cluster. */
const NO_EFFECT = optional(text("Accepted for Consul's clients; no effect"));
const QUERY = {
  index: optional(text("Wait until the answer has a newer X-Consul-Index")),
  wait: optional(text("How long to wait, such as 30s; default 5m, most 10m")),
  dc: optional(text(`The datacenter; there is only ${DATACENTER}`)),
  ns: optional(text(`The namespace; there is only ${DEFAULT}`)),
  partition: optional(text(`The partition; there is only ${DEFAULT}`)),
  token: optional(text("The token; safer in the header X-Consul-Token")),
  pretty: optional(text("Indent the answer")),
  stale: NO_EFFECT,
  consistent: NO_EFFECT,
  cached: NO_EFFECT,
};
/** What its clients add to every request, for paths that answer at once. */
export const CLIENT_QUERY = {
  ...QUERY,
  index: NO_EFFECT,
  wait: NO_EFFECT,
  pretty: NO_EFFECT,
};
const SERVICES_QUERY = {
  ...QUERY,
  "node-meta": optional(
    list(text("Such as dc:east"), "Only members with all these tags"),
  ),
};
const MEMBERS_QUERY = {
  ...SERVICES_QUERY,
  near: optional(
    text(`The nearest to this member first; ${ASKED_AGENT} is this agent`),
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
    text("Only members that take work; a warning is only shown"),
  ),
};
const KEY_QUERY = {
  ...QUERY,
  recurse: optional(text("All keys that begin so")),
  keys: optional(text("Only their names")),
  separator: optional(text("Where the names end")),
  raw: optional(text("Only the value")),
};

/** The parameters of any of the paths. */
export type ConsulQuery = FieldValues<typeof HEALTH_QUERY>;

/** What clients can follow: what it is, and its parameters. `consul_answers.ts` has the answers. */
const FOLLOWED = {
  "/catalog/datacenters": ["List the only datacenter", QUERY],
  "/catalog/services": ["List the roles as services", SERVICES_QUERY],
  "/catalog/node/{name}": ["Describe a member", QUERY],
  "/catalog/nodes": ["List the members as nodes", MEMBERS_QUERY],
  "/catalog/service/{name}": ["List the members with a role", SERVICE_QUERY],
  "/health/service/{name}": [
    "List the members with a role and their health",
    HEALTH_QUERY,
  ],
  "/health/checks/{name}": ["List the checks of a role", MEMBERS_QUERY],
  "/health/node/{name}": ["List the checks of a member", MEMBERS_QUERY],
  "/health/state/{state}": [
    "List the checks in a state: passing, warning, critical or any",
    MEMBERS_QUERY,
  ],
  "/kv/{+key}": ["Say that there are no keys", KEY_QUERY],
} as const;

export type ConsulPath = keyof typeof FOLLOWED;

export function addConsul(app: App): void {
  app.add("GET", consulPaths("/agent/self"), {
    about: "Describe this agent, as Consul does",
    scope: "read",
    query: QUERY,
    types: ["application/json"],
  }, ({ query }) => {
    requireOurDatacenter(query);
    const self = { Datacenter: DATACENTER, NodeName: app.agent.name };
    return json({ Config: { ...self, Server: false, Version: VERSION } });
  });

  // Their UUIDs need Node's layer, which takes 5 MB of memory and 30 ms.
  const load = async () =>
    new (await import("./consul_answers.ts")).ConsulAnswers(app.agent);
  let answers: ReturnType<typeof load> | undefined;
  for (const [path, [about, query]] of Object.entries(FOLLOWED)) {
    app.add("GET", consulPaths(path), {
      about: `${about}, as Consul does`,
      scope: "read",
      query,
      types: ["application/json"],
    }, async (call) => {
      requireOurDatacenter(call.query);
      answers ??= load();
      return await (await answers).answer(path as ConsulPath, call);
    });
  }
}

/** Where an endpoint of Consul is. */
export function consulPaths<const P extends string>(
  path: P,
): readonly [`/consul/v1${P}`, `/v1${P}`] {
  return [`/consul/v1${path}`, `/v1${path}`];
}

/** @throws {Problem} for a datacenter, namespace or partition that is not here */
export function requireOurDatacenter(
  { dc = "", ns = "", partition = "" }: FieldValues<typeof QUERY>,
): void {
  if (dc !== "" && dc !== DATACENTER) {
    throw new Problem(500, `No path to datacenter; there is ${DATACENTER}`);
  }
  for (const [name, value] of Object.entries({ ns, partition })) {
    if (value !== "" && value !== DEFAULT) {
      throw new Problem(400, `${name} can only be ${DEFAULT}`);
    }
  }
}
