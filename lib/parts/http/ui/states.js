/**
 * The states of a member, for the dashboard, `serf top` and the other commands. A state's name
 * (`word`) is also its value in the agent's JSON, so people see and search for the same word
 * everywhere.
 *
 * | Severity  | The member                                           |
 * | --------- | ---------------------------------------------------- |
 * | `broken`  | has a fault that needs attention                     |
 * | `notice`  | has something that is worth a look, but is no fault  |
 * | `idle`    | is out of service on purpose                         |
 * | `healthy` | serves, or is ready to                               |
 *
 * @typedef {"broken" | "notice" | "idle" | "healthy"} Severity
 *
 * @typedef {object} RolloutMemberState
 * @property {string} word
 * @property {Severity} severity
 * @property {string} meaning
 */

/**
 * All states, in the order in which members are listed.
 *
 * @type {readonly RolloutMemberState[]}
 */
export const STATES = [
  defineState("failed", "broken", "its agent does not answer"),
  defineState("unreachable", "broken", "its agent has just stopped answering"),
  defineState(
    "critical",
    "broken",
    "a health check fails, or has no result yet",
  ),
  defineState("deploy-failed", "broken", "a failed deploy left it drained"),
  defineState(
    "damped",
    "broken",
    "its checks pass again, but still count as failed",
  ),
  defineState("down", "broken", "a load balancer's own check fails"),
  defineState(
    "flapping",
    "broken",
    "it gets no traffic because it keeps failing",
  ),
  defineState("leaving", "idle", "it is leaving the cluster"),
  defineState("no-port", "notice", "it has no port tag"),
  defineState(
    "warning",
    "notice",
    "a check warns, or a side service fails its check",
  ),
  defineState(
    "recovered",
    "notice",
    "it has failed often lately, but is needed",
  ),
  defineState("drained", "idle", "it was taken out of service"),
  defineState("weight-0", "idle", "its weight is 0"),
  defineState("standby", "healthy", "it is a backup that is not needed now"),
  defineState("alive", "healthy", "nothing is wrong"),
  defineState("left", "idle", "it has left the cluster"),
  defineState("none", "idle", "it has no status"),
];

const RANKS = new Map(STATES.map(({ word }, rank) => [word, rank]));

/**
 * Created on first use, because it takes milliseconds.
 *
 * @type {Intl.Collator | undefined}
 */
let names;

/**
 * @param {string} word
 * @param {Severity} severity
 * @param {string} meaning
 * @returns {RolloutMemberState}
 */
function defineState(word, severity, meaning) {
  return { word, severity, meaning };
}

/**
 * The position of a state in the sort order. An unknown state, from a newer agent, comes first.
 *
 * @param {string} state
 * @returns {number}
 */
export function rankOf(state) {
  return RANKS.get(state) ?? -1;
}

/**
 * @param {string} state
 * @returns {Severity}
 */
export function severityOf(state) {
  return STATES[rankOf(state)]?.severity ?? "notice";
}

/**
 * Sorts members by state, then by name; `web2` comes before `web10`.
 *
 * @param {{ readonly state: string, readonly name: string }} a
 * @param {{ readonly state: string, readonly name: string }} b
 * @returns {number}
 */
export function byStateAndName(a, b) {
  names ??= new Intl.Collator("en", { numeric: true });
  return rankOf(a.state) - rankOf(b.state) || names.compare(a.name, b.name) ||
    Number(a.name > b.name) - Number(a.name < b.name);
}
