/** The dialog that sends an event or a query. */

import { Component } from "preact";
import { countText, listText } from "./format.js";
import { html } from "./html.js";
import { Mark } from "./marks.js";
import { ask, failureOf, TOKEN_CHANGE } from "./requests.js";
import { TokenForm } from "./token_form.js";
import { conditionOf, whereOf } from "./where.js";

/**
 * @typedef {object} Props
 * @property {boolean} isOpen
 * @property {() => void} onClose
 * @property {string | undefined} role the role that the page shows
 * @property {string | undefined} selected the member that the page explains
 *
 * @typedef {object} Answer the result of a member, as `/v1/queries/results` has it
 * @property {string} node
 * @property {string} state
 * @property {string} output
 * @property {string} stderr
 * @property {string} error
 * @property {boolean} truncated
 *
 * @typedef {object} Progress
 * @property {"event" | "query"} kind
 * @property {string} where the members that a query is for
 * @property {string} targets who would get the query, or what is wrong with `where`
 * @property {boolean} isSending
 * @property {string} result
 * @property {boolean} hasFailed
 * @property {boolean} needsToken
 * @property {readonly Answer[]} answers
 */

/** How long after the last keystroke the dialog asks which members would get the query, ms. */
const TYPING_MS = 150;

const NO_RESULT = {
  result: "",
  hasFailed: false,
  needsToken: false,
  answers: [],
};

/** @extends {Component<Props, Progress>} */
export class SendDialog extends Component {
  /** @type {HTMLDialogElement | null} */
  #dialog = null;

  /** @type {ReturnType<typeof setTimeout> | undefined} */
  #timer;

  /** @type {Progress} */
  state = {
    kind: "event",
    where: "",
    targets: "",
    isSending: false,
    ...NO_RESULT,
  };

  componentDidMount() {
    addEventListener(TOKEN_CHANGE, () => {
      if (this.state.needsToken) this.setState(NO_RESULT);
    });
  }

  /** @param {Props} before */
  componentDidUpdate(before) {
    if (this.props.isOpen === before.isOpen) return;
    if (!this.props.isOpen) return this.#dialog?.close();
    const { role, selected } = this.props;
    const where = selected !== undefined
      ? conditionOf("name", selected)
      : role !== undefined
      ? conditionOf("role", role)
      : "";
    // While a query is running, keep its conditions, so that they match the results.
    if (!this.state.isSending) {
      this.setState(NO_RESULT);
      this.#setWhere(where);
    }
    this.#dialog?.showModal();
  }

