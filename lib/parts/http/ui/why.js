/** The row below a selected member, which explains its state as `serf why` does, and has its checks. */

import { Actions } from "./actions.js";
import { checkList } from "./checks.js";
import { ageText, listText } from "./format.js";
import { html, prose } from "./html.js";
import { Polled } from "./polled.js";

/** The maximum number of lines of the member's history that are shown. */
const LINES_MAX = 8;
/** Each request sends a query through the whole cluster, so a member that stays the same is asked rarely. */
const QUIET_MS = 30_000;
/** The output of a failing check can change without any change of the member. */
const FAILING_MS = 5_000;

/** The agent needs about one query for this much of the checks' outputs. */
const CHARS_PER_QUERY = 700;

/** @typedef {import("./polled.js").Latest} Latest */

/** @param {{ checks: import("./checks.js").Check[] }} answer */
function queriesFor({ checks }) {
  const chars = checks.reduce((sum, { output }) => sum + output.length, 0);
  return 1 + Math.floor(chars / CHARS_PER_QUERY);
}

/**
 * Leaves out the outputs, which may change with each run.
 *
 * @param {{ checks: import("./checks.js").Check[] } | undefined} answer
 */
function statesText(answer) {
  return JSON.stringify(answer?.checks.map(({ name, state }) => [name, state]));
}

/** @param {{ member: import("./state.js").Member, nowMs: number }} props */
export function Why({ member, nowMs }) {
  const { name, status, kind, traffic, tags, sinceMs } = member;
  // A browser resolves these names in a path, even if they are escaped.
  if (name === "." || name === "..") {
    const text =
      `A browser cannot ask about a member of this name. \`serf why ${name}\` explains it.`;
    return html`
      <tr class="why">
        <td colspan="5">
          <p>${prose(text)}</p>
        </td>
      </tr>
    `;
  }
  const version = JSON.stringify([kind, traffic, tags, sinceMs]);
  const path = `v1/why/${encodeURIComponent(name)}`;
  const isFailing = Object.keys(tags).some((key) => /^check(\.|$)/.test(key));
  /** @param {Latest} checks the diagnosis follows their states */
  const drawAll = (checks) => html`
    <${Polled}
      path=${`${path}?all=true`} everyMs=${QUIET_MS}
      version=${version + statesText(checks.answer)}
      draw=${(/** @type {Latest} */ why) =>
        diagnosis(why, status === "alive" && checkList(checks, nowMs), nowMs)}
    />
  `;
  return html`
    <tr class="why">
      <td colspan="5">
        <${Actions} ...${{ name, version }}>
          <${Polled}
            path=${status === "alive" ? `${path}/checks` : undefined}
            everyMs=${isFailing ? FAILING_MS : QUIET_MS}
            costOf=${queriesFor} version=${version} draw=${drawAll}
          />
          <//>
          </td>
          </tr>
  `;
}

/**
 * @param {Latest} latest the response of `/v1/why/NAME`
 * @param {unknown} checks
 * @param {number} nowMs
 */
function diagnosis({ answer: report, error, atMs, isCurrent }, checks, nowMs) {
  const text = report === undefined
    ? error ?? "Asking the members…"
    : `${report.certain ? "" : "Most likely: "}${report.verdict}.`;
  const { also = [], timeline = [], witnesses = [], work } = report ?? {};
  const advice = [
    report?.advice,
    ...also.map((/** @type {any} */ each) =>
      `Also: ${each.verdict}. ${each.advice}`
    ),
    report?.examined,
    work?.text && `${work.text}.`,
  ].join(" ");
  return html`
    <div aria-busy=${!isCurrent}>
      <p role="status"><b>${prose(text)}</b></p>
      <p>${prose(advice)}</p>
    </div>
    ${checks}
    ${timeline.length > 0 && html`<h3>History</h3>`}
    <ol>
      ${timeline.slice(-LINES_MAX).map((/** @type {any} */ line) => html`<li>
          <time>${ageText(line.ago_ms + nowMs - atMs)} ago</time> ${line.text}
          ${line.count > 1 && ` (${line.count} times)`}
        </li>`)}
    </ol>
    ${witnesses.length > 0 &&
      html`<p class="note">Seen by ${listText(witnesses)}</p>`}
  `;
}
