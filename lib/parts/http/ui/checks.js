/** The health checks of one member, in its panel. The agent asks the member for them. */

import { ageText, clockText } from "./format.js";
import { html, prose } from "./html.js";
import { Mark } from "./marks.js";

/**
 * @typedef {object} Check
 * @property {string} name
 * @property {string} [service]
 * @property {string} state
 * @property {string} since
 * @property {string} [held_until]
 * @property {string} output
 * @property {boolean} [truncated]
 */

/** The states of a check, the worst first, each with its icon. */
const MARKS = new Map([
  ["critical", "critical"],
  ["damped", "damped"],
  ["warning", "warning"],
  ["starting", "gap"],
  ["pending", "gap"],
  ["passing", "ok"],
]);
const ORDER = [...MARKS.keys()];
const CUT = "… `serf check list -format=json` on the member shows the rest.";

/**
 * @param {import("./polled.js").Latest} latest the response of `/v1/why/NAME/checks`
 * @param {number} nowMs
 */
export function checkList({ answer, error, isCurrent }, nowMs) {
  /** @type {readonly Check[]} */
  const checks = answer?.checks ?? [];
  const sorted = checks.toSorted((a, b) =>
    ORDER.indexOf(stateOf(a)) - ORDER.indexOf(stateOf(b))
  );
  const note = answer === undefined
    ? error ?? "Asking for its checks…"
    : !answer.complete
    ? "It did not report all its checks: it does not answer, or runs HashiCorp's agent."
    : checks.length === 0 && "It has no checks.";
  return html`
    <h3>Checks</h3>
    <ul class="member-checks" aria-busy=${!isCurrent}>
      ${sorted.map((check) => line(check, nowMs))}
    </ul>
    ${note && html`<p class="note">${note}</p>`}
  `;
}

/** @param {Check} check */
function stateOf({ state, held_until: heldUntil }) {
  return state === "passing" && heldUntil !== undefined ? "damped" : state;
}

/**
 * @param {Check} check
 * @param {number} nowMs
 */
function line(check, nowMs) {
  const { name, service, since, held_until: heldUntil = "", output } = check;
  const state = stateOf(check);
  const detail = state === "damped"
    ? `passes again, but counts as failed until ${
      clockText(Date.parse(heldUntil))
    } UTC`
    : output;
  return html`
    <li key=${name}>
      <${Mark} kind=${MARKS.get(state) ?? "gap"} />
      <span>
        <b><bdi>${name}</bdi></b>${service && ` of ${service}`} ${state}${" "}
        <i>${ageText(nowMs - Date.parse(since))}</i>${" "}
        <bdi class="output">${detail}</bdi>
        ${check.truncated && html`<i>${prose(CUT)}</i>`}
      </span>
    </li>
  `;
}
