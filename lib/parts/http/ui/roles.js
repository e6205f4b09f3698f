/**
 * The cards of the roles without a problem; `problems.js` shows the others. The agent makes the
 * summaries; see `lib/views/summary.ts`.
 */

import { html, pure } from "./html.js";
import { LEVEL_MARKS, Mark } from "./marks.js";
import { severityOf } from "./states.js";
import { isAlarm } from "./overall_status.js";

/**
 * @typedef {import("./state.js").Role} Role
 * @typedef {import("./state.js").State} State
 *
 * @typedef {Pick<State, "report" | "role"> & {
 *   change: (changes: Partial<State>) => void,
 * }} Props
 */

/** The maximum number of servers of a role that have their own segment in its bar. */
const SEGMENTS_MAX = 24;

export const Roles = pure((/** @type {Props} */ props) => {
  const { report, role: chosen, change } = props;
  const roles = report?.roles.filter((role) => !isAlarm(role)) ?? [];
  return html`
    <section id="roles" aria-label="Roles">
      ${roles.map((summary) => {
        const { role, level, text, details, members } = summary;
        // The mark of a note means "out of service", which a plug-in's error does not cause.
        const isDoubted = level === "note" && members.length === 0;
        return html`
          <button
            key=${`role ${role}`} type="button" class=${`card ${level}`}
            aria-pressed=${role === chosen ? "true" : "false"}
            title=${`Show only the members of ${role || "no role"}`}
            onClick=${() =>
              change({ role: role === chosen ? undefined : role })}
          >
            <span class="title">
              <${Mark} kind=${LEVEL_MARKS[isDoubted ? "unknown" : level]} />
              <b><bdi>${role || "(no role)"}</bdi></b>
              <span>${text}</span>
            </span>
            <${Bar} summary=${summary} />
            ${details.map((detail) =>
              html`<span key=${detail} class="detail" title=${detail}>${detail}</span>`
            )}
          </button>
        `;
      })}
    </section>
  `;
});

/**
 * The shares of healthy, broken and idle servers. The text beside it says the same.
 *
 * @param {{ summary: Role }} props
 */
export function Bar({ summary: { servers, healthy, members } }) {
  const broken =
    members.filter(({ state }) => severityOf(state) === "broken").length;
  const counts = { healthy, broken, idle: servers - healthy - broken };
  let x = 0;
  const segments = Object.entries(counts).flatMap(([kind, count]) => {
    const widths = servers > SEGMENTS_MAX ? [count] : Array(count).fill(1);
    return widths.map((width) => {
      x += width;
      const gap = Math.min(width, x < servers ? servers / 100 : 0);
      return html`
        <rect class=${kind} x=${x - width} width=${width - gap} height="1" />
      `;
    });
  });
  return html`
    <svg
      class="share" aria-hidden="true" preserveAspectRatio="none"
      viewBox=${`0 0 ${Math.max(1, servers)} 1`}
    >${segments}</svg>
  `;
}
