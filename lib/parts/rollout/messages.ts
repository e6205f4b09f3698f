/**
 * What the command `serf rollout` and the agents say to each other.
 *
 * Each message is the payload of a query, and each answer that of its answer. Both are
 * JSON, must fit into a kilobyte, and may get lost, so every request can be repeated
 * without doing harm.
 */

import { utf8Bytes } from "../../kit/bytes.ts";
import {
  decodeJson,
  type FieldValues,
  flag,
  list,
  number,
  oneOf,
  openObject,
  optional,
  record,
  type Schema,
  text,
  type ValueOf,
} from "../../kit/schema.ts";
import { cutText } from "../../kit/short_text.ts";

/** An amount or a time in ms, which may have a fraction. */
function amount(about: string): Schema<number> {
  return { json: { type: "number", description: about, minimum: 0 } };
}

const PLAN = openObject({
  name: text("Of the query whose handlers run"),
  payload: text("For the handlers"),
  where: record(text("RE2"), "Conditions on tags, as `serf members -tag`"),
  batch: text("Members at a time: a number, or a share such as `1/3`"),
  canary: text("The member that goes first; empty for none"),
  maxFailed: amount("Failed members that do not stop the rollout"),
  drainMs: optional(amount("From the drain of a member to its handlers")),
  settleMs: amount("Pause after each wave"),
  timeoutMs: amount("Longest time for the handlers of a wave"),
  total: optional(amount("Members at the beginning; earlier commands lack it")),
});

/** How a rollout goes. Members keep it, so that it can be resumed from any node. */
export type RolloutPlan = ValueOf<typeof PLAN>;

/**
 * What has happened at a member.
 *
 * - `waiting`: nothing yet
 * - `draining`, `running`: it is at work
 * - `ok`, `failed`: its handlers have ended
 * - `unknown`: it may have been deployed; it must not be deployed again
 */
const STATE = oneOf(
  ["waiting", "draining", "running", "ok", "failed", "unknown"],
  "What has happened at a member",
);

export type MemberState = ValueOf<typeof STATE>;

const NODES = list(text("Name"), "Members that it is about");
const NOTES = record(STATE, "States by member");

/** The command that steers a rollout. */
const SENDER = {
  id: text("Of the rollout"),
  by: text("Identifies the command"),
};

/** The fields of each request, by the value of its field `do`. */
const REQUESTS = {
  /** Tells the newest rollout, of that name if one is given. Changes nothing. */
  look: {},
  /** Begins, or takes over from a command that has ended. */
  begin: {
    ...SENDER,
    plan: PLAN,
    isResumed: optional(flag("Whether it has begun before")),
    retries: optional(flag("Whether members that have failed may run again")),
  },
  /** Says that the command still runs. */
  hold: SENDER,
  /** Drains the member. Its handlers wait for `run`. */
  drain: SENDER,
  /** Runs the handlers, once. If the plan has a drain, only after `drain`. */
  run: {
    ...SENDER,
    isForced: optional(
      flag("Without a drain: whether checks may fail after it"),
    ),
  },
  /** Asks whether the plug-ins of an agent have a change of some members. */
  check: {
    nodes: NODES,
    isDraining: flag("Whether they are drained, or take work again"),
    asks: optional(
      oneOf(["away", "needed"], "A field that the answer is to have"),
    ),
  },
  /** Remembers the states of members that cannot do so themselves. */
  note: { ...SENDER, notes: NOTES },
  /** Asks for them. */
  recall: { id: SENDER.id, nodes: NODES },
  /**
   * Ends all rollouts of the name at once, whoever steers them: handlers are killed, and
   * drained members take work again. The answer comes when that is done.
   */
  abort: { by: SENDER.by, name: text("Of the rollouts") },
  /** Lets other commands begin. */
  end: {
    ...SENDER,
    isCancelled: optional(flag("Whether to forget it: nothing was deployed")),
    givesBack: optional(flag("Whether released members end their drains, too")),
  },
};

type Requests = typeof REQUESTS;

export type RolloutRequest = {
  [K in keyof Requests]:
    & { readonly do: K; readonly name?: string }
    & FieldValues<Requests[K]>;
}[keyof Requests];

const ANY_REQUEST = openObject({
  do: oneOf(Object.keys(REQUESTS) as (keyof Requests)[], "What to do"),
  /**
   * Tokens allow rollouts by this name, so members refuse a request that has another name
   * than its rollout. `begin` has it in its plan.
   */
  name: optional(text("Of the query whose handlers the rollout runs")),
});

const ANSWER = openObject({
  id: text("The rollout that it is about; empty if there is none"),
  state: STATE,
  text: optional(text("The end of the output, or why the handlers failed")),
  ms: optional(number("How long the handlers took")),
  refused: optional(text("Why the request was refused")),
  inability: optional(text("To `begin`: why the member cannot be deployed")),
  hasNotes: optional(flag("To `begin`: whether it has notes about others")),
  plugins: optional(
    oneOf(["none", "late", "ready"], "To `check`; if late, `text` says why"),
  ),
  down: optional(list(
    text("Name"),
    "To `check`: members that its load balancers have down by their own checks; the first ones",
  )),
  hasLists: optional(flag("To `check`: whether plug-ins follow members")),
  needed: optional(openObject({
    node: text("To `check`: without this member, a list would have no server"),
    plugin: text("Whose list that is"),
  })),
  away: optional(list(text("Name"), "To `check`: those that have left lately")),
  waitsFor: optional(text("To `run`: a check that fails after the handlers")),
  isDrained: optional(
    flag("To `run` and `recall`: whether it has the tag now"),
  ),
  isHealthy: optional(flag("To `recall`: whether no check is critical now")),
  plan: optional(PLAN),
  begunMs: optional(number("To `look`: when it began, since 1970")),
  notes: optional(NOTES),
});

export type RolloutAnswer = ValueOf<typeof ANSWER>;

/** Longest answer with a text, bytes: with its head it must fit into a kilobyte. */
const ANSWER_BYTES_MAX = 800;

export function encodeMessage(
  message: RolloutRequest | RolloutAnswer,
): Uint8Array {
  return utf8Bytes(JSON.stringify(message));
}

/** The name of the rollout that a request is for, if it has one. */
export function rolloutNameOf(request: RolloutRequest): string | undefined {
  return request.do === "begin" ? request.plan.name : request.name;
}

/** Cuts the end of its text or reason off if the answer would be too long. */
export function encodeAnswer(answer: RolloutAnswer): Uint8Array {
  const bytes = encodeMessage(answer);
  const key = (["text", "refused", "inability", "waitsFor"] as const)
    .find((each) => answer[each]);
  if (bytes.length <= ANSWER_BYTES_MAX || key === undefined) return bytes;
  const text = answer[key] ?? "";
  const shorter = cutText(text, Math.floor(text.length * 0.8));
  return encodeAnswer({ ...answer, [key]: shorter });
}

export function decodeRequest(bytes: Uint8Array): RolloutRequest | undefined {
  const request = decodeJson(ANY_REQUEST, bytes);
  return request &&
    decodeJson(openObject(REQUESTS[request.do]), bytes) as RolloutRequest;
}

/** @returns `undefined` for anything that is not an answer, such as a handler's */
export function decodeAnswer(bytes: Uint8Array): RolloutAnswer | undefined {
  return decodeJson(ANSWER, bytes);
}
