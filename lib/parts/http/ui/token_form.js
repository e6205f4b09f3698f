/** The form that asks for a token, wherever the page lacks a right. */

import { Component } from "preact";
import { html, prose } from "./html.js";
import { TOKEN_CHANGE, tokenAdvice, useToken } from "./requests.js";

/** @extends {Component<{}, { error: string | undefined, isUsed: boolean }>} */
export class TokenForm extends Component {
  /** A good token may also come from another form, or from the address. */
  #dropError = () => this.setState({ error: undefined });

  componentDidMount() {
    addEventListener(TOKEN_CHANGE, this.#dropError);
  }

  componentWillUnmount() {
    removeEventListener(TOKEN_CHANGE, this.#dropError);
  }

  /** @param {SubmitEvent} event */
  #submit = async (event) => {
    event.preventDefault();
    const fields = new FormData(/** @type {HTMLFormElement} */ (event.target));
    const error = await useToken(String(fields.get("token")).trim());
    this.setState({ error, isUsed: error === undefined });
  };

  render() {
    const { error, isUsed } = this.state;
    return html`
      <form class="token" onSubmit=${this.#submit}>
        <p>${prose(tokenAdvice())}</p>
        <input
          name="token" type="password" autocomplete="off" required
          aria-label="Token" placeholder="Token"
        />
        <button type="submit">Use token</button>
        ${error && html`<p class="error" role="alert">${error}.</p>`}
        ${isUsed && html`<p role="status">The page uses this token now.</p>`}
      </form>
    `;
  }
}
