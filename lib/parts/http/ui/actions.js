/**
 * The actions in a member's panel, and the dialog that confirms an action. The agent decides which
 * actions are available, and writes all warnings and outcomes; see `routes/actions.ts`.
 */

import { Component } from "preact";
import { listText } from "./format.js";
import { html } from "./html.js";
import { ask, failureOf, TOKEN_CHANGE } from "./requests.js";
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
 * @typedef {object} Offers
 * @property {readonly Offer[]} actions
 *
 * @typedef {object} Choice what the user has chosen in a panel
 * @property {string} name of the member
 * @property {Offer} offer
 *
 * @typedef {object} Outcome
 * @property {boolean} hasFailed
 * @property {string} text
 * @property {readonly string[]} [warnings]
 * @property {readonly { text: string, code: string }[]} [remedies]
 */

/** The window's event that opens the dialog. Its `detail` is a `Choice`. */
const CHOSEN = "serf-action-chosen";
/** The window's event after an action, which may have changed the available actions. */
const FINISHED = "serf-action-finished";

const OFFERS_TIMEOUT_MS = 20_000;
/** Longer than the agent waits for a member that does not answer. */
const ACTION_TIMEOUT_MS = 60_000;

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
      "Load balancers and DNS send it traffic again if it is healthy, or if too few other servers are.",
  },
  forget: {
    label: "Forget",
    question: "Forget",
    effect:
      "All members remove it from their lists, and stop trying to reach it. It returns only if its agent joins again.",
  },
};

/**
 * The buttons in the panel of a member. They are fetched again when `status` changes.
 *
 * @typedef {{ name: string, status: string }} Props
 * @typedef {{ offers: Offers | undefined, error: string, isAsking: boolean }} Loaded
 * @extends {Component<Props, Loaded>}
 */
export class Actions extends Component {
  /** @type {Loaded} */
  state = { offers: undefined, error: "", isAsking: false };
  /** Counts the requests, so that a late answer does not replace a newer one. */
  #requests = 0;

