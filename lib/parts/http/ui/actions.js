/**
 * The actions in a member's panel, and the dialog that confirms an action. The agent decides which
 * actions are available, and writes all warnings and outcomes; see `routes/actions.ts`.
 */

import { Component } from "preact";
import { listText } from "./format.js";
import { html } from "./html.js";
import { setNotice } from "./notices.js";
import { Polled } from "./polled.js";
import {
  ask,
  failureOf,
  HttpStatusError,
  isOutcomeKnown,
  postOf,
  TOKEN_CHANGE,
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
 *
 * @typedef {object} Outcome
 * @property {boolean} hasFailed
 * @property {string} text
 * @property {boolean} [needsToken]
 * @property {boolean} [isFinal] whether another attempt would change nothing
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
 * The buttons in the panel of a member, then the rest of the panel, and then a form for the token
 * that they need. They are fetched again when `version` changes.
 *
 * @param {{ name: string, version: string, children: unknown }} props
 */
export function Actions({ name, version, children }) {
  /** @param {import("./polled.js").Latest} latest */
  const draw = ({ answer, error }) => {
    /** @type {readonly Offer[]} */
    const offers = answer?.actions ?? [];
    const missing = offers.flatMap((offer) => offer.missing_rights);
    const isMissing = missing.length > 0;
    /** @param {Offer} offer */
    const choose = (offer) =>
      dispatchEvent(new CustomEvent(CHOSEN, { detail: { name, offer } }));
    // The buttons have no keys, so that the focus stays when one action replaces another.
    return html`
      <div class="actions">
        ${offers.map((offer) => html`
          <button
            type="button" aria-haspopup="dialog" disabled=${isMissing}
            aria-describedby=${isMissing ? "missing-rights" : undefined}
            onClick=${() => choose(offer)}
          >${WORDS[offer.action].label}…</button>
        `)}
        ${isMissing &&
          html`<p id="missing-rights">${missingScopesText(missing)}</p>`}
        ${error && html`<p class="error" role="alert">${error}.</p>`}
      </div>
      ${children}
      ${isMissing && html`<${TokenForm} />`}
    `;
  };
  const props = { path: pathOf(name), version, everyMs: OFFERS_MS, draw };
  return html`<${Polled} ...${props} />`;
}

/**
 * Asks for confirmation, performs the action, and shows the outcome. It is not part of the panel,
 * which may disappear meanwhile. Only the user opens it: an outcome that arrives after it was closed
 * becomes a notice.
 *
 * @typedef {object} Progress
 * @property {Choice | undefined} choice absent while the dialog is closed
 * @property {readonly string[]} warnings those that the next attempt confirms
 * @property {string | undefined} waiting what the dialog waits for
 * @property {Outcome | undefined} outcome
 * @extends {Component<{}, Progress>}
 */
export class ActionDialog extends Component {
  /** @type {Progress} */
  state = {
    choice: undefined,
    warnings: [],
    waiting: undefined,
    outcome: undefined,
  };
  /** @type {HTMLDialogElement | null} */
  #dialog = null;
  /**
   * The running action of each member. A later action makes the outcome of an earlier one obsolete.
   *
   * @type {Map<string, Choice>}
   */
  #running = new Map();

  componentDidMount() {
    addEventListener(
      CHOSEN,
      (event) => this.#open(/** @type {CustomEvent<Choice>} */ (event).detail),
    );
    addEventListener(TOKEN_CHANGE, () => {
      if (this.state.outcome?.needsToken) this.setState({ outcome: undefined });
    });
  }

  /**
   * Opens at once, because later the user may be typing elsewhere.
   *
   * @param {Choice} choice
   */
  async #open(choice) {
    const waiting = "Asking the cluster…";
    this.setState(
      { choice, warnings: [], waiting, outcome: undefined },
      () => this.#dialog?.showModal(),
    );
    const judged = await judge(choice);
    if (this.#shows(choice)) this.setState({ ...judged, waiting: undefined });
  }

  /** @param {Choice} choice */
  #shows(choice) {
    return this.state.choice === choice && this.#dialog?.open;
  }

  #onClose = () => {
    if (this.#dialog?.open) return;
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
    const { choice, warnings, waiting } = this.state;
    if (choice === undefined || waiting) return;
    const fields = new FormData(/** @type {HTMLFormElement} */ (event.target));
    const reason = String(fields.get("reason") ?? "").trim();
    const { name, offer: { action } } = choice;
    this.#running.set(name, choice);
    setNotice(`member ${name}`);
    this.setState(
      { waiting: "Waiting for the cluster…", outcome: undefined },
      () => document.getElementById("action-close")?.focus(),
    );
    const outcome = await carryOut(
      name,
      { action, reason, accepted_warnings: warnings },
      (text) =>
        this.#shows(choice) && this.setState({ waiting: `Waiting: ${text}…` }),
    );
    if (this.#running.get(name) !== choice) return;
    this.#running.delete(name);
    const ended = { outcome, warnings: outcome.warnings ?? warnings };
    const isShown = this.#shows(choice);
    if (isShown) this.setState({ ...ended, waiting: undefined });
    setNotice(
      `member ${name}`,
      !isShown && html`
        <h2>${WORDS[action].question} <bdi>${name}</bdi></h2>
        <${Result} ...${outcome} />
        <${Warnings} texts=${ended.warnings} />
      `,
    );
  };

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
  #form(choice) {
    const { name, offer: { action } } = choice;
    const { warnings, waiting, outcome } = this.state;
    const { label, question, effect } = WORDS[action];
    const isActing = this.#running.get(name) === choice;
    const isAsking = !isActing && outcome === undefined;
    const canAct = !outcome?.isFinal;
    // New warnings get a new box, which is not ticked.
    return html`
      <form key=${`${action} ${name}`} onSubmit=${this.#act}>
        <h2 id="action-title">
          ${question} <bdi>${name}</bdi>${isAsking && "?"}
        </h2>
        <div id="action-status" class="outcome" role="status">
          ${isAsking && html`<p>${effect}</p>`}
          ${waiting && html`<p>${waiting}</p>`}
          ${outcome && html`<${Result} ...${outcome} />`}
          <${Warnings} texts=${warnings} />
        </div>
        ${action === "drain" && canAct && html`
          <label>Reason (optional)
            <input name="reason" autocomplete="off" readonly=${isActing} />
          </label>
        `}
        ${warnings.length > 0 && canAct && html`
          <label key=${warnings.join()} class="confirm">
            <input type="checkbox" required disabled=${isActing} />${label} anyway
          </label>
        `}
        <footer>
          <button
            id="action-close" type="button" onClick=${() =>
              this.#dialog?.close()}
          >${isAsking ? "Cancel" : "Close"}</button>
          ${canAct && html`
            <button type="submit" class="main" disabled=${!!waiting}>${label}</button>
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
 * Asks the member and the load balancers for their warnings.
 *
 * @param {Choice} choice
 * @returns {Promise<Pick<Progress, "warnings" | "outcome">>}
 */
async function judge({ name, offer: shown }) {
  try {
    /** @type {{ actions: Offer[] }} */
    const { actions } = await (await ask(`${pathOf(name)}?all=true`)).json();
    const offer = actions.find(({ action }) => action === shown.action);
    if (offer === undefined) {
      throw new HttpStatusError(409, {
        detail: `${name} has changed meanwhile`,
      });
    }
    const { warnings, refusal } = offer;
    return { warnings, outcome: refusal && { ...refusal, hasFailed: true } };
  } catch (error) {
    return { warnings: shown.warnings, outcome: failedOutcome(error) };
  }
}

/**
 * @param {unknown} error
 * @returns {Outcome}
 */
function failedOutcome(error) {
  const { status, problem } = /** @type {HttpStatusError} */ (error);
  // The member is gone, or its state no longer fits the action.
  const isFinal = status === 404 || status === 409 && !problem.warnings;
  return { ...problem, ...failureOf(error), hasFailed: true, isFinal };
}

/**
 * @param {string} name of the member
 * @param {object} body
 * @param {(text: string) => void} onWait
 * @returns {Promise<Outcome>}
 */
async function carryOut(name, body, onWait) {
  const path = `${pathOf(name)}?stream=true`;
  try {
    for await (const { event, data } of await streamOf(path, postOf(body))) {
      if (event === "waiting") onWait(data.text);
      if (event === "done") return { ...data, hasFailed: false, isFinal: true };
      if (event === "failed") throw new HttpStatusError(data.status, data);
    }
  } catch (error) {
    if (isOutcomeKnown(error)) return failedOutcome(error);
  }
  const text =
    "The agent does not answer. It is unknown whether the action was carried out";
  return { text, hasFailed: true };
}
