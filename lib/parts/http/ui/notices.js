/**
 * Messages that arrive while the user does something else. A notice takes no focus, moves nothing
 * on the page, and stays until it is dismissed.
 */

import { Component } from "preact";
import { html } from "./html.js";

/**
 * One notice for each subject: a member that the user has acted on, or the token.
 *
 * @type {Map<string, unknown>}
 */
const notices = new Map();
let redraw = () => {};

/**
 * @param {string} subject
 * @param {unknown} [content] without it, the notice is removed
 */
export function setNotice(subject, content) {
  if (content) notices.set(subject, content);
  else notices.delete(subject);
  redraw();
}

export class Notices extends Component {
  componentDidMount() {
    redraw = () => this.forceUpdate();
  }

  render() {
    return html`
      <div id="notices" role="log" aria-label="Notices">
        ${[...notices].map(([subject, content]) => html`
          <div key=${subject} class="outcome">
            ${content}
            <button type="button" onClick=${() =>
              setNotice(subject)}>Dismiss</button>
          </div>
        `)}
      </div>
    `;
  }
}
