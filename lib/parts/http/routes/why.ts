/** `/v1/why/NODE`: the cause of the state of a member, as `serf why` finds it. */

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

/** Questions of one source, and of all. Each makes the agent dial and ask other members. */
const SOURCE_RATE = { perSecond: 2, burst: 20 };
const RATE = { perSecond: 10, burst: 100 };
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
    text("What was looked at, and what was not, if the member seems well now"),
  ),
  witnesses: list(text("A name"), "The members that have answered"),
  work: optional(object({
    gets_work: flag(
      "Whether programs that follow the cluster give it new work",
    ),
    lists: list(
      text("A name"),
      "The plug-ins of this agent that have it in their lists as one that takes work",
    ),
    text: text("What the verdict does not say of that"),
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
  const total = new Budget(RATE);
  const sources = new SourceBudgets(SOURCE_RATE, { sourcesMax: SOURCES_MAX });

  const spend = (source: string): void => {
    const nowMs = monotonicMs();
    if (sources.take(source, 1, nowMs) && total.take(1, nowMs)) return;
    throw new Problem(429, "Too many such questions; try again in a second", {
      headers: { "Retry-After": "1" },
    });
  };

  app.add("GET", "/v1/why/{name}", {
    about: "Find out why a member is as it is",
    forwards: requests.why,
    query: {
      all: optional(flag("Whether to ask all members, not only this")),
    },
    answer: REPORT,
    args: ({ path: { name }, query: { all = false } }) => ({ node: name, all }),
  }, async ({ request }, ask) => {
    spend(request.peer.source);
    return json(await ask());
  });
}
