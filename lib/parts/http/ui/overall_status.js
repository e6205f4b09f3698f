/**
 * Turns the agent's report into the list of problems and the header. Each problem is in the list
 * once: the effect of a broken role on plug-ins is a detail of that role.
 */

import { countText, listText } from "./format.js";
import { severityOf } from "./states.js";

/**
 * @typedef {import("./state.js").State} State
 * @typedef {import("./state.js").Report["plugins"]} Plugins
 *
 * @typedef {object} Problem
 * @property {string} key stays the same while the problem lasts
 * @property {"warn" | "fail"} level
 * @property {string} subject
 * @property {string} text
 * @property {readonly string[]} details shown on demand
 * @property {import("./state.js").Role} [role] if the subject is a role
 */

/**
 * @template {{ level: string }} Finding
 * @param {Finding} finding
 * @returns {finding is Finding & { level: "warn" | "fail" }}
 */
export function isAlarm(finding) {
  return finding.level === "warn" || finding.level === "fail";
}

/**
 * Whether the agent has no contact with its cluster. It cannot tell then whether the others have
 * failed, so the page gives no verdict on them.
 *
 * @param {Pick<State, "report" | "members">} state
 */
export function isAlone({ report, members }) {
  if (report?.doubt === undefined) return false;
  return [...members.values()].filter(({ status, kind }) =>
    status === "alive" && kind !== "unreachable"
  ).length <= 1;
}

/**
 * Removes the verdict on other members from a role. Returns no role if only others are broken.
 *
 * @param {import("./state.js").Role} role
 * @param {string} self
 */
function ownPartOf(role, self) {
  const broken = role.members.filter(({ state }) =>
    severityOf(state) === "broken"
  );
  const members = broken.filter(({ name }) => name === self);
  if (members.length === broken.length) return [role];
  if (members.length === 0) return [];
  const details = role.details.filter((text) => text.startsWith(`${self} `));
  return [{ ...role, text: "the other servers are unknown", details, members }];
}

/**
 * Lists the problems, the most severe first. A warning that the agent may not see the whole cluster
 * comes before all others, because it may be their cause.
 *
 * @param {Pick<State, "report" | "checks" | "held" | "members" | "self">} state
 * @returns {Problem[]}
 */
export function problemsOf(state) {
  const { report, checks, held } = state;
  if (report === undefined) return [];
  const { doubt, plugins } = report;
  const roles = isAlone(state)
    ? report.roles.flatMap((role) => ownPartOf(role, state.self))
    : report.roles;
  /** @type {Problem[]} */
  const problems = [
    ...roles.filter(isAlarm).map((role) => ({
      key: `role ${role.role}`,
      level: role.level,
      subject: role.role || "(no role)",
      text: role.text,
      details: pluginProblems(
        plugins.filter((each) => each.caused_by_role === role.role),
      ).map(({ subject, text }) => `${subject}: ${text}`),
      role,
    })),
    ...pluginProblems(
      plugins.filter((each) =>
        !roles.some(({ role }) => role === each.caused_by_role)
      ),
    ),
  ].sort((a, b) => Number(b.level === "fail") - Number(a.level === "fail"));
  const failing = checks.filter(({ ok }) => !ok).map(({ text }) => text);
  if (doubt !== undefined) {
    const text = doubt.replace(/^This agent /, "");
    return [agentProblem(text, held ? [heldText(held)] : []), ...problems];
  }
  const [first, ...more] = failing;
  return first === undefined
    ? problems
    : [...problems, agentProblem(first, more)];
}

/**
 * Returns the overall status for the header. It is `ok` only if the page knows that all is well.
 *
 * @param {Pick<State, "report" | "checks" | "held" | "members" | "self">} state
 * @param {boolean} isOld whether the state may be out of date
 * @returns {{ level: import("./state.js").Level | "unknown", text: string, count: number }}
 * `count` is the number of problems
 */
export function overallStatusOf(state, isOld) {
  const { report, members } = state;
  if (report === undefined || isOld) {
    return { level: "unknown", text: "The state is unknown", count: 0 };
  }
  const problems = problemsOf(state);
  const count = problems.length;
  if (isAlone(state) && count === 1) {
    return { level: "warn", text: "This agent is alone", count };
  }
  if (count > 0) {
    const isFail = problems.some(({ level }) => level === "fail");
    const text = countText(count, "problem");
    return { level: isFail ? "fail" : "warn", text, count };
  }
  const present = [...members.values()].filter((m) => m.status !== "left");
  // The list of members can be ahead of the report.
  const broken = present.filter(isUnexpectedlyBroken).length;
  if (broken > 0) {
    const text = `${countText(broken, "member")} with a fault`;
    return { level: "warn", text, count: 1 };
  }
  // An agent that has restarted without seeds cannot know whether it has a cluster.
  if (members.size <= 1) {
    return { level: "unknown", text: "No other member is known", count };
  }
  const text = report.level === "ok"
    ? `All is well: ${countText(present.length, "member")}`
    : "No faults, but see the notes";
  return { level: report.level, text, count };
}

/**
 * Whether a member has a fault. That is no problem if the member is drained.
 *
 * @param {import("./state.js").Member} member
 */
function isUnexpectedlyBroken({ kind, tags }) {
  return severityOf(kind) === "broken" && tags.drain === undefined;
}

/**
 * Plug-ins with the same message and level share one problem.
 *
 * @param {Plugins} plugins
 * @returns {Problem[]}
 */
function pluginProblems(plugins) {
  const alarms = plugins.filter(isAlarm);
  return alarms.flatMap((plugin) => {
    const { name, level, text } = plugin;
    const same = alarms.filter((each) =>
      each.text === text && each.level === level
    );
    if (same[0] !== plugin) return [];
    const names = listText(same.map((each) => each.name));
    const subject = `${same.length > 1 ? "Plug-ins" : "Plug-in"} ${names}`;
    return [{ key: `plug-in ${name}`, level, subject, text, details: [] }];
  });
}

/**
 * @param {string} text
 * @param {readonly string[]} details
 * @returns {Problem}
 */
function agentProblem(text, details) {
  return { key: "agent", level: "warn", subject: "This agent", text, details };
}

/** @param {import("./state.js").Held} held */
function heldText({ isCold, text }) {
  return isCold
    ? `Programs get no members yet: ${text}.`
    : `The list for load balancers and DNS ${text}.`;
}
