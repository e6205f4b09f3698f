/**
 * The questions that a command asks the agents about their server lists. `answers.ts` answers them.
 *
 * On the wire, each is the request `check` of the query `serf-rollout`, whose scopes tokens grant.
 * Its optional fields tell the questions apart. Each answer has only its own fields, in the envelope
 * of a rollout's answer.
 */

import {
  amount,
  type FieldValues,
  flag,
  list,
  oneOf,
  openObject,
  optional,
  type Schema,
  text,
  type ValueOf,
} from "../../kit/schema.ts";

export const CHECK_FIELDS = {
  nodes: names("The members that the question is about"),
  isDraining: flag("Whether they are drained, or get traffic again"),
  asks: optional(oneOf(["away", "needed"], "`askAway` or `askNeeded`")),
  reserves: optional(flag("See `Candidates`")),
  hasReserved: optional(flag("See `Candidates`")),
  closes: optional(flag("See `askProgress`")),
  asksMarks: optional(flag("`askMarks`")),
  asksChecks: optional(flag("`askChecks`")),
};

export type CheckRequest =
  & { readonly do: "check" }
  & FieldValues<typeof CHECK_FIELDS>;

type Nodes = readonly string[];

export interface Question<Answer> {
  readonly request: CheckRequest;
  readonly answer: Schema<Answer>;
}

function question<Answer>(
  nodes: Nodes,
  fields: Partial<CheckRequest>,
  answer: Schema<Answer>,
): Question<Answer> {
  return {
    request: { do: "check", nodes, isDraining: false, ...fields },
    answer,
  };
}

function names(about: string): Schema<Nodes> {
  return list(text("Name"), about);
}

/** It is in the envelope of each answer. */
export const CAPABILITY = optional(amount("See `rollout/messages.ts`"));

const CHECK_TIMES = optional(openObject({
  staleMs: amount("Until its own checks notice a dead server"),
  riseMs: amount("Until they let a working server come up"),
}));

const PROGRESS = openObject({
  plugins: oneOf(["none", "late", "ready"], "Whether they have followed"),
  text: optional(text("Why they are late, or else a warning")),
  isStuck: optional(flag("Whether they stay late until a person acts")),
  hasLists: flag("Whether any plug-in follows members"),
  balancers: amount("How many plug-ins enforce drains"),
  checked: optional(amount("How many members they check themselves")),
  checkTimes: CHECK_TIMES,
  down: optional(names("The first members that fail those checks")),
  lists: optional(names("The lists that confirm")),
  unmanaged: optional(names("Lists without a plug-in that have the members")),
  absent: optional(names("Absent members with a load balancer")),
  open: optional(amount("Connections that can still carry new requests")),
  capability: CAPABILITY,
});
export type Progress = ValueOf<typeof PROGRESS>;

/**
 * Have your plug-ins followed the drain of these members, or its end? Without members, it finds the
 * agents that have lists. The end of a drain also releases what `askNeeded` has reserved.
 *
 * @param closes whether the load balancers also end their open connections to the drained members
 */
export function askProgress(
  nodes: Nodes = [],
  isDraining = false,
  closes = false,
): Question<Progress> {
  return question(nodes, { isDraining, ...(closes && { closes }) }, PROGRESS);
}

const NEEDED = openObject({
  needed: optional(openObject({
    node: text("The member that must stay"),
    plugin: text("Whose list needs it"),
  })),
  unlisted: optional(names("The members that are in none of its lists")),
});
export type Needed = ValueOf<typeof NEEDED>;

/** Where a command stands with the members that it wants to drain. */
export interface Candidates {
  readonly nodes: Nodes;
  /** Whether it has already drained them, and could undo that. */
  readonly isDraining: boolean;
  /** Whether it drains them next, unless one is needed. */
  readonly reserves?: boolean | undefined;
  /** Whether it has reserved them. Otherwise any agreements are from earlier drains. */
  readonly hasReserved?: boolean | undefined;
}

/** Would a list of yours have no server without these members? */
export function askNeeded(
  { nodes, isDraining, reserves, hasReserved }: Candidates,
): Question<Needed> {
  const flags = {
    ...(reserves && { reserves }),
    ...(hasReserved && { hasReserved }),
  };
  return question(nodes, { isDraining, asks: "needed", ...flags }, NEEDED);
}

const CHECKS = openObject({
  ownChecks: openObject({
    passing: names("Up"),
    failing: names("Down"),
    unsure: names("Still up, but without a passed check"),
    passesAny: flag("Whether any member is up, also outside the question"),
  }),
  checkTimes: CHECK_TIMES,
  text: optional(text("Why the first one does not pass")),
});
export type Checks = ValueOf<typeof CHECKS>;

/** What have the own checks of your load balancers found about these members? */
export function askChecks(nodes: Nodes): Question<Checks> {
  return question(nodes, { asksChecks: true }, CHECKS);
}

const MARKS = openObject({
  gone: names("Not expected back"),
  withBalancer: names("A plug-in enforces drains"),
  withoutLists: names("No plug-in follows members"),
  foreign: optional(names("Alive, and none of our agents")),
});
export type Marks = ValueOf<typeof MARKS>;

/** What have these absent or silent members announced with their tags? */
export function askMarks(nodes: Nodes): Question<Marks> {
  return question(nodes, { asksMarks: true }, MARKS);
}

const AWAY = openObject({ away: names("Those members") });
export type Away = ValueOf<typeof AWAY>;

/** Which of these members have left lately, and are expected back? */
export function askAway(nodes: Nodes): Question<Away> {
  return question(nodes, { asks: "away" }, AWAY);
}

export type CheckAnswer = Progress | Needed | Checks | Marks | Away;
