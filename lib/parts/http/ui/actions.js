/**
 * The actions in a member's panel, and the dialog that confirms an action. The agent decides which
 * actions are available, and writes all warnings and outcomes; see `routes/actions.ts`.
 */

import { Component } from "preact";
import { listText } from "./format.js";
import { html } from "./html.js";
import { Polled } from "./polled.js";
import {
  ask,
  failureOf,
  HttpStatusError,
  isOutcomeKnown,
  postOf,
} from "./requests.js";
import { streamOf } from "./stream.js";
import { TokenForm } from "./token_form.js";

/**
 * @typedef {"drain" | "undo" | "forget"} Action
 *
 * @typedef {object} Offer
 * @property {Action} action
 * @property {readonly string[]} missing_rights
 * @property {readonly string[]} warnings
 * @property {Pick<Outcome, "text" | "remedies">} [refusal]
 *
 * @typedef {object} Choice what the user has chosen in a panel
 * @property {string} name of the member
 * @property {Offer} offer
 * @property {string} [reason] that of the last attempt
 *
 * @typedef {object} Outcome
 * @property {boolean} hasFailed
 * @property {string} text
 * @property {boolean} [needsToken]
 * @property {readonly string[]} [warnings] after a failure, those that the user must confirm
 * @property {readonly { text: string, code: string }[]} [remedies]
 */

/** The window's event that opens the dialog. Its `detail` is a `Choice`. */
const CHOSEN = "serf-action-chosen";
const OFFERS_MS = 30_000;

const WORDS = {
  drain: {
    label: "Drain",
    question: "Drain",
    effect:
      "Load balancers and DNS send it no new traffic until the drain is undone.",
  },
  undo: {
    label: "Undo drain",
    question: "Undo the drain of",
    effect:
      "Load balancers and DNS send it traffic again if it is healthy, or if no other server is.",
  },
  forget: {
    label: "Forget",
    question: "Forget",
    effect:
      "The members that this agent reaches remove it from their lists, and stop trying to reach it. It returns only if its agent joins again.",
  },
};

/**
 * The buttons in the panel of a member. They are fetched again when `version` changes.
 *
 * @extends {Component<{ name: string, version: string }, { note: string }>}
 */
export class Actions extends Component {
  state = { note: "" };

  /**
   * Opens the dialog with the warnings of the member and the load balancers.
   *
   * @param {Offer} shown
   */
  async #choose(shown) {
    const { name } = this.props;
    this.setState({ note: "Asking the cluster…" });
    /** @type {Offer} */
    const offer = await ask(`${pathOf(name)}?all=true`)
      .then(async (answer) => (await answer.json()).actions)
      .then((/** @type {Offer[]} */ all) =>
        all.find(({ action }) => action === shown.action) ??
          { ...shown, refusal: { text: `${name} has changed meanwhile` } }
      )
      .catch((error) => ({ ...shown, refusal: failureOf(error) }));
    this.setState({ note: "" });
    dispatchEvent(new CustomEvent(CHOSEN, { detail: { name, offer } }));
  }

  /** @param {import("./polled.js").Latest} latest */
  #draw = ({ answer, error }) => {
    /** @type {readonly Offer[]} */
    const offers = answer?.actions ?? [];
    const missing = offers.flatMap((offer) => offer.missing_rights);
    const { note } = this.state;
    // The buttons have no keys, so that the focus stays when one action replaces another.
    return html`
      <div class="actions">
        ${offers.map((offer) => html`
          <button
            type="button" aria-haspopup="dialog" disabled=${missing.length >
              0}
            aria-describedby=${missing.length > 0
              ? "missing-rights"
              : undefined}
            onClick=${() => this.#choose(offer)}
          >${WORDS[offer.action].label}…</button>
        `)}
        ${note !== "" && html`<p role="status">${note}</p>`}
        ${missing.length > 0 && html`
          <p id="missing-rights">${missingScopesText(missing)}</p>
          <${TokenForm} />
        `}
        ${error && html`<p class="error" role="alert">${error}.</p>`}
      </div>
    `;
  };

  render() {
    const { name, version } = this.props;
    const props = { path: pathOf(name), version, everyMs: OFFERS_MS };
    return html`<${Polled} ...${props} draw=${this.#draw} />`;
  }
}

/**
 * Asks for confirmation, performs the action, and shows the outcome. It is not part of the panel,
 * which may disappear meanwhile.
 *
 * @typedef {object} Progress
 * @property {Choice | undefined} choice absent while the dialog is closed
 * @property {string | undefined} waiting what the running action waits for
 * @property {Outcome | undefined} outcome
 * @extends {Component<{}, Progress>}
 */
export class ActionDialog extends Component {
  /** @type {Progress} */
  state = { choice: undefined, waiting: undefined, outcome: undefined };
  /** @type {HTMLDialogElement | null} */
  #dialog = null;
  /**
   * The actions that have ended while the dialog had another one.
   *
   * @type {Progress[]}
   */
  #ended = [];
  /**
   * The running action of each member. A later action makes the outcome of an earlier one obsolete.
   *
   * @type {Map<string, Choice>}
   */
  #running = new Map();

