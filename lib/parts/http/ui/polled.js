/** Keeps the answer to a request up to date, for as long as the page shows it. */

import { Component } from "preact";
import { agentMs } from "./clock.js";
import { ask, failureOf, isOutcomeKnown, TOKEN_CHANGE } from "./requests.js";

/** The pause before the first repeat, ms. The agent caches what members say for 5 s. */
const FIRST_PAUSE_MS = 6_000;
const ERROR_PAUSE_MS = 2_000;
const WAKERS = [TOKEN_CHANGE, "visibilitychange"];

/**
 * @typedef {object} Latest
 * @property {any} [answer] absent before the first one, and after an error
 * @property {string} [error] the agent's refusal
 * @property {number} atMs when it arrived, on the agent's clock
 * @property {boolean} isCurrent false while it is for an earlier `path` or `version`, and while the
 * agent does not answer
 *
 * @typedef {object} Props
 * @property {string | undefined} path nothing is asked without one
 * @property {string} [version] a change makes it ask at once
 * @property {number} everyMs the pause between two requests
 * @property {(answer: any) => number} [costOf] multiplies the pause after an expensive answer
 * @property {(latest: Latest) => unknown} draw
 */

/** @extends {Component<Props, { key: string, result: Omit<Latest, "isCurrent"> }>} */
export class Polled extends Component {
  state = { key: "", result: { atMs: 0 } };
  /** Ends the running loop. */
  #ending = new AbortController();

  componentDidMount() {
    for (const type of WAKERS) addEventListener(type, this.#restart);
    this.#restart();
  }

  /** @param {Props} before */
  componentDidUpdate(before) {
    if (keyOf(before) !== keyOf(this.props)) this.#restart();
  }

  componentWillUnmount() {
    for (const type of WAKERS) removeEventListener(type, this.#restart);
    this.#ending.abort();
  }

  #restart = async () => {
    this.#ending.abort();
    const { signal } = this.#ending = new AbortController();
    const { path, everyMs, costOf = () => 1 } = this.props;
    const key = keyOf(this.props);
    let pauseMs = Math.min(everyMs, FIRST_PAUSE_MS);
    if (path === undefined) this.setState({ key, result: { atMs: 0 } });
    while (path !== undefined && !signal.aborted && !document.hidden) {
      /** @type {Pick<Latest, "answer" | "error"> | undefined} */
      const result = await ask(path, { signal })
        .then(async (response) => ({ answer: await response.json() }))
        .catch((error) =>
          isOutcomeKnown(error) ? { error: failureOf(error).text } : undefined
        );
      if (signal.aborted) return;
      // Silence says nothing about the subject, so the last result stays.
      this.setState(
        result ? { key, result: { ...result, atMs: agentMs() } } : { key: "" },
      );
      const ms = result?.answer
        ? pauseMs * costOf(result.answer)
        : ERROR_PAUSE_MS;
      await new Promise((resolve) => setTimeout(resolve, ms));
      pauseMs = everyMs;
    }
  };

  render() {
    const { key, result } = this.state;
    const latest = { ...result, isCurrent: key === keyOf(this.props) };
    return /** @type {import("preact").VNode} */ (this.props.draw(latest));
  }
}

/** @param {Props} props */
function keyOf({ path, version }) {
  return `${path} ${version}`;
}
