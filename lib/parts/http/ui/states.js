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
 * @typedef {object} MemberState
 * @property {string} word
 * @property {Severity} severity
 * @property {string} meaning
 */

/**
 * All states, in the order in which members are listed.
 *
 * @type {readonly MemberState[]}
 */
export const STATES = [
  row("failed", "broken", "its agent does not answer"),
  row("unreachable", "broken", "its agent has just stopped answering"),
  row("critical", "broken", "a health check fails"),
  row("deploy-failed", "broken", "a failed deploy left it drained"),
  row("damped", "broken", "its checks pass again, but still count as failed"),
  row("down", "broken", "a load balancer's own check fails"),
  row("flapping", "broken", "it is kept out because it keeps failing"),
  row("leaving", "idle", "it is leaving the cluster"),
  row("no-port", "notice", "its tags name no port"),
  row("warning", "notice", "a check warns, or a side service fails its check"),
  row("recovered", "notice", "it has failed often lately, but is needed"),
  row("drained", "idle", "it was taken out of service"),
  row("weight-0", "idle", "its weight is 0"),
  row("standby", "healthy", "it is a backup that is not needed now"),
  row("alive", "healthy", "nothing is wrong"),
  row("left", "idle", "it has left the cluster"),
  row("none", "idle", "it has no status"),
];

const PLACES = new Map(STATES.map(({ word }, place) => [word, place]));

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
 * @returns {MemberState}
 */
function row(word, severity, meaning) {
  return { word, severity, meaning };
}

/**
 * The position of a state in the sort order. An unknown state, from a newer agent, comes first.
 *
 * @param {string} state
 * @returns {number}
 */
export function placeOf(state) {
  return PLACES.get(state) ?? -1;
}

/**
 * @param {string} state
 * @returns {Severity}
 */
export function severityOf(state) {
  return STATES[placeOf(state)]?.severity ?? "notice";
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
  return placeOf(a.state) - placeOf(b.state) || names.compare(a.name, b.name) ||
    Number(a.name > b.name) - Number(a.name < b.name);
}
