/**
 * The root component of the dashboard. It uses the public endpoints, so it can only see and do what
 * its token allows:
 *
 *     /v1/watch/members, /v1/events ──▶ state ──▶ page
 *     /v1/coordinates, /v1/agent, /readyz, /healthz ──┘
 */

import { Component, render } from "preact";
import { Agent } from "./agent.js";
import { entriesOf, factsOf, heldOf, memberOf, summaryOf } from "./answers.js";
import { countText, visible } from "./format.js";
import { html } from "./html.js";
import { ClusterMap } from "./map.js";
import { Mark } from "./marks.js";
import { Members } from "./members.js";
import { SendDialog } from "./send.js";
import { INITIAL } from "./state.js";
import {
  ask,
  failureOf,
  follow,
  keepToken,
  retry,
  userToken,
} from "./stream.js";
import { Story } from "./story.js";
import { chartEnd, Timeline, withEntries } from "./timeline.js";

/** @typedef {import("./state.js").State} State */

const POLL_INTERVAL_MS = 10_000;
/** All events that an agent keeps in memory. Most of them may be internal queries. */
const RECENT_EVENTS = 1_024;
const TABS = /** @type {const} */ ([
  ["members", "Members"],
  ["map", "Map"],
  ["events", "Events"],
  ["agent", "Agent"],
]);

/** @extends {Component<{}, State>} */
class App extends Component {
  state = INITIAL;
  #story = new Story();

  componentDidMount() {
    follow(
      "v1/watch/members?current=true",
      (message) => this.#onMembers(message),
      (failure) => {
        this.setState({ failure });
        if (failure === undefined) this.#poll();
      },
    );
    follow(
      `v1/events?recent=${RECENT_EVENTS}`,
      (message) => this.#onEvent(message),
      (failure) => this.setState({ eventsError: failure?.text }),
    );
    setInterval(() => this.setState({ nowMs: Date.now() }), 1_000);
    setInterval(() => this.#poll(), POLL_INTERVAL_MS);
    if (document.hidden) this.#poll();
    document.addEventListener("keydown", (event) => this.#onKey(event));
  }

  componentDidUpdate() {
    const failed = this.#count("failed");
    const mark = this.state.failure !== undefined
      ? "… "
      : failed > 0
      ? `(${failed}) `
      : "";
    document.title = `${mark}${visible(this.state.self) || "serf"} · serf`;
  }

  /** @param {import("./stream.js").Message} message */
  #onMembers({ event, data }) {
    if (event === "snapshot") {
      const members = new Map(
        data.members.map((
          /** @type {any} */ each,
        ) => [each.name, memberOf(each)]),
      );
      this.setState({ members, isLoaded: true, held: heldOf(data.held) });
    } else if (event === "put" || event === "delete") {
      this.setState(({ members }) => {
        const next = new Map(members);
        if (event === "put") next.set(data.name, memberOf(data));
        else next.delete(data.name);
        return { members: next };
      });
    } else if (event === "held") {
      this.setState({ held: heldOf(data) });
    }
  }

  /** @param {import("./stream.js").Message} message */
  #onEvent(message) {
    const added = entriesOf(message, this.#story);
    if (added.length === 0) return;
    this.setState(({ entries }) => ({ entries: withEntries(entries, added) }));
  }

  #toggleInternal = () =>
    this.setState(({ showsInternal }) => ({ showsInternal: !showsInternal }));

  /** Polls the endpoints that have no stream. */
  async #poll() {
    if (document.hidden) return await this.#pollHidden();
    try {
      const [agent, ready, health, coordinates] = await Promise.all(
        ["v1/agent", "readyz", "healthz", "v1/coordinates"].map(read),
      );
      this.setState({
        self: agent.name,
        facts: factsOf(agent),
        checks: [...ready.checks, ...summaryOf(health)],
        coordinates: new Map(Object.entries(coordinates)),
      });
    } catch {
      // The stream of members already reports an agent that does not answer.
    }
  }