  /** @param {SubmitEvent} event */
  #send = async (event) => {
    event.preventDefault();
    const fields = new FormData(/** @type {HTMLFormElement} */ (event.target));
    const { name, payload } = Object.fromEntries(fields);
    const { kind, where } = this.state;
    this.setState({ isSending: true, ...NO_RESULT });
    try {
      if (kind === "event") {
        await post("v1/events", { name, payload });
        this.setState({ result: `Sent ${name}` });
      } else {
        const body = { name, payload, where: whereOf(where) };
        this.setState({ result: "Waiting for the results…" });
        this.#show(await (await post("v1/queries/results", body)).json());
      }
    } catch (error) {
      const { needsToken } = failureOf(error);
      this.setState({ result: errorText(error), hasFailed: true, needsToken });
    }
    this.setState({ isSending: false });
  };

  /**
   * Shows the result of each member, failures first.
   *
   * @param {{ ok: boolean, sent: boolean, results: Answer[], away: { name: string }[] }} list
   */
  #show({ ok, sent, results, away }) {
    const good = results.filter(({ state }) => state === "ok");
    const bad = results.filter(({ state }) => state !== "ok");
    const count = sent
      ? `${good.length} of ${results.length} succeeded`
      : "No live member matches, so nothing was sent";
    const left = away.length === 0
      ? ""
      : `; not asked, because they just left: ${
        listText(away.map((m) => m.name))
      }`;
    const answers = [...bad, ...good];
    this.setState({ result: count + left, hasFailed: !ok, answers });
  }

  /** @param {string} where */
  #setWhere(where) {
    this.setState({ where, targets: "…" });
    clearTimeout(this.#timer);
    this.#timer = setTimeout(async () => {
      const targets = await targetsText(where).catch(errorText);
      if (this.state.where === where) this.setState({ targets });
    }, TYPING_MS);
  }

  render() {
    const { onClose } = this.props;
    const { kind, where, isSending, result, hasFailed, answers } = this.state;
    return html`
      <dialog
        aria-labelledby="send-title" onClose=${onClose}
        ref=${(/** @type {HTMLDialogElement | null} */ dialog) => {
          this.#dialog = dialog;
        }}
      >
        <form onSubmit=${this.#send}>
          <header>
            <h2 id="send-title">Send to the cluster</h2>
            <button
              type="button" class="quiet" aria-label="Close"
              onClick=${onClose}
            >✕</button>
          </header>
          <fieldset class="toggles">
            <legend class="hidden">What to send</legend>
            ${/** @type {const} */ (["event", "query"]).map((each) =>
              html`
                <label key=${each}>
                  <input
                    type="radio" name="kind" value=${each} checked=${kind ===
                      each}
                    onChange=${() => this.setState({ kind: each })}
                  />${each === "event" ? "Event" : "Query"}
                </label>
              `
            )}
          </fieldset>
          <label>Name <input name="name" required autocomplete="off" autocapitalize="none" autofocus /></label>
          <label>Payload <textarea name="payload" rows="2"></textarea></label>
          ${kind === "event"
            ? html`<p class="note">An event goes to all members.</p>`
            : html`
              <label>Members
                <input
                  name="where" autocomplete="off" autocapitalize="none" spellcheck="false"
                  placeholder="All, or such as role=web dc!=eu, or name=web1|web2"
                  value=${where}
                  onInput=${(/** @type {any} */ event) =>
                    this.#setWhere(event.target.value)}
                />
              </label>
              <p class="note targets">${this.state.targets}</p>
            `}
          <footer>
            <p role="status" class=${hasFailed ? "failed" : ""}>${result}</p>
            <button type="submit" class="main" disabled=${isSending}>
              Send ${kind}
            </button>
          </footer>
          <${Answers} answers=${answers} />
        </form>
        ${this.state.needsToken && html`<${TokenForm} />`}
      </dialog>
    `;
  }
}

/**
 * Asks the agent which members would get the query.
 *
 * @param {string} where
 */
async function targetsText(where) {
  const parameters = new URLSearchParams(whereOf(where));
  /** @type {{ names: string[], warnings: string[] }} */
  const { names, warnings } =
    await (await ask(`v1/queries/targets?${parameters}`)).json();
  const count = names.length === 0
    ? "No member matches"
    : `${countText(names.length, "member")}: ${listText(names)}`;
  return [count, warnings.join(" ")].filter((text) => text !== "").join(". ");
}

/** @param {unknown} error */
function errorText(error) {
  return error instanceof SyntaxError ? error.message : failureOf(error).text;
}

/**
 * @param {string} path
 * @param {object} body
 */
function post(path, body) {
  return ask(path, {
    method: "POST",
    headers: { "content-type": "application/json" },
    body: JSON.stringify(body),
    // A query ends by its own timeout.
    signal: null,
  });
}

/** @param {Pick<Progress, "answers">} props */
function Answers({ answers }) {
  return answers.length > 0 && html`
    <ul class="answers" tabindex="0" aria-label="Results">
      ${answers.map(({ node, state, output, stderr, error, truncated }) => {
        const text = [
          output,
          stderr,
          truncated ? "(some output is missing)" : "",
        ]
          .map((each) => each.trimEnd()).filter((each) => each !== "").join(
            "\n",
          );
        return html`
          <li key=${node}>
            <${Mark} kind=${state === "ok" ? "ok" : "missing"} />
            <b><bdi>${node}</bdi></b> ${state} <i>${error}</i>
            ${text !== "" && html`<pre>${text}</pre>`}
          </li>
        `;
      })}
    </ul>
  `;
}
