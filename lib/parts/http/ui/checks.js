/** The health checks of one member, in its panel. The agent asks the member for them. */

import { Component } from "preact";
import { ageText, clockText } from "./format.js";
import { html } from "./html.js";
import { Mark } from "./marks.js";
import { ask, failureOf } from "./requests.js";

/**
 * @typedef {object} Props
 * @property {string} name of the member
 * @property {string} version the checks are fetched again when this changes
 *
 * @typedef {object} Check
 * @property {string} name
 * @property {string} [service]
 * @property {string} state
 * @property {string} since
 * @property {string} [held_until]
 * @property {string} output
 *
 * @typedef {{ checks: readonly Check[], note: string }} Answer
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

/** @extends {Component<Props, Answer>} */
export class Checks extends Component {
  /** @type {Answer} */
  state = { checks: [], note: "Asking for its checks…" };

  componentDidMount() {
    this.#ask();
  }

  /** @param {Props} before */
  componentDidUpdate({ version }) {
    if (this.props.version !== version) this.#ask();
  }

  async #ask() {
    const { name, version } = this.props;
    /** @type {Answer} */
    let answer;
    try {
      const path = `v1/why/${encodeURIComponent(name)}/checks`;
      const { checks, complete } = await (await ask(path)).json();
      const note = !complete
        ? "It did not report all its checks: it does not answer, or runs an older release."
        : checks.length === 0
        ? "It has no checks."
        : "";
      answer = { checks, note };
    } catch (error) {
      answer = { checks: [], note: failureOf(error).text };
    }
    if (this.props.version === version) this.setState(answer);
  }

  render() {
    const { checks, note } = this.state;
    const sorted = checks.toSorted((a, b) =>
      ORDER.indexOf(stateOf(a)) - ORDER.indexOf(stateOf(b))
    );
    return html`
      <h3>Checks</h3>
      <ul class="member-checks">${sorted.map(line)}</ul>
      ${note !== "" && html`<p class="note">${note}</p>`}
    `;
  }
}

/** @param {Check} check */
function stateOf({ state, held_until: heldUntil }) {
  return state === "passing" && heldUntil !== undefined ? "damped" : state;
}

/** @param {Check} check */
function line(check) {
  const { name, service, since, held_until: heldUntil = "", output } = check;
  const state = stateOf(check);
  const end = clockText(Date.parse(heldUntil));
  const detail = state === "damped"
    ? `passes again, but counts as failed until ${end}`
    : output;
  return html`
    <li key=${name}>
      <${Mark} kind=${MARKS.get(state) ?? "gap"} />
      <span>
        <b><bdi>${name}</bdi></b>${service && ` of ${service}`} ${state}${" "}
        <i>${ageText(Date.now() - Date.parse(since))}</i>${" "}
        <bdi class="output">${detail}</bdi>
      </span>
    </li>
  `;
}
