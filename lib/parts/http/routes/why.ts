/** `/v1/why/NODE`: explains the state of a member, as `serf why` does. */

import * as requests from "../../why/requests.ts";
import { Budget, SourceBudgets } from "../../../kit/budget.ts";
import { monotonicMs } from "../../../net/clock.ts";
import type { App } from "../app.ts";
import { json } from "../message.ts";
import { Problem } from "../problem.ts";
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
const SOURCES_MAX = 256;

const REPORT = object({
  node: text("The member"),
  cause: text("The cause in a word, such as crashed, cut, slow or healthy"),
  certain: flag("Whether the facts allow no other cause"),
  verdict: text("The cause in a sentence"),
  advice: text("What to do"),
  blamed: list(text("A name"), "The members that it is about"),
  also: optional(list(
    object({
      cause: text("The cause in a word"),
      verdict: text("The cause in a sentence"),
      advice: text("What to do"),
    }),
    "Further causes that hold now, too",
  )),
  examined: optional(
    text("What was and was not examined, if the member seems healthy now"),
  ),
  witnesses: list(text("A name"), "The members that have answered"),
  work: optional(object({
    gets_work: flag(
      "Whether programs that follow the cluster send it traffic",
    ),
    lists: list(
      text("A name"),
      "The plug-ins of this agent whose lists give it traffic",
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
      text: text("The same in a sentence, with the reason"),
    }),
    "What load balancers that should send it traffic have found by their own checks",
  )),
  timeline: list(
    object({
      ago_ms: integer("When it began, ms ago"),
      last_ago_ms: integer("When it was last seen, ms ago"),
      fact: text("What was seen, in a word"),
      witnesses: list(text("A name"), "Who saw it"),
      count: integer("How often"),
      text: text("The same in a sentence"),
    }),
    "What was seen of the member in the last ten minutes, oldest first",
  ),
});

export function addWhy(app: App): void {
  const total = new Budget(TOTAL_RATE);
  const sources = new SourceBudgets(SOURCE_RATE, { sourcesMax: SOURCES_MAX });

  const spend = (source: string): void => {
    const nowMs = monotonicMs();
    if (sources.take(source, 1, nowMs) && total.take(1, nowMs)) return;
    throw new Problem(429, "Too many such questions; try again in a second", {
      headers: { "Retry-After": "1" },
    });
  };

  app.add("GET", "/v1/why/{name}", {
    about: "Explain the state of a member",
    forwards: requests.why,
    query: {
      all: optional(flag("Whether to ask all members, not only this agent")),
    },
    answer: REPORT,
    args: ({ path: { name }, query: { all = false } }) => ({ node: name, all }),
  }, async ({ request }, ask) => {
    spend(request.peer.source);
    return json(await ask());
  });
}