  componentDidMount() {
    addEventListener(FINISHED, this.#reload);
    addEventListener(TOKEN_CHANGE, this.#reload);
    this.#load();
  }

  componentWillUnmount() {
    removeEventListener(FINISHED, this.#reload);
    removeEventListener(TOKEN_CHANGE, this.#reload);
    this.#requests++;
  }

  /** @param {Props} before */
  componentDidUpdate({ name, status }) {
    if (this.props.name !== name) this.setState({ offers: undefined });
    if (this.props.name !== name || this.props.status !== status) this.#load();
  }

  #reload = () => this.#load();

  /**
   * Fetches and shows the available actions. Returns them, or `undefined` after an error.
   *
   * @param {boolean} asksAll whether the agent asks the member and the load balancers
   */
  async #load(asksAll = false) {
    const request = ++this.#requests;
    try {
      const signal = AbortSignal.timeout(OFFERS_TIMEOUT_MS);
      const path = pathOf(this.props.name) + (asksAll ? "?all=true" : "");
      /** @type {Offers} */
      const offers = await (await ask(path, { signal })).json();
      if (request === this.#requests) this.setState({ offers, error: "" });
      return offers;
    } catch (error) {
      const { text } = failureOf(error);
      if (request === this.#requests) this.setState({ error: `${text}.` });
      return undefined;
    }
  }

  /**
   * Opens the dialog with fresh warnings, because other members may have failed meanwhile.
   *
   * @param {Action} action
   */
  async #choose(action) {
    const { name } = this.props;
    this.setState({ isAsking: true });
    const offer = (await this.#load(true))?.actions
      .find((each) => each.action === action);
    this.setState({ isAsking: false });
    if (offer?.missing_rights.length !== 0) return;
    const detail = { name, offer };
    dispatchEvent(new CustomEvent(CHOSEN, { detail }));
  }

  render() {
    const { offers, error, isAsking } = this.state;
    const actions = offers?.actions ?? [];
    const missing = actions.flatMap((offer) => offer.missing_rights);
    // The buttons have no keys, so that the focus stays when one action replaces another.
    return html`
      <div class="actions">
        ${actions.map(({ action, missing_rights: { length } }) =>
          html`
            <button
              type="button" aria-haspopup="dialog" disabled=${length > 0}
              aria-describedby=${length > 0 ? "missing-rights" : undefined}
              onClick=${() => this.#choose(action)}
            >${WORDS[action].label}…</button>
          `
        )}
        ${isAsking && html`<p role="status">Asking the cluster…</p>`}
        ${missing.length > 0 && html`
          <p id="missing-rights">${missingScopesText(missing)}</p>
          <${TokenForm} />
        `}
        ${error !== "" && html`<p class="error" role="alert">${error}</p>`}
      </div>
    `;
  }
}

/**
 * Asks for confirmation, performs the action, and shows the outcome. It is not part of the panel,
 * which may disappear meanwhile.
 *
 * @typedef {object} Progress
 * @property {Choice | undefined} choice absent while the dialog is closed
 * @property {boolean} isActing
 * @property {Outcome | undefined} outcome
 * @extends {Component<{}, Progress>}
 */
export class ActionDialog extends Component {
  /** @type {Progress} */
  state = { choice: undefined, isActing: false, outcome: undefined };
  /** @type {HTMLDialogElement | null} */
  #dialog = null;

  componentDidMount() {
    addEventListener(CHOSEN, (event) => {
      // The dialog shows one action until its outcome is known.
      if (this.state.isActing) return this.#show();
      const choice = /** @type {CustomEvent<Choice>} */ (event).detail;
      const { refusal } = choice.offer;
      const outcome = refusal && { hasFailed: true, ...refusal };
      this.setState({ choice, outcome }, this.#show);
    });
  }

  #show = () => {
    if (!this.#dialog?.open) this.#dialog?.showModal();
  };

  #onClose = () => {
    if (this.state.isActing || this.#dialog?.open) return;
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
    const { choice, isActing } = this.state;
    if (choice === undefined || isActing) return;
    const fields = new FormData(/** @type {HTMLFormElement} */ (event.target));
    const reason = String(fields.get("reason") ?? "").trim();
    this.setState({ isActing: true, outcome: undefined }, this.#focusClose);
    const outcome = await carryOut(choice, reason);
    // The outcome appears even if the user has closed the dialog meanwhile.
    this.setState({ isActing: false, outcome }, this.#show);
    dispatchEvent(new Event(FINISHED));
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
  #form({ name, offer: { action, warnings } }) {
    const { isActing, outcome } = this.state;
    const { label, question, effect } = WORDS[action];
    const isDone = outcome?.hasFailed === false;
    const isAsking = !isActing && outcome === undefined;
    return html`
      <form onSubmit=${this.#act}>
        <h2 id="action-title">
          ${question} <bdi>${name}</bdi>${isAsking && "?"}
        </h2>
        <div id="action-status" role="status">
          ${isAsking && html`<p>${effect}</p>`}
          ${isActing && html`<p>Waiting for the cluster…</p>`}
          ${outcome && html`<${Result} ...${outcome} />`}
          <${Warnings} texts=${isDone ? outcome.warnings ?? [] : warnings} />
        </div>
        ${action === "drain" && !isDone && html`
          <label>Reason (optional)
            <input name="reason" autocomplete="off" readonly=${isActing} />
          </label>
        `}
        <footer>
          <button
            id="action-close" type="button" onClick=${() =>
              this.#dialog?.close()}
          >${isAsking ? "Cancel" : "Close"}</button>
          ${!isDone && html`
            <button type="submit" class="main" disabled=${isActing}>
              ${outcome === undefined ? label : "Try again"}
            </button>
          `}
        </footer>
      </form>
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
  return `Needs the ${noun} ${listText(missing)}.`;
}

/**
 * @param {Choice} choice
 * @param {string} reason
 * @returns {Promise<Outcome>}
 */
async function carryOut({ name, offer: { action } }, reason) {
  const unknown = {
    hasFailed: true,
    text:
      "The agent does not answer. It is unknown whether the action was carried out",
  };
  try {
    // A 502 response includes remedies, unless it comes from a proxy.
    const answer = await ask(pathOf(name), {
      method: "POST",
      headers: { "content-type": "application/json" },
      body: JSON.stringify({ action, reason }),
      signal: AbortSignal.timeout(ACTION_TIMEOUT_MS),
    }, 502);
    const { text, warnings, detail, remedies } = await answer.json();
    if (answer.ok) return { hasFailed: false, text, warnings };
    return detail ? { hasFailed: true, text: detail, remedies } : unknown;
  } catch (error) {
    const { status = 500 } = /** @type {{ status?: number }} */ (error);
    return status < 500
      ? { hasFailed: true, text: failureOf(error).text }
      : unknown;
  }
}
