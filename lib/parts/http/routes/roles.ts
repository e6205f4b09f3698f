/** `/v1/roles`: whether each role has healthy servers, and whether the plug-ins work. */

import {
  flag,
  integer,
  list,
  object,
  oneOf,
  optional,
  text,
} from "../../../kit/schema.ts";
import * as requests from "../../why/requests.ts";
import type { App } from "../app.ts";
import { json } from "../message.ts";

const LEVEL = oneOf(
  ["ok", "note", "warn", "fail"],
  "The severity. Only warn and fail are reasons for an alarm",
);

/** The fields of the summary of a role, or of a plug-in's list. */
export const SUMMARY = {
  level: LEVEL,
  servers: integer(
    "How many servers it has. Members that left count only while they get traffic",
  ),
  serving: integer("How many get traffic"),
  healthy: integer(
    "How many could get traffic and have no critical check, backups included",
  ),
  kept: integer("How many get traffic although they are not healthy"),
  text: text("The counts as human-readable text"),
  details: list(
    text("Such as `web3 is unreachable`"),
    "Notable states of its servers, the worst first",
  ),
  members: list(
    object({
      name: text("The member"),
      state: text(
        "failed, unreachable, critical, deploy-failed, damped, down (at a balancer), flapping, no-port, warning, recovered, drained, weight-0, left or standby",
      ),
      gets_traffic: flag("Whether it gets traffic"),
    }),
    "The first 100 servers that are not simply healthy, the worst first",
  ),
};

const REPORT = object({
  level: LEVEL,
  text: text("The worst problem; empty if the level is ok"),
  doubt: optional(text("Why this agent may not see the whole cluster")),
  roles: list(
    object({
      role: text("The role tag; empty for the members without one"),
      ...SUMMARY,
    }),
    "The worst first, 256 at most",
  ),
  plugins: list(
    object({
      name: text("Its name in the configuration"),
      level: LEVEL,
      text: text("Its state as human-readable text"),
      caused_by_role: optional(
        text("The role whose broken servers cause the plug-in's problem"),
      ),
    }),
    "The plug-ins of this agent",
  ),
});

export function addRoles(app: App): void {
  app.add("GET", "/v1/roles", {
    about: "Summarize the health of each role, and of this agent's plug-ins",
    forwards: requests.roles,
    answer: REPORT,
  }, async (_, forward) => json(await forward()));
  app.add("GET", "/v1/roles/examined", {
    about:
      "Summarize the roles, after asking critical members whether their checks pass again",
    forwards: requests.examinedRoles,
    answer: REPORT,
  }, async (_, forward) => json(await forward()));
}