  componentDidMount() {
    addEventListener(CHOSEN, (event) => {
      // An outcome may have opened the dialog while the panel asked the cluster.
      if (this.#dialog?.open && this.state.outcome) {
        this.#ended.push(this.state);
      }
      const choice = /** @type {CustomEvent<Choice>} */ (event).detail;
      const { refusal } = choice.offer;
      const outcome = refusal && { hasFailed: true, ...refusal };
      // An action that still waits goes on, and shows its outcome later.
      this.setState({ choice, waiting: undefined, outcome }, this.#show);
    });
  }

  #show = () => {
    if (!this.#dialog?.open) this.#dialog?.showModal();
  };

  #onClose = () => {
    if (this.state.waiting || this.#dialog?.open) return;
    const ended = this.#ended.shift();
    if (ended !== undefined) return this.setState(ended, this.#show);
    this.setState({ choice: undefined }, () => {
      // The browser returns the focus to the button, unless its row has moved or is gone.
      if (document.activeElement !== document.body) return;
      const next = document.querySelector(".actions > button") ??
        document.querySelector("#members tbody button");
      /** @type {HTMLElement | null} */ (next)?.focus();
    });
  };

  /** @param {SubmitEvent} event */
  #act = async (event) => {
    event.preventDefault();
    const { choice, waiting } = this.state;
    if (choice === undefined || waiting) return;
    const fields = new FormData(/** @type {HTMLFormElement} */ (event.target));
    const reason = String(fields.get("reason") ?? "").trim();
    this.setState(
      { waiting: "Waiting for the cluster…", outcome: undefined },
      this.#focusClose,
    );
    const { name } = choice;
    this.#running.set(name, choice);
    this.#ended = this.#ended.filter((each) => each.choice?.name !== name);
    const isShown = () => this.state.choice === choice;
    const outcome = await carryOut(
      choice,
      reason,
      (text) => isShown() && this.setState({ waiting: `Waiting: ${text}…` }),
    );
    if (this.#running.get(name) !== choice) return;
    this.#running.delete(name);
    // The next attempt confirms the warnings that the dialog shows now.
    const { warnings = choice.offer.warnings } = outcome;
    const next = { ...choice, reason, offer: { ...choice.offer, warnings } };
    // The outcome appears even if the user has closed the dialog meanwhile.
    const ended = { choice: next, waiting: undefined, outcome };
    if (isShown() || !this.state.choice) this.setState(ended, this.#show);
    else this.#ended.push(ended);
  };

  #focusClose = () => document.getElementById("action-close")?.focus();

  render() {
    return html`
      <dialog
        class="action" aria-labelledby="action-title"
        aria-describedby="action-status" onClose=${this.#onClose}
        ref=${(/** @type {HTMLDialogElement | null} */ dialog) => {
          this.#dialog = dialog;
        }}
      >${this.state.choice && this.#form(this.state.choice)}</dialog>
    `;
  }

  /** @param {Choice} choice */
  #form({ name, reason = "", offer: { action, warnings } }) {
    const { waiting, outcome } = this.state;
    const isActing = waiting !== undefined;
    const { label, question, effect } = WORDS[action];
    const isDone = outcome?.hasFailed === false;
    const isAsking = !isActing && outcome === undefined;
    return html`
      <form key=${`${action} ${name}`} onSubmit=${this.#act}>
        <h2 id="action-title">
          ${question} <bdi>${name}</bdi>${isAsking && "?"}
        </h2>
        <div id="action-status" role="status">
          ${isAsking && html`<p>${effect}</p>`}
          ${isActing && html`<p>${waiting}</p>`}
          ${outcome && html`<${Result} ...${outcome} />`}
          <${Warnings} texts=${warnings} />
        </div>
        ${action === "drain" && !isDone && html`
          <label>Reason (optional)
            <input
              name="reason" defaultValue=${reason} autocomplete="off"
              readonly=${isActing}
            />
          </label>
        `}
        <footer>
          <button
            id="action-close" type="button" onClick=${() =>
              this.#dialog?.close()}
          >${isAsking ? "Cancel" : "Close"}</button>
          ${!isDone && html`
            <button type="submit" class="main" disabled=${isActing}>
              ${outcome === undefined
                ? label
                : outcome.warnings?.length
                ? `${label} anyway`
                : "Try again"}
            </button>
          `}
        </footer>
      </form>
      ${outcome?.needsToken && html`<${TokenForm} />`}
    `;
  }
}

/** @param {Outcome} props */
function Result({ hasFailed, text, remedies = [] }) {
  return html`
    <p class=${hasFailed ? "failed" : ""}><b>${text}.</b></p>
    ${remedies.map(({ text, code }) =>
      html`<p key=${code}>${text}: <code>${code}</code></p>`
    )}
  `;
}

/** @param {{ texts: readonly string[] }} props */
function Warnings({ texts }) {
  return texts.map((text) =>
    html`<p key=${text} class="caution">Warning: ${text}.</p>`
  );
}

/** @param {string} name of a member */
function pathOf(name) {
  return `v1/members/${encodeURIComponent(name)}/actions`;
}

/** @param {readonly string[]} missing */
function missingScopesText(missing) {
  const noun = missing.length === 1 ? "scope" : "scopes";
  return `Needs the ${noun} ${
    listText(missing)
  }. A token for it must also allow read.`;
}

/**
 * @param {Choice} choice
 * @param {string} reason
 * @param {(text: string) => void} onWait
 * @returns {Promise<Outcome>}
 */
async function carryOut({ name, offer: { action, warnings } }, reason, onWait) {
  const path = `${pathOf(name)}?stream=true`;
  const body = { action, reason, accepted_warnings: warnings };
  try {
    for await (const { event, data } of await streamOf(path, postOf(body))) {
      if (event === "waiting") onWait(data.text);
      if (event === "done") return { ...data, hasFailed: false };
      if (event === "failed") throw new HttpStatusError(data.status, data);
    }
  } catch (error) {
    if (isOutcomeKnown(error)) {
      return { ...error.problem, ...failureOf(error), hasFailed: true };
    }
  }
  const text =
    "The agent does not answer. It is unknown whether the action was carried out";
  return { text, hasFailed: true };
}
