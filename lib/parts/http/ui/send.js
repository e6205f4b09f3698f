/** The dialog that sends an event or a query. It keeps its fields and its results until "Clear". */

import { Component } from "preact";
import { countText, listText } from "./format.js";
import { html, pure } from "./html.js";
import { Mark } from "./marks.js";
import { Polled } from "./polled.js";
import {
  ask,
  failureOf,
  isOutcomeKnown,
  postOf,
  TOKEN_CHANGE,
} from "./requests.js";
import { streamOf } from "./stream.js";
import { TokenForm } from "./token_form.js";
import { conditionOf, targetsPath, wordsOf } from "./where.js";

/**
 * @typedef {object} Props
 * @property {boolean} isOpen
 * @property {() => void} onClose
 * @property {string | undefined} role the role that the page shows
 * @property {string | undefined} selected the member that the page explains
 *
 * @typedef {object} Answer the result of a member, as `/v1/queries/results` has it
 * @property {string} node
 * @property {string} state or `waiting`
 * @property {string} [output]
 * @property {string} [stderr]
 * @property {string} [error]
 * @property {boolean} [truncated]
 *
 * @typedef {object} Outcome
 * @property {string} text
 * @property {boolean} [hasFailed]
 * @property {boolean} [needsToken]
 * @property {readonly Answer[]} [answers]
 *
 * @typedef {object} Form
 * @property {"event" | "query"} kind
 * @property {string} name
 * @property {string} payload
 * @property {string | undefined} where the members of a query; by default the page's selection
 * @property {AbortController | undefined} sending ends the wait for the outcome
 * @property {Outcome | undefined} event the outcome of the last event
 * @property {Outcome | undefined} query
 */

const TARGETS_MS = 2_000;
/** The same request within this time is a second tap or key press, not a second action. */
const REPEAT_MS = 1_000;

const EMPTY = {
  name: "",
  payload: "",
  where: undefined,
  event: undefined,
  query: undefined,
};

/** @extends {Component<Props, Form>} */
export class SendDialog extends Component {
  /** @type {HTMLDialogElement | null} */
  #dialog = null;

  /** @type {Form} */
  state = { kind: "event", sending: undefined, ...EMPTY };

  #last = { request: "", ms: 0 };

  componentDidMount() {
    addEventListener(TOKEN_CHANGE, () => {
      this.#last.request = "";
      const text = "The page uses this token now. Nothing was sent yet";
      for (const kind of /** @type {const} */ (["event", "query"])) {
        if (this.state[kind]?.needsToken) this.setState({ [kind]: { text } });
      }
    });
  }

  /** @param {Props} before */
  componentDidUpdate(before) {
    if (this.props.isOpen === before.isOpen) return;
    if (this.props.isOpen) this.#dialog?.showModal();
    else this.#dialog?.close();
  }

  /** This event comes late: `s` may have opened the dialog again since Escape. */
  #onClosed = () => this.#dialog?.open || this.props.onClose();

  #where() {
    const { role, selected } = this.props;
    if (this.state.where !== undefined) return this.state.where;
    if (selected !== undefined) return conditionOf("name", selected);
    return role === undefined ? "" : conditionOf("role", role);
  }

  /**
   * Once a query is written, the page's selection no longer changes its members. "All" is kept only
   * when the query is sent, because until then it is only the lack of a selection.
   */
  #keptWhere() {
    const { kind, where } = this.state;
    return where ?? (kind === "query" && this.#where() || undefined);
  }

  /** @param {{ target: HTMLInputElement }} event */
  #edit = ({ target }) =>
    this.setState({
      ...target.name !== "kind" && { where: this.#keptWhere() },
      [target.name]: target.value,
    });

  /** @param {SubmitEvent} event */
  #send = async (event) => {
    event.preventDefault();
    const { kind, payload } = this.state;
    const name = this.state.name.trim();
    const conditions = wordsOf(this.#where());
    const request = JSON.stringify([kind, name, payload, conditions]);
    const { timeStamp: ms } = event;
    if (request === this.#last.request && ms - this.#last.ms < REPEAT_MS) {
      return;
    }
    this.#last = { request, ms };
    const sending = new AbortController();
    /** @type {Outcome} */
    let last = { text: `Sending ${name}…` };
    /** @param {Outcome} outcome */
    const show = (outcome) => this.setState({ [kind]: last = outcome });
    const where = kind === "query" ? this.#where() : this.state.where;
    this.setState({ name, where, sending, [kind]: last });
    try {
      if (kind === "event") {
        await ask("v1/events", postOf({ name, payload }, sending.signal));
        show({ text: `Sent ${name}` });
      } else {
        await runQuery({ name, payload, conditions }, sending.signal, show);
      }
    } catch (error) {
      show(failedOutcome(name, error, last.answers));
    }
    this.setState({ sending: undefined });
  };

  render() {
    const { isOpen, onClose } = this.props;
    const { kind, name, payload, sending, [kind]: outcome } = this.state;
    const where = this.#where();
    return html`
      <dialog
        aria-labelledby="send-title" onCancel=${onClose} onClose=${this
          .#onClosed}
        ref=${(/** @type {HTMLDialogElement | null} */ dialog) => {
          this.#dialog = dialog;
        }}
      >
        <form onSubmit=${this.#send} onInput=${this.#edit}>
          <header>
            <h2 id="send-title">Send to the cluster</h2>
            <button
              type="button" class="quiet" aria-label="Close"
              onClick=${onClose}
            >✕</button>
          </header>
          <fieldset class="toggles">
            <legend class="hidden">What to send</legend>
            ${["event", "query"].map((each) => html`
              <label key=${each}>
                <input
                  type="radio" name="kind" value=${each}
                  checked=${kind === each}
                />${each === "event" ? "Event" : "Query"}
              </label>
            `)}
          </fieldset>
          <label>Name
            <input
              name="name" value=${name} required autofocus
              autocomplete="off" autocapitalize="none"
            />
          </label>
          <label>Payload <textarea name="payload" rows="2" value=${payload} /></label>
          ${kind === "event"
            ? html`<p class="note">An event goes to all members.</p>`
            : html`
              <label>Members
                <input
                  name="where" value=${where}
                  autocomplete="off" autocapitalize="none" spellcheck="false"
                  placeholder="All, or such as role=web dc!=eu, or name=web1|web2"
                />
              </label>
              <${Polled}
                path=${isOpen ? targetsPath(wordsOf(where), false) : undefined}
                everyMs=${TARGETS_MS} draw=${targets}
              />
            `}
          <footer>
            <button
              type="button" disabled=${!sending} onClick=${() =>
                sending?.abort()}
            >Stop waiting</button>
            <button
              type="button" disabled=${!!sending} onClick=${() =>
                this.setState(EMPTY)}
            >Clear</button>
            <button type="submit" class="main" disabled=${!!sending}>
              Send ${kind}
            </button>
          </footer>
          <p role="status" class=${outcome?.hasFailed ? "failed" : ""}>
            ${outcome?.text}
          </p>
          ${sending && html`
            <p class="note">To send more, wait for the results, or press Stop waiting.</p>
          `}
          <${Answers} answers=${outcome?.answers} />
        </form>
        ${outcome?.needsToken && html`<${TokenForm} />`}
      </dialog>
    `;
  }
}

