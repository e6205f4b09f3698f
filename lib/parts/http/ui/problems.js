/** The list of problems. Each is one line, which opens to show its details. */

import { Component } from "preact";
import { countText } from "./format.js";
import { html, prose } from "./html.js";
import { LEVEL_MARKS, Mark } from "./marks.js";
import { Bar } from "./roles.js";

/**
 * @typedef {import("./state.js").State} State
 * @typedef {import("./overall_status.js").Problem} Problem
 * @typedef {(changes: Partial<State>) => void} Change
 */

/** The maximum number of lines before "more", so that the members stay on the first screen. */
const LINES_MAX = 5;

/** @extends {Component<{ problems: readonly Problem[], change: Change }, { showsAll: boolean }>} */
export class Problems extends Component {
  state = { showsAll: false };

  render() {
    const { problems, change } = this.props;
    const { showsAll } = this.state;
    if (problems.length === 0) return null;
    const isLong = problems.length > LINES_MAX;
    const shown = isLong && !showsAll
      ? problems.slice(0, LINES_MAX - 1)
      : problems;
    const more = countText(problems.length - shown.length, "more problem");
    return html`
      <section id="problems" aria-label="Problems">
        ${shown.map((problem) =>
          html`<${Line} key=${problem.key} ...${{ problem, change }} />`
        )}
        ${isLong && html`
          <button
            type="button" class="more"
            onClick=${() => this.setState({ showsAll: !showsAll })}
          >${showsAll ? "Show fewer" : `Show ${more}`}</button>
        `}
      </section>
    `;
  }
}

/** @param {{ problem: Problem, change: Change }} props */
function Line({ problem: { level, subject, text, details, role }, change }) {
  return html`
    <details class=${level}>
      <summary>
        <${Mark} kind=${LEVEL_MARKS[level]} />
        <b><bdi>${subject}</bdi></b>
        <span class="what">
          <strong>${prose(text)}</strong>
          ${role && html`<span class="who">${role.details.join(", ")}</span>`}
        </span>
        ${role && html`<${Bar} summary=${role} />`}
      </summary>
      ${details.map((detail) => html`<p key=${detail}>${prose(detail)}</p>`)}
      ${role && html`
        <button type="button" onClick=${() => change({ role: role.role })}>
          Show only its members
        </button>
      `}
    </details>
  `;
}