  /** A hidden page closes its streams. It polls, so that its title still counts failed members. */
  async #pollHidden() {
    try {
      const [agent, list] = await Promise.all(
        ["v1/agent", "v1/members"].map(read),
      );
      const data = { ...list, members: list.current ?? list.members };
      this.#onMembers({ event: "snapshot", id: undefined, data });
      this.setState({ self: agent.name, failure: undefined });
    } catch (error) {
      this.setState({ failure: failureOf(error) });
    }
  }

  /** @param {KeyboardEvent} event */
  #onKey(event) {
    if (event.ctrlKey || event.metaKey || event.altKey) return;
    const target = /** @type {HTMLElement} */ (event.target);
    const isTyping = /^(INPUT|TEXTAREA|SELECT)$/.test(target.tagName);
    const filter = document.getElementById("filter");
    if (event.key === "Escape" && target === filter) {
      this.setState({ filter: "" });
      filter?.blur();
    }
    if (isTyping || document.querySelector("dialog[open]") !== null) return;
    if (event.key === "/") {
      event.preventDefault();
      this.setState({ tab: "members" }, () => filter?.focus());
    }
    if (event.key === "s") {
      event.preventDefault();
      this.setState({ isSending: true });
    }
  }

  /** @param {string} status */
  #count(status) {
    return [...this.state.members.values()]
      .filter((member) => member.status === status).length;
  }

  /** @param {Partial<State>} changes */
  #change = (changes) => this.setState(changes);

  render() {
    const { state } = this;
    const { failure, held, self, tab, isSending, nowMs } = state;
    const { members, coordinates, selected, checks, facts } = state;
    const { entries, eventsError } = state;
    const change = this.#change;
    const map = { coordinates, members, self, selected, change };
    const events = {
      entries,
      eventsError,
      showsInternal: this.state.showsInternal,
      end: chartEnd(nowMs),
      onToggle: this.#toggleInternal,
    };
    return html`
      <div class=${failure === undefined ? "app" : "app stale"} data-tab=${tab}>
        <header class="bar">
          <h1>serf <span><bdi>${self}</bdi></span></h1>
          <p role="status" class="summary">${this.#summary()}</p>
          <p role="status" class=${failure === undefined
            ? "link"
            : "link lost"}>
            ${failure === undefined ? "Live" : "Disconnected"}
          </p>
          <button
            type="button" aria-keyshortcuts="s"
            onClick=${() => this.setState({ isSending: true })}
          >Send…</button>
        </header>
        ${failure !== undefined && html`<${Lost} ...${failure} />`}
        ${held !== undefined && html`
          <p class="notice held" role="status">${heldText(held)}</p>
        `}
        <nav aria-label="Panels">
          ${TABS.map(([name, title]) =>
            html`
              <button
                key=${name} type="button"
                aria-current=${name === tab ? "page" : "false"}
                onClick=${() => change({ tab: name })}
              >${title}</button>
            `
          )}
        </nav>
        <main>
          <${Members} state=${state} change=${change} />
          <div class="side">
            <${ClusterMap} ...${map} />
            <${Agent} ...${{ checks, facts, self }} />
            <${Timeline} ...${events} />
          </div>
        </main>
        <${SendDialog}
          isOpen=${isSending} onClose=${() => change({ isSending: false })}
        />
      </div>
    `;
  }

  #summary() {
    const { members, isLoaded } = this.state;
    if (!isLoaded) return "";
    const failed = this.#count("failed");
    const present = members.size - this.#count("left");
    return failed === 0
      ? html`<${Mark} kind="alive" />${
        countText(present, "member")
      }, none failed`
      : html`<${Mark} kind="failed" />${failed} of ${
        countText(present, "member")
      } failed`;
  }
}

/**
 * @param {string} path
 * @returns {Promise<any>}
 */
async function read(path) {
  // An unhealthy agent answers with 503 and a normal report.
  return (await ask(path, {}, 503)).json();
}

/** @param {import("./state.js").Held} held */
function heldText({ isCold, text }) {
  return isCold
    ? `Programs get no members yet: ${text}.`
    : `The list for programs ${text}.`;
}

/**
 * Shows why the page is disconnected, and asks for a token if one is needed.
 *
 * @param {import("./stream.js").Failure} props
 */
function Lost({ text, needsToken }) {
  if (!needsToken) {
    return html`
      <p class="notice lost" role="alert">
        ${text}. Reconnecting; the page shows the last known state.
      </p>
    `;
  }
  /** @param {SubmitEvent} event */
  const submit = (event) => {
    event.preventDefault();
    retry();
  };
  return html`
    <form class="notice lost" onSubmit=${submit}>
      <p role="alert">${text}.</p>
      <label>Token
        <input
          type="password" autocomplete="off"
          value=${userToken()} onInput=${keepToken}
        />
      </label>
      <button type="submit" class="main">Connect</button>
    </form>
  `;
}

render(html`<${App} />`, document.body);