/** @param {import("./polled.js").Latest} latest who would get the query */
function targets({ answer, error, isCurrent }) {
  const { names, warnings = [] } = answer ?? {};
  const count = names?.length > 0
    ? `${countText(names.length, "member")}: ${listText(names)}.`
    : names && "No member matches.";
  return html`
    <p class="note targets">
      ${isCurrent ? error ?? [count, ...warnings].join(" ") : "…"}
    </p>
  `;
}

/**
 * Sends a query, and shows its results as they arrive.
 *
 * @param {{ name: string, payload: string, conditions: string[] }} body
 * @param {AbortSignal} signal
 * @param {(outcome: Outcome) => void} show
 * @throws if the stream ends before the query
 */
async function runQuery(body, signal, show) {
  /** @type {Map<string, Answer>} */
  const answers = new Map();
  const path = "v1/queries/results?stream=true";
  for await (
    const { event, data } of await streamOf(path, postOf(body, signal))
  ) {
    if (event === "done") return show(finalOutcome(body.name, data));
    if (event !== "asked" && event !== "result") continue;
    answers.set(data.node, { state: "waiting", ...data });
    const all = [...answers.values()];
    const count = all.filter(({ state }) => state === "waiting").length;
    const text = `${body.name}: waiting for ${count} of ${all.length}…`;
    show({ text, answers: all });
  }
  throw new Error("The stream has ended early");
}

/**
 * @param {string} name
 * @param {{ ok: boolean, sent: boolean, results: Answer[], away: { name: string }[] }} list
 * @returns {Outcome}
 */
function finalOutcome(name, { ok, sent, results, away }) {
  const good = results.filter(({ state }) => state === "ok");
  const count = sent
    ? `${name}: ${good.length} of ${results.length} succeeded`
    : "No live member matches, so nothing was sent";
  const left = away.length === 0
    ? ""
    : `; not asked, because they just left: ${
      listText(away.map((m) => m.name))
    }`;
  return { text: count + left, hasFailed: !ok, answers: results };
}

/**
 * @param {string} name
 * @param {unknown} error
 * @param {readonly Answer[] | undefined} answers what has arrived before the error
 * @returns {Outcome}
 */
function failedOutcome(name, error, answers) {
  if (isOutcomeKnown(error)) {
    if (!error.problem.sent) return { ...failureOf(error), hasFailed: true };
    // The browser has repeated the request, and the agent cannot give the first answer again.
    answers = [];
  }
  return {
    text: answers === undefined
      ? `It is unknown whether ${name} was sent. Its handlers may have run`
      : `${name} was sent, but some results are unknown. Handlers that have begun go on`,
    hasFailed: true,
    answers: (answers ?? []).map((each) =>
      each.state === "waiting" ? { ...each, state: "unknown" } : each
    ),
  };
}

/** Lists the members that need attention first. */
const Answers = pure(
  (/** @type {Pick<Outcome, "answers">} */ { answers = [] }) => {
    const sorted = answers.toSorted((a, b) =>
      Number(a.state === "ok") - Number(b.state === "ok")
    );
    return html`
      <ul class="answers" tabindex="0" aria-label="Results">
        ${sorted.map((answer) =>
          html`<${AnswerRow} key=${answer.node} answer=${answer} />`
        )}
      </ul>
    `;
  },
);

const AnswerRow = pure((/** @type {{ answer: Answer }} */ { answer }) => {
  const { node, state, output = "", stderr = "", error, truncated } = answer;
  const text = [output, stderr]
    .map((each) => each.trimEnd()).filter((each) => each !== "").join("\n");
  return html`
    <li>
      <${Mark} kind=${{ ok: "ok", waiting: "gap" }[state] ?? "missing"} />
      <b><bdi>${node}</bdi></b> ${state} <i>${error}</i>
      ${truncated && html`<i>${" "}(some output is missing)</i>`}
      ${text !== "" && html`<pre>${text}</pre>`}
    </li>
  `;
});
