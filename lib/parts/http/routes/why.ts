/** `/v1/why/NODE`: explains the state of a member, as `serf why` does. */

import * as requests from "../../why/requests.ts";
import { Budget, SourceBudgets } from "../../../kit/budget.ts";
import { monotonicMs } from "../../../system/clock.ts";
import type { App } from "../app.ts";
import { json } from "../message.ts";
import { HttpProblem } from "../problem.ts";
import {
  flag,
  integer,
  list,
  object,
  optional,
  text,
} from "../../../kit/schema.ts";

/** The rate limits, per source and in total. Each request makes the agent contact other members. */
const SOURCE_RATE = { perSecond: 2, burst: 20 };
const TOTAL_RATE = { perSecond: 10, burst: 100 };
/** The maximum number of client addresses that have their own rate limit. */
const SOURCES_MAX = 256;

const REPORT = object({
  node: text("The member"),
  cause: text(
    "A keyword for the cause, such as crashed, cut (a group is unreachable), slow or healthy",
  ),
  certain: flag("Whether the facts allow no other cause"),
  verdict: text("The cause in a sentence"),
  advice: text("What to do"),
  blamed: list(
    text("A name"),
    "The members that the verdict holds responsible; may be empty, or name others than node",
  ),
  also: optional(list(
    object({
      cause: text("A keyword for the cause"),
      verdict: text("The cause in a sentence"),
      advice: text("What to do"),
    }),
    "Further causes that also apply now",
  )),
  examined: optional(
    text("What was and was not examined, if the member seems healthy now"),
  ),
  witnesses: list(text("A name"), "The members whose observations were used"),
  work: optional(object({
    gets_work: flag(
      "Whether load balancers and other users of the member list should send the member traffic",
    ),
    lists: list(
      text("A name"),
      "The plug-ins of this agent that list the member as a server that gets traffic",
    ),
    text: text(
      "A sentence about its traffic, if the verdict does not cover it",
    ),
  })),
  balancers: optional(list(
    object({
      agent: text("The member that has the plug-in"),
      plugin: text("The name of the plug-in"),
      up: flag("Whether the balancer sends it traffic"),
      text: text("The balancer's finding as a sentence, with the reason"),
    }),
    "What load balancers that should send it traffic have found by their own checks",
  )),
  timeline: list(
    object({
      ago_ms: integer("When it began, ms ago"),
      last_ago_ms: integer("When it was last seen, ms ago"),
      fact: text("A keyword for the observation"),
      witnesses: list(text("A name"), "Who saw it"),
      count: integer("How often"),
      text: text("The observation as a sentence"),
    }),
    "What was seen of the member in the last ten minutes, oldest first",
  ),
});

const CHECKS = object({
  checks: list(
    object({
      name: text("Its name in the member's configuration"),
      service: optional(text("The service that it is about")),
      state: text("pending, starting, passing, warning or critical"),
      since: text("When it entered this state"),
      held_until: optional(
        text("Until when it counts as failed, although it passes again"),
      ),
      output: text("Its output; empty if it passes"),
      truncated: optional(flag("Present if output may be only the beginning")),
    }),
    "The member's checks, in the configured order",
  ),
  complete: flag(
    "False if the member did not answer",
  ),
});

export function addWhy(app: App): void {
  const total = new Budget(TOTAL_RATE);
  const sources = new SourceBudgets(SOURCE_RATE, { sourcesMax: SOURCES_MAX });

  const spend = (source: string): void => {
    const nowMs = monotonicMs();
    if (sources.take(source, 1, nowMs) && total.take(1, nowMs)) return;
    throw new HttpProblem(
      429,
      "Too many diagnostic requests; try again in a second",
      {
        headers: { "Retry-After": "1" },
      },
    );
  };

  app.add("GET", "/v1/why/{name}", {
    about: "Explain the state of a member",
    forwards: requests.why,
    query: {
      all: optional(flag("Whether to ask all members, not only this agent")),
    },
    answer: REPORT,
    args: ({ path: { name }, query: { all = false } }) => ({ node: name, all }),
  }, async ({ request }, forward) => {
    spend(request.peer.source);
    return json(await forward());
  });

  app.add("GET", "/v1/why/{name}/checks", {
    about: "Ask a member for all its checks",
    forwards: requests.memberChecks,
    answer: CHECKS,
    args: ({ path: { name } }) => ({ node: name }),
  }, async ({ request }, forward) => {
    spend(request.peer.source);
    return json(await forward());
  });
}
