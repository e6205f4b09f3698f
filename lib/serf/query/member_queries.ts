/**
 * The queries that members send to each other and answer by themselves: what each costs a
 * member, what it changes there, and whether its sender must have the key.
 *
 * Without encryption an unknown peer can send any of them at any rate. So each is charged to a
 * budget (`lib/serf/query/reply_sender.ts`). A query that changes something also needs proof that its
 * sender has the key, or a setting by which the user allows it for any sender.
 *
 * `lib/access/query_scopes.ts` decides which clients may send them through an agent's ports. Source
 * of the names: serf `internal_query.go`.
 */

import type { InternalBudget } from "../../swim/transport/replies.ts";
import type { QueryEvent } from "../event.ts";

/** The prefix of the queries that the engine answers itself. They never reach the application. */
export const INTERNAL_PREFIX = "_serf_";
/** Only asks for an ack. */
export const PING_QUERY = `${INTERNAL_PREFIX}ping`;
/** Asks which member has a name. */
export const CONFLICT_QUERY = `${INTERNAL_PREFIX}conflict`;
/** Requests a member's recent observations of another member. Only this implementation responds. */
export const WHY_QUERY = `${INTERNAL_PREFIX}why`;
/**
 * Requests key capabilities, and distributes the rotation record. Only this implementation
 * responds.
 */
export const KEY_CAPABILITIES_QUERY = `${INTERNAL_PREFIX}key-habits`;

/** The definition of a query between members. `deno task docs` writes a table of them. */
export interface MemberQuery {
  /** Whether the sender must prove that it has the key of the cluster. */
  readonly needsKey: "never" | "to change" | "always";
  /** Which budget pays for its response. */
  readonly budget: InternalBudget;
  /** The maximum work that one query causes on a member, apart from the response. */
  readonly costs: string;
  /** The state that the query may change on a member. */
  readonly changes: string;
  /** Whether members send it so often that it is neither logged nor passed to clients. */
  readonly isQuiet?: true;
}

const READ_ONLY = {
  needsKey: "never",
  budget: "internalReplies",
  changes: "nothing",
} as const;
const KEY_CHANGE = {
  needsKey: "always",
  budget: "keyReplies",
  costs: "one read and one write of the keyring file",
} as const;

/** By name. */
export const MEMBER_QUERIES = {
  [PING_QUERY]: { ...READ_ONLY, costs: "nothing" },
  [CONFLICT_QUERY]: { ...READ_ONLY, costs: "one lookup in the member table" },
  [WHY_QUERY]: {
    ...READ_ONLY,
    costs: "one search of its recent observations, 0.1 ms",
  },
  "_serf_list-keys": {
    needsKey: "always",
    budget: "keyReplies",
    costs: "nothing",
    changes: "nothing",
  },
  "_serf_install-key": { ...KEY_CHANGE, changes: "one more key" },
  "_serf_use-key": { ...KEY_CHANGE, changes: "the key that it encrypts with" },
  "_serf_remove-key": { ...KEY_CHANGE, changes: "one key less" },
  [KEY_CAPABILITIES_QUERY]: {
    ...KEY_CHANGE,
    needsKey: "to change",
    changes: "its key rotation record",
  },
  "serf-addresses": {
    ...READ_ONLY,
    costs: "one listing of its network interfaces",
  },
  "serf-checks": {
    ...READ_ONLY,
    costs: "one read of its health check states",
    isQuiet: true,
  },
  "serf-config": {
    ...READ_ONLY,
    costs: "one check of a pushed file on its disk",
  },
  "serf-drain": {
    needsKey: "never",
    budget: "rolloutReplies",
    costs: "one change of its tags",
    changes: "its `drain` tag, if `allow_drain` is set",
  },
  "serf-drain-note": {
    needsKey: "never",
    budget: "rolloutReplies",
    costs: "one change of its tags",
    changes: "the reason for its drain, if `allow_drain` is set",
  },
  "serf-encrypt": {
    needsKey: "to change",
    budget: "keyReplies",
    costs: "one read of its configuration, shared by all pending queries",
    changes: "the next step to encryption",
  },
  "serf-rollout": {
    needsKey: "never",
    budget: "rolloutReplies",
    costs: "one run of its handlers",
    changes:
      "what its handlers for the query of the rollout do; its `drain` tag, if " +
      "`allow_drain` is set; for 15 s, the version of a pushed file",
  },
} as const satisfies Readonly<Record<string, MemberQuery>>;

export type MemberQueryName = keyof typeof MEMBER_QUERIES;

export type InternalQueryName = Extract<MemberQueryName, `_serf_${string}`>;
export type InternalHandler = (query: QueryEvent) => void;

/** The queries that the agent answers. */
export type AgentQueryName = Exclude<MemberQueryName, InternalQueryName>;

/** @throws {RangeError} when a query of the application has a name that Serf reserves */
export function checkQueryName(name: string): void {
  if (name.startsWith(INTERNAL_PREFIX)) {
    throw new RangeError(
      `Queries cannot contain the '${INTERNAL_PREFIX}' prefix`,
    );
  }
}

export function isMemberQuery(name: string): name is MemberQueryName {
  return Object.hasOwn(MEMBER_QUERIES, name);
}

/** Whether this is a query between members that does no harm if it is repeated. */
export function isReadOnly(name: string): boolean {
  return isMemberQuery(name) && MEMBER_QUERIES[name].changes === "nothing";
}

export function isQuiet(name: string): boolean {
  return isMemberQuery(name) && "isQuiet" in MEMBER_QUERIES[name];
}
