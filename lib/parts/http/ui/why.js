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

/** @typedef {import("./polled.js").Latest} Latest */

/** @param {{ member: import("./state.js").Member, nowMs: number }} props */
export function Why({ member, nowMs }) {
  const { name, status, kind, traffic, tags, sinceMs } = member;
  const version = JSON.stringify([kind, traffic, tags, sinceMs]);
  const path = `v1/why/${encodeURIComponent(name)}`;
  const isFailing = Object.keys(tags).some((key) => /^check(\.|$)/.test(key));
  /** @param {Latest} checks the diagnosis follows them, because it quotes them */
  const drawAll = (checks) =>
    html`
      <${Polled}
        path=${`${path}?all=true`} everyMs=${QUIET_MS}
        version=${version + JSON.stringify(checks.answer)}
        draw=${(/** @type {Latest} */ why) =>
          diagnosis(why, status === "alive" && checkList(checks, nowMs), nowMs)}
      />
    `;
  return html`
    <tr class="why">
      <td colspan="5">
        <${Actions} ...${{ name, version }} />
        <${Polled}
          path=${status === "alive" ? `${path}/checks` : undefined}
          everyMs=${isFailing ? FAILING_MS : QUIET_MS}
          version=${version} draw=${drawAll}
        />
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
      ${timeline.slice(-LINES_MAX).map((/** @type {any} */ line) =>
        html`<li>
          <time>${ageText(line.ago_ms + nowMs - atMs)} ago</time> ${line.text}
          ${line.count > 1 && ` (${line.count} times)`}
        </li>`
      )}
    </ol>
    ${witnesses.length > 0 &&
      html`<p class="note">Seen by ${listText(witnesses)}</p>`}
  `;
}
