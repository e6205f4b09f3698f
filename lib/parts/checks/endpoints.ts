/**
 * The HTTP endpoints of checks: to read them, to run them, and for applications to report their own
 * health.
 *
 * Source: Consul's HTTP API, "Agent Checks". Its clients call the check of a service
 * `service:ID`.
 */

import { CHECK, type CheckReport, LEVELS } from "./report.ts";
import * as requests from "./requests.ts";
import { type App, orNotFound } from "../http/app.ts";
import { type HttpResponse, json } from "../http/message.ts";
import {
  type FieldValues,
  list,
  object,
  oneOf,
  optional,
  text,
} from "../../kit/schema.ts";
import { consulPaths, requireSupported } from "../http/routes/consul.ts";
import {
  CLIENT_QUERY,
  UNSUPPORTED_FILTERS,
} from "../http/routes/consul_paths.ts";

/** Maps the verbs in Consul's paths to the levels that they report. */
const REPORTS = { pass: "passing", warn: "warning", fail: "critical" } as const;

export function addEndpoints(app: App): void {
  app.add("GET", "/v1/checks", {
    about: "List the checks of this agent with their states",
    forwards: requests.checks,
    answer: object({ checks: list(CHECK, "In the configured order") }),
  }, async (_, forward) => json({ checks: await forward() }));

  app.add("POST", "/v1/checks/{name}/run", {
    about: "Run a check now, and return its result",
    forwards: requests.runChecks,
    answer: CHECK,
    args: ({ path }) => path,
  }, async (_, forward) => json((await orNotFound(forward))[0]));

  app.add("PUT", "/v1/checks/{name}", {
    about: 'Report the health of an application, for its check with "ttl"',
    forwards: requests.reportCheck,
    trustsLocal: true,
    body: object({
      state: oneOf(LEVELS, "Its health"),
      output: optional(text("The reason, as free text")),
    }),
    args: ({ path, body: { state, output = "" } }) => ({
      ...path,
      state,
      output,
    }),
  }, async (_, forward) => {
    await orNotFound(forward);
  });

  for (const [verb, state] of Object.entries(REPORTS)) {
    app.add("PUT", consulPaths(`/agent/check/${verb}/{id}`), {
      about: `Report that an application is ${state}, as Consul does`,
      forwards: requests.reportCheck,
      trustsLocal: true,
      query: {
        ...CLIENT_QUERY,
        note: optional(text("The reason, as free text")),
      },
      isQueryLenient: true,
      args: ({ path: { id = "" }, query: { note = "" } }) => ({
        name: nameOf(id),
        state,
        output: note,
      }),
    }, takeReport);
  }
  app.add("PUT", consulPaths("/agent/check/update/{id}"), {
    about: "Report an application's health, as Consul does",
    forwards: requests.reportCheck,
    trustsLocal: true,
    query: CLIENT_QUERY,
    isQueryLenient: true,
    // Like Consul, accept any `Content-Type`, and body keys in any case.
    isBodyLenient: true,
    body: object({
      Status: oneOf(LEVELS, "Its health"),
      Output: optional(text("The reason, as free text")),
    }),
    args: ({ path: { id = "" }, body: { Status: state, Output = "" } }) => ({
      name: nameOf(id),
      state,
      output: Output,
    }),
  }, takeReport);
  app.add("GET", consulPaths("/agent/checks"), {
    about: "List the checks of this agent, as Consul does",
    forwards: requests.checks,
    query: { ...CLIENT_QUERY, filter: UNSUPPORTED_FILTERS.filter },
    isQueryLenient: true,
  }, async ({ query }, forward) => {
    requireSupported(query);
    return json(Object.fromEntries(
      (await forward()).map((
        check,
      ) => [check.name, consulCheck(check, app.agent.name)]),
    ));
  });
}

async function takeReport(
  { query }: { readonly query: FieldValues<typeof CLIENT_QUERY> },
  report: () => Promise<void>,
): Promise<HttpResponse> {
  requireSupported(query);
  await orNotFound(report);
  return { body: "" };
}

/** The name of our check for the id that a Consul client uses. */
function nameOf(id: string): string {
  return id.replace(/^service:/, "");
}

/** Formats a check as Consul's API does. */
function consulCheck(
  { name, kind, service = "", state, output }: CheckReport,
  node: string,
): Readonly<Record<string, string>> {
  return {
    Node: node,
    CheckID: name,
    Name: name,
    // Consul has no "pending" or "starting", so these count as critical.
    Status: LEVELS.find((level) => level === state) ?? "critical",
    Notes: "",
    Output: output,
    ServiceID: service,
    ServiceName: service,
    Type: kind === "exec" ? "script" : kind,
  };
}
