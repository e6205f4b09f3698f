/** The endpoints for the agent itself: its statistics and tags, draining, joining and leaving. */

import type { Caller } from "../../../access/permissions.ts";
import { checkDrainReason, DRAIN_REASON_TAG } from "../../../kit/drain_tags.ts";
import * as requests from "../../../rpc/requests.ts";
import { VERSION } from "../../../kit/version.ts";
import { DRAIN_TAG } from "../../../views/member.ts";
import type { RpcStats } from "../../../rpc/protocol.ts";
import { type App, perform } from "../app.ts";
import { type HttpResponse, json } from "../message.ts";
import { HttpProblem } from "../problem.ts";
import {
  flag,
  integer,
  list,
  nullable,
  object,
  optional,
  record,
  text,
} from "../../../kit/schema.ts";
import {
  broadcastTimeoutText,
  LEAVE_TIMEOUT,
  patternOf,
} from "../../../kit/wording.ts";

const AGENT = object({
  name: text("Name of the agent's member"),
  version: text("Version of the agent"),
  stats: record(
    record(text("A value"), "Statistics by name"),
    "Statistics by section, as `serf info` shows them",
  ),
});

const TAGS = record(text("The value"), "The agent's tags");

const TAGS_CHANGED =
  "the tags have changed on this agent, but no other member has confirmed them yet";
const UNACKED = new RegExp(
  `^(${LEAVE_TIMEOUT}|${patternOf(broadcastTimeoutText, ".*")})`,
);

/**
 * Waits for a change. If only its broadcast times out, the change has happened, and the error says
 * so. The engine's own error texts are HashiCorp's, so they cannot change.
 */
async function explainTimeout(
  change: Promise<void>,
  effect: string,
): Promise<void> {
  try {
    await change;
  } catch (cause) {
    const { message } = cause as Error;
    if (!UNACKED.test(message)) throw cause;
    throw new HttpProblem(502, `${message}; ${effect}`, { cause });
  }
}

function ownTags(stats: RpcStats): HttpResponse {
  return json(Object.fromEntries(stats.get("tags") ?? []));
}

/**
 * Returns the header that warns that a restart may change the drain, if there is such a warning. A
 * body would change the status 204, which scripts compare. The caller does not need the `read`
 * scope.
 */
async function drainHeaders(
  { agent }: App,
  { permissions }: Caller,
): Promise<Record<string, string>> {
  const callContext = {
    permissions,
    pendingQuery: () => undefined,
    openQuery() {},
  };
  const stats = await agent.rpcHandlers.stats(undefined, callContext);
  const warning = stats.get("drain")?.get("warning");
  if (warning === undefined) return {};
  // The warning may contain a file name, but a header allows only printable ASCII.
  return { "Serf-Warning": warning.replace(/[^ -~]/gu, "?") };
}

export function addAgent(app: App): void {
  app.add("GET", "/v1/agent", {
    about: "Describe this agent",
    forwards: requests.stats,
    answer: AGENT,
  }, async (_, forward) => {
    const stats = [...await forward()].map(([section, figures]) =>
      [section, Object.fromEntries(figures)] as const
    );
    return json({
      name: app.agent.name,
      version: VERSION,
      stats: Object.fromEntries(stats),
    });
  });

  app.add("GET", "/v1/tags", {
    about: "List the tags of this agent",
    forwards: requests.stats,
    answer: TAGS,
  }, async (_, forward) => ownTags(await forward()));

  app.add("PATCH", "/v1/tags", {
    about: "Set tags of this agent, or delete those that are null",
    forwards: requests.tags,
    needs: "tags:NAME",
    body: record(nullable(text("The value")), "Values by name"),
    answer: TAGS,
    args: ({ body }) => {
      const set = new Map<string, string>();
      const deleted: string[] = [];
      for (const [name, value] of Object.entries(body)) {
        if (value === null) deleted.push(name);
        else set.set(name, value);
      }
      return { set, delete: deleted };
    },
  }, async (call, change) => {
    await explainTimeout(change(), TAGS_CHANGED);
    const answer = ownTags(await call.ask(requests.stats, undefined));
    if (!Object.hasOwn(call.body, DRAIN_TAG)) return answer;
    return { ...answer, headers: await drainHeaders(app, call.caller) };
  });

  app.add("POST", "/v1/drain", {
    about:
      "Drain this agent's service, so that it gets no new traffic, or undo that",
    scope: `tags:${DRAIN_TAG}`,
    body: object({
      undo: optional(flag("Whether to end the drain")),
      reason: optional(text("Why it is drained, in a short line")),
    }),
    change: ({ body }) => body.undo ? "drain -undo" : "drain",
  }, async ({ ask, caller, body: { undo = false, reason = "" } }) => {
    if (undo && reason !== "") {
      throw new HttpProblem(400, "A reason is for a drain, not for its undo");
    }
    await perform(() => checkDrainReason(reason));
    const set = new Map(undo ? [] : [[DRAIN_TAG, "yes"]]);
    if (reason !== "") set.set(DRAIN_REASON_TAG, reason);
    const changes = { set, delete: undo ? [DRAIN_TAG] : [] };
    await explainTimeout(ask(requests.tags, changes), TAGS_CHANGED);
    return { status: 204, headers: await drainHeaders(app, caller), body: "" };
  });

  app.add("POST", "/v1/join", {
    about: "Join the clusters of members at some addresses",
    forwards: requests.join,
    body: object({
      addresses: list(text("HOST or HOST:PORT"), "Addresses of members"),
      replay: optional(flag("Whether to receive old user events")),
    }),
    answer: object({ contacted: integer("How many addresses answered") }),
    args: ({ body: { addresses, replay = false } }) => ({ addresses, replay }),
  }, async (_, forward) => json({ contacted: await forward() }));

  app.add("POST", "/v1/leave", {
    about: "Leave the cluster and stop this agent",
    forwards: requests.leave,
  }, (_, forward) => explainTimeout(forward(), "the agent ends anyway"));
}
