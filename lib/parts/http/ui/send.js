/** The dialog that sends an event or a query. */

import { Component } from "preact";
import { payloadText } from "./answers.js";
import { countText } from "./format.js";
import { html } from "./html.js";
import { ask, failureOf, keepToken, messagesOf, userToken } from "./stream.js";

/**
 * @typedef {object} Props
 * @property {boolean} isOpen
 * @property {() => void} onClose
 *
 * @typedef {object} Answer
 * @property {string} from
 * @property {string} payload
 *
 * @typedef {object} Progress
 * @property {"event" | "query"} kind
 * @property {boolean} isSending
 * @property {string} result
 * @property {boolean} hasFailed
 * @property {readonly Answer[]} answers
 */

const NO_RESULT = { result: "", hasFailed: false, answers: [] };

/** @extends {Component<Props, Progress>} */
export class SendDialog extends Component {
  /** @type {HTMLDialogElement | null} */
  #dialog = null;

  /** @type {Progress} */
  state = { kind: "event", isSending: false, ...NO_RESULT };

  /** @param {Props} before */
  componentDidUpdate(before) {
    if (this.props.isOpen === before.isOpen) return;
    if (!this.props.isOpen) return this.#dialog?.close();
    this.setState(NO_RESULT);
    this.#dialog?.showModal();
  }

  /** @param {SubmitEvent} event */
  #send = async (event) => {
    event.preventDefault();
    const fields = new FormData(/** @type {HTMLFormElement} */ (event.target));
    const { name, payload } = Object.fromEntries(fields);
    const isEvent = this.state.kind === "event";
    this.setState({ isSending: true, ...NO_RESULT });
    try {
      const answer = await ask(isEvent ? "v1/events" : "v1/queries", {
        method: "POST",
        headers: { "content-type": "application/json" },
        body: JSON.stringify({ name, payload }),
      });
      if (isEvent) this.setState({ result: `Sent ${name}` });
      else await this.#follow(answer, `${name}`);
    } catch (error) {
      this.setState({ result: failureOf(error).text, hasFailed: true });
    }
    this.setState({ isSending: false });
  };

  /**
   * Shows the answers to a query.
   *
   * @param {Response} answer
   * @param {string} name
   */
  async #follow(answer, name) {
    for await (const { event, data } of messagesOf(answer)) {
      if (event === "response") {
        const row = { from: data.from, payload: payloadText(data) };
        this.setState(({ answers }) => ({ answers: [...answers, row] }));
      } else if (event === "done") {
        const result =
          `${data.acked} of ${countText(data.asked, "member")} received ` +
          `${name}, ${data.responses} answered`;
        this.setState({ result });
      }
    }
  }

  render() {
    const { onClose } = this.props;
    const { kind, isSending, result, hasFailed, answers } = this.state;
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
          <label>Token
            <input
              name="token" type="password" autocomplete="off"
              placeholder="Not needed on the agent's own machine, unless it has tokens"
              value=${userToken()} onInput=${keepToken}
            />
          </label>
          <footer>
            <p role="status" class=${hasFailed ? "failed" : ""}>${result}</p>
            <button type="submit" class="main" disabled=${isSending}>
              Send ${kind}
            </button>
          </footer>
          <${Answers} answers=${answers} />
        </form>
      </dialog>
    `;
  }
}

/** @param {Pick<Progress, "answers">} props */
function Answers({ answers }) {
  return answers.length > 0 && html`
    <dl class="answers">
      ${answers.map(({ from, payload }) =>
        html`
          <div key=${from}>
            <dt><bdi>${from}</bdi></dt>
            <dd><bdi>${payload}</bdi></dd>
          </div>
        `
      )}
    </dl>
  `;
}
