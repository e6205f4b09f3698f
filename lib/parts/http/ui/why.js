/** The row below a selected member, which explains its state as `serf why` does, and has its checks. */

import { Component } from "preact";
import { Actions } from "./actions.js";
import { Checks } from "./checks.js";
import { ageText, listText } from "./format.js";
import { html, prose } from "./html.js";
import { ask, failureOf } from "./requests.js";

/** The maximum number of lines of the member's history that are shown. */
const LINES_MAX = 8;

/**
 * @typedef {object} Props
 * @property {string} name of the member
 * @property {string} status the explanation is fetched again when this changes
 * @property {import("./state.js").Member} member
 *
 * @typedef {object} Line
 * @property {number} ago_ms
 * @property {number} count
 * @property {string} text
 *
 * @typedef {object} Answer
 * @property {string} text
 * @property {string} advice
 * @property {string} traffic whether the member gets traffic, if `text` does not say so
 * @property {readonly string[]} witnesses
 * @property {readonly Line[]} lines
 */

/** @type {Answer} */
const WAITING = {
  text: "Asking the members…",
  advice: "",
  traffic: "",
  witnesses: [],
  lines: [],
};

/** @param {{ verdict: string, advice: string }} further another cause that also applies */
function alsoText({ verdict, advice }) {
  return `Also: ${verdict}. ${advice}`;
}

/** @extends {Component<Props, { answer?: Answer }>} */
export class Why extends Component {
  componentDidMount() {
    this.#ask();
  }

  /** @param {Props} before */
  componentDidUpdate({ name, status }) {
    const { props } = this;
    if (props.name !== name || props.status !== status) this.#ask();
  }

  async #ask() {
    const { name } = this.props;
    /** @type {Answer} */
    let answer;
    try {
      const path = `v1/why/${encodeURIComponent(name)}?all=true`;
      const report = await (await ask(path)).json();
      answer = {
        text: `${report.certain ? "" : "Most likely: "}${report.verdict}.`,
        advice: [
          report.advice,
          ...(report.also ?? []).map(alsoText),
          report.examined ?? "",
        ].join(" "),
        traffic: report.work?.text ? `${report.work.text}.` : "",
        witnesses: report.witnesses,
        lines: report.timeline.slice(-LINES_MAX),
      };
    } catch (error) {
      const { text } = failureOf(error);
      answer = { ...WAITING, text };
    }
    if (this.props.name === name) this.setState({ answer });
  }

  render() {
    const { name, status, member } = this.props;
    const { text, advice, traffic, witnesses, lines } = this.state.answer ??
      WAITING;
    const checkTags = Object.entries(member.tags)
      .filter(([key]) => /^check(\.|$)/.test(key));
    return html`
      <tr class="why">
        <td colspan="5">
          <${Actions} name=${name} status=${status} />
          <p role="status"><b>${prose(text)}</b></p>
          <p>${prose(`${advice} ${traffic}`)}</p>
          ${member.status === "alive" && html`
            <${Checks} name=${name} version=${`${status} ${checkTags}`} />
          `}
          ${lines.length > 0 && html`<h3>History</h3>`}
          <ol>
            ${lines.map((line) =>
              html`<li key=${line.text}>
                <time>${ageText(line.ago_ms)} ago</time> ${line.text}
                ${line.count > 1 && ` (${line.count} times)`}
              </li>`
            )}
          </ol>
          ${witnesses.length > 0 &&
            html`<p class="note">Seen by ${listText(witnesses)}</p>`}
        </td>
      </tr>
    `;
  }
}
