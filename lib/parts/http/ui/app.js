/**
 * The root component of the dashboard. It uses the public endpoints, so it can only see and do what
 * its token allows:
 *
 *     /v1/watch/members, /v1/events ──────────────────────────▶ state ──▶ page
 *     /v1/roles, /v1/coordinates, /v1/agent, /readyz, /healthz ──┘
 */

import { Component, render } from "preact";
import { ActionDialog } from "./actions.js";
import { choiceOf, hashOf } from "./address.js";
import { Agent } from "./agent.js";
import { Ages } from "./ages.js";
import {
  entriesOf,
  factsOf,
  heldOf,
  memberOf,
  summaryOf,
  withRemarks,
} from "./answers.js";
import { visible } from "./format.js";
import { html } from "./html.js";
import { ClusterMap } from "./map.js";
import { LEVEL_MARKS, Mark } from "./marks.js";
import { Members } from "./members.js";
import { Problems } from "./problems.js";
import { Roles } from "./roles.js";
import { SendDialog } from "./send.js";
import { INITIAL } from "./state.js";
import { ask, failureOf, useTokenInAddress } from "./requests.js";
import { follow } from "./stream.js";
import { TokenForm } from "./token_form.js";
import { TimelineFormatter } from "./event_text.js";
import { chartEnd, Timeline, withEntries } from "./timeline.js";
import { overallStatusOf, problemsOf } from "./overall_status.js";

/** @typedef {import("./state.js").State} State */

const POLL_INTERVAL_MS = 10_000;
const REPORT_INTERVAL_MS = 2_000;
/** If the report takes longer, the page shows the state as unknown. */
const REPORT_TIMEOUT_MS = 10_000;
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
  /** @type {State} */
  state = { ...INITIAL, ...choiceOf(location.hash) };
  #ages = new Ages();
  #isAskingForReport = false;
  #formatter = new TimelineFormatter();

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
    setInterval(
      () => document.hidden || this.#pollReport(),
      REPORT_INTERVAL_MS,
    );
    if (document.hidden) this.#poll();
    addEventListener(
      "hashchange",
      () => this.setState(choiceOf(location.hash)),
    );
    document.addEventListener("keydown", (event) => this.#onKey(event));
  }

  /**
   * @param {{}} _
   * @param {State} before
   */
  componentDidUpdate(_, before) {
    const hash = hashOf(this.state);
    if (hash !== hashOf(before)) {
      history.replaceState(null, "", hash || location.pathname);
    }
    const { level, count } = overallStatusOf(this.state);
    const mark = level === "unknown" ? "… " : count > 0 ? `(${count}) ` : "";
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
      this.#ages.forgetChanges();
      this.setState({ members, isLoaded: true, held: heldOf(data.held) });
    } else if (event === "put" || event === "delete") {
      this.setState(({ members }) => {
        const next = new Map(members);
        if (event === "put") {
          const member = memberOf(data);
          this.#ages.seeChange(members.get(data.name), member, Date.now());
          next.set(data.name, member);
        } else next.delete(data.name);
        return { members: next };
      });
    } else if (event === "held") {
      this.setState({ held: heldOf(data) });
    }
  }

  /** @param {import("./stream.js").Message} message */
  #onEvent(message) {
    this.#ages.seeEvent(message);
    const added = entriesOf(message, this.#formatter);
    if (added.length === 0) return;
    this.setState(({ entries }) => ({ entries: withEntries(entries, added) }));
  }

  #toggleInternal = () =>
    this.setState(({ showsInternal }) => ({ showsInternal: !showsInternal }));

  /** Polls the endpoints that have no stream. */
  async #poll() {
    this.#pollReport();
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

  async #pollReport() {
    if (this.#isAskingForReport) return;
    this.#isAskingForReport = true;
    const signal = AbortSignal.timeout(REPORT_TIMEOUT_MS);
    // `examined` costs a query while a member is critical, and a hidden page only counts problems.
    const path = document.hidden ? "v1/roles" : "v1/roles/examined";
    const report = await ask(path, { signal })
      .then((answer) => answer.json()).catch(() => undefined);
    this.#isAskingForReport = false;
    if (JSON.stringify(report) === JSON.stringify(this.state.report)) return;
    this.setState({ report });
    // The agent's own checks usually change together with the report.
    if (report !== undefined) this.#poll();
  }

  /** A hidden page closes its streams. It polls, so that its title still counts problems. */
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

  /** @type {Pick<State, "members" | "report"> & { result: State["members"] } | undefined} */
  #remarked;

  /** The members with details from the role summaries. Cached until either input changes. */
  #members() {
    const { members, report } = this.state;
    const last = this.#remarked;
    if (last?.members === members && last.report === report) return last.result;
    this.#remarked = { members, report, result: withRemarks(members, report) };
    return this.#remarked.result;
  }

  /** @param {Partial<State>} changes */
  #change = (changes) => this.setState(changes);

  render() {
    const state = { ...this.state, members: this.#members() };
    const { report, role } = state;
    const { failure, self, tab, isSending, nowMs } = state;
    const { members, coordinates, selected, checks, facts } = state;
    const { entries, eventsError } = state;
    // The streams of a frozen agent stay open for longer than its report may take.
    const linkText = report === undefined ? "Waiting" : "Live";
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
          <${OverallStatus} ...${overallStatusOf(state)} />
          <p role="status" class=${failure === undefined
            ? "link"
            : "link lost"}>
            ${failure === undefined ? linkText : "Disconnected"}
          </p>
          <button
            type="button" aria-keyshortcuts="s"
            onClick=${() => this.setState({ isSending: true })}
          >Send…</button>
        </header>
        ${failure !== undefined && html`<${Disconnected} ...${failure} />`}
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
          <${Problems} problems=${problemsOf(state)} change=${change} />
          <${Roles} ...${{ report, role, change }} />
          <${Members} state=${state} ages=${this.#ages} change=${change} />
          <div class="side">
            <${Timeline} ...${events} />
            <${Agent} ...${{ checks, facts, self, report }} />
            <${ClusterMap} ...${map} />
          </div>
        </main>
        <${ActionDialog} />
        <${SendDialog}
          ...${{ role, selected }}
          isOpen=${isSending} onClose=${() => change({ isSending: false })}
        />
      </div>
    `;
  }
}

/** @param {ReturnType<typeof overallStatusOf>} props */
function OverallStatus({ level, text }) {
  return html`
    <p role="status" class=${`summary ${level}`} title=${text}>
      <${Mark} kind=${LEVEL_MARKS[level]} />
      <span>${text}</span>
    </p>
  `;
}

/**
 * @param {string} path
 * @returns {Promise<any>}
 */
async function read(path) {
  // An unhealthy agent answers with 503 and a normal report.
  return (await ask(path, {}, 503)).json();
}

/**
 * Shows why the page is disconnected, and asks for a token if one is needed.
 *
 * @param {import("./requests.js").Failure} props
 */
function Disconnected({ text, needsToken }) {
  if (!needsToken) {
    return html`
      <p class="notice lost" role="alert">
        ${text}. Reconnecting; the page shows the last known state.
      </p>
    `;
  }
  return html`
    <div class="notice lost">
      <p role="alert">${text}.</p>
      <${TokenForm} />
    </div>
  `;
}

addEventListener("hashchange", useTokenInAddress);
await useTokenInAddress();
render(html`<${App} />`, document.body);
