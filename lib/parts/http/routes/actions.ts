/**
 * `/v1/members/NAME/actions`: drains a member, ends its drain, or forgets it. The dashboard shows
 * these responses as they are. `lib/parts/http/member_actions.ts` does the work.
 */

import type { Caller, Scope } from "../../../access/permissions.ts";
import { checkDrainReason } from "../../../kit/drain_tags.ts";
import {
  flag,
  list,
  object,
  oneOf,
  optional,
  text,
} from "../../../kit/schema.ts";
import { reportError } from "../../../platform/mod.ts";
import { DRAIN_TAG } from "../../../views/member.ts";
import { type App, perform } from "../app.ts";
import type { ActionOutcome, MemberAction } from "../member_actions.ts";
import { json } from "../message.ts";
import { HttpProblem } from "../problem.ts";
import { RecordQueue } from "../record_queue.ts";
import { STREAM_TYPES, streamOf } from "../streams.ts";

const PATH = "/v1/members/{name}/actions";

const ACTION = oneOf(
  ["drain", "undo", "forget"],
  "Drain the member, end its drain, or forget a member that has failed or left",
);
const WARNINGS = list(text("A sentence"), "What the operator should know");

const OFFERS = object({
  actions: list(
    object({
      action: ACTION,
      missing_rights: list(text("A scope"), "The scopes that the caller lacks"),
      warnings: WARNINGS,
      refusal: optional(object({
        text: text("With `all`: why the member would refuse the action"),
        remedies: list(
          object({
            text: text("An instruction"),
            code: text("The command or setting that it is about"),
          }),
          "Other ways to reach the goal",
        ),
      })),
    }),
    "The actions that fit the state of the member",
  ),
  local_only: flag(
    "Whether the caller lacks permission because the agent has no tokens, and lets only its own machine make changes",
  ),
});

const OUTCOME = object({
  text: text("The effect in a sentence"),
  warnings: WARNINGS,
});

/** The equivalent CLI commands, which name the actions in the audit log. */
const COMMANDS: Readonly<Record<MemberAction, string>> = {
  drain: "drain",
  undo: "drain -undo",
  forget: "force-leave -prune",
};

function changeText(action: MemberAction, name: string): string {
  return `${COMMANDS[action]} ${name}`;
}

export function addActions(app: App): void {
  const { agent } = app;
  const load = () => import("../member_actions.ts");

  /** Returns the scopes that the command for an action needs. */
  const scopesFor = (action: MemberAction, name: string): readonly Scope[] =>
    action === "forget" ? ["force-leave"] : [
      "read",
      name === agent.name ? `tags:${DRAIN_TAG}` : "query:serf-drain",
    ];

  /** Whether the caller has no token, and would need none on the agent's own machine. */
  const isLocalOnly = async (
    { name, permissions }: Caller,
  ): Promise<boolean> => {
    if (name !== "-" || permissions.allows("force-leave")) return false;
    const local = await agent.access.identify(undefined, "127.0.0.1:0");
    return "permissions" in local && local.permissions.allows("force-leave");
  };

  app.add("GET", PATH, {
    about: "List the actions that fit the state of a member",
    scope: "read",
    query: {
      all: optional(flag("Whether to ask the member and the load balancers")),
    },
    answer: OFFERS,
  }, async (call) => {
    const { caller, path: { name }, query: { all = false } } = call;
    const missingFor = (action: MemberAction) =>
      scopesFor(action, name).filter((scope) =>
        !caller.permissions.allows(scope)
      );
    const { availableActions } = await load();
    let offers = await availableActions(agent, call, name, false);
    // A caller who may only read must not cause queries to all members.
    if (all && offers.every(({ action }) => missingFor(action).length === 0)) {
      offers = await availableActions(agent, call, name, true);
    }
    return json({
      actions: offers.map(({ action, ...rest }) => ({
        action,
        missing_rights: missingFor(action),
        ...rest,
      })),
      local_only: await isLocalOnly(caller),
    });
  });

  app.add("POST", PATH, {
    about: "Drain a member, end its drain, or forget it, and report the effect",
    body: object({
      action: ACTION,
      reason: optional(text("Why it is drained, in a short line")),
      accepted_warnings: optional(list(
        text("A warning, as the list of actions with `all` has it"),
        "If there is any other warning, nothing is done. Without this field, no warning stops the action",
      )),
    }),
    query: {
      stream: optional(flag(
        "Whether to stream `waiting` records, and then `done` with the answer or `failed` with the problem",
      )),
    },
    scope: ({ body, path }) => scopesFor(body.action, path.name),
    needs:
      "force-leave to forget; otherwise read, and query:serf-drain or for this agent tags:drain",
    // A stream begins before the result is known, so it writes its own line.
    change: ({ body, path, query }) =>
      query.stream ? undefined : changeText(body.action, path.name),
    answer: OUTCOME,
    types: STREAM_TYPES,
  }, async (call) => {
    const { action, reason = "", accepted_warnings: accepted } = call.body;
    const { name } = call.path;
    const { changeDrain, forget } = await load();
    const records = new RecordQueue();
    const act = async (): Promise<ActionOutcome> => {
      if (action !== "drain" && reason !== "") {
        throw new HttpProblem(400, "Only the action drain takes a reason");
      }
      checkDrainReason(reason);
      if (action === "forget") return await forget(agent, call, name, accepted);
      const order = { node: name, isDraining: action === "drain", reason };
      const onWait = (text: string) => records.add("waiting", { text });
      return await changeDrain(agent, call, order, accepted, onWait);
    };
    if (!call.query.stream) return json(await perform(act));
    const stream = streamOf(call, records);
    const audit = (result: string) =>
      agent.access.audit(call.caller, changeText(action, name), result);
    perform(act).then((outcome) => {
      audit("ok");
      records.end("done", outcome);
    }, ({ status = 500, message, options }: HttpProblem) => {
      audit(message);
      records.end("failed", { status, detail: message, ...options?.more });
    }).catch(reportError);
    return stream;
  });
}
