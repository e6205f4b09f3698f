/**
 * The root component of the dashboard. It uses the public endpoints, so it can only see and do what
 * its token allows:
 *
 *     /v1/events, as a stream ──────────────────────────┐
 *     /v1/members and /v1/roles, every 2 s ─────────────┼─▶ state ──▶ page
 *     /v1/agent, /v1/coordinates, /readyz, /healthz ────┘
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
import { agentMs } from "./clock.js";
import { clockText, dayText, visible } from "./format.js";
import { html, prose } from "./html.js";
import { ClusterMap } from "./map.js";
import { LEVEL_MARKS, Mark } from "./marks.js";
import { Members } from "./members.js";
import { Notices, setNotice } from "./notices.js";
import { Problems } from "./problems.js";
import { ignoreRepeats } from "./repeats.js";
import { Roles } from "./roles.js";
import { SendDialog } from "./send.js";
import { INITIAL, NOTHING_HEARD } from "./state.js";
import { ask, failureOf, TOKEN_CHANGE, useTokenInAddress } from "./requests.js";
import { follow } from "./stream.js";
import { TokenForm } from "./token_form.js";
import { TimelineFormatter } from "./event_text.js";
import { chartEnd, Timeline, withEntries } from "./timeline.js";
import { overallStatusOf, problemsOf } from "./overall_status.js";

/** @typedef {import("./state.js").State} State */

const POLL_MS = 2_000;
/** If a poll takes longer, the page says that it is disconnected. */
const LATE_MS = 6_000;
/** Data is old if the next poll is this much overdue, as after the browser has paused the page. */
const OVERDUE_MS = 8_000;
/** How often a hidden page polls, and how often any page asks for what rarely changes. */
const SLOW_POLL_MS = 10_000;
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
  #formatter = new TimelineFormatter();
  /** The ETag of the members. */
  #tag = "";
  #detailsMs = 0;
  /** Ends the pause between two polls. */
  #wake = () => {};

  componentDidMount() {
    this.#pollForever();
    follow(
      `v1/events?recent=${RECENT_EVENTS}`,
      (message) => this.#onEvent(message),
      (failure) => {
        this.setState({ eventsError: failure?.text });
        if (failure?.needsToken) {
          this.#formatter = new TimelineFormatter();
          this.setState({ entries: [] });
        }
        this.#wake();
      },
    );
    setInterval(() => this.forceUpdate(), 1_000);
    for (const type of [TOKEN_CHANGE, "visibilitychange"]) {
      addEventListener(type, () => {
        this.forceUpdate();
        this.#wake();
      });
    }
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
    const { level, count } = overallStatusOf(this.state, this.#isOld());
    const mark = level === "unknown" ? "… " : count > 0 ? `(${count}) ` : "";
    document.title = `${mark}${visible(this.state.self) || "serf"} · serf`;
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

  async #pollForever() {
    while (true) {
      const woken = Promise.withResolvers();
      this.#wake = () => woken.resolve(undefined);
      const late = setTimeout(this.#fail, LATE_MS);
      await this.#poll().catch(this.#fail);
      clearTimeout(late);
      setTimeout(woken.resolve, pollPauseMs());
      await woken.promise;
    }
  }

  /** @param {unknown} [error] */
  #fail = (error) => {
    const failure = failureOf(error);
    if (failure.needsToken) this.#tag = "";
    this.setState({ failure, ...failure.needsToken && NOTHING_HEARD });
  };

  #isOld() {
    const { failure, heardMs = 0 } = this.state;
    return failure !== undefined ||
      Date.now() - heardMs > pollPauseMs() + OVERDUE_MS;
  }

  /** Changes the state in one step, so that the header and the rows agree. */
  async #poll() {
    const { members: before, report: last } = this.state;
    const known = this.#isOld() ? undefined : before;
    // The page may be paused between an answer and its use.
    const heardMs = Date.now();
    // `examined` costs a query while a member is critical, and a hidden page only counts problems.
    const report = await read(
      document.hidden ? "v1/roles" : "v1/roles/examined",
    );
    const headers = { "if-none-match": this.#tag };
    const answer = await ask("v1/members", {
      headers,
      alsoStatus: 304,
    });
    const list = answer.ok ? await answer.json() : undefined;
    const isSame = JSON.stringify(report) === JSON.stringify(last);
    /** @type {Partial<State>} */
    const changes = { failure: undefined, report: isSame ? last : report };
    // The agent's own checks usually change together with the members or the report.
    if (list || !isSame || Date.now() - this.#detailsMs >= SLOW_POLL_MS) {
      const [agent, coordinates, ready, health] = await Promise.all([
        read("v1/agent"),
        read("v1/coordinates"),
        read("readyz"),
        read("healthz"),
      ]);
      this.#detailsMs = Date.now();
      changes.self = agent.name;
      changes.facts = factsOf(agent);
      changes.checks = [...ready.checks, ...summaryOf(health)];
      changes.coordinates = new Map(Object.entries(coordinates));
    }
    if (list) {
      this.#tag = answer.headers.get("etag") ?? "";
      changes.held = heldOf(list.held);
      changes.members = new Map((list.current ?? list.members).map(
        (/** @type {any} */ each) => [each.name, memberOf(each)],
      ));
      const { members, self = "" } = changes;
      this.#ages.seeMembers(known, members, self, agentMs());
    }
    this.setState({ ...changes, heardMs });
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
    const { failure } = this.state;
    const isOld = this.#isOld();
    const heardMs = this.state.heardMs && agentMs(this.state.heardMs);
    // The ages of old data stand still.
    const nowMs = isOld && heardMs || agentMs();
    const state = { ...this.state, nowMs, members: this.#members() };
    const { report, role } = state;
    const { self, tab, isSending } = state;
    const { members, coordinates, selected, checks, facts } = state;
    const { entries, eventsError } = state;
    const linkText = isOld ? "Waiting" : "Live";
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
      <div class=${isOld ? "app stale" : "app"} data-tab=${tab}>
        <header class="bar">
          <h1>serf <span><bdi>${self}</bdi></span></h1>
          <${OverallStatus} ...${overallStatusOf(state, isOld)} />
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
        ${failure !== undefined &&
          html`<${Disconnected} ...${{ ...failure, heardMs }} />`}
        <nav aria-label="Panels">
          ${TABS.map(([name, title]) => html`
            <button
              key=${name} type="button"
              aria-current=${name === tab ? "page" : "false"}
              onClick=${() => {
                scrollTo(0, 0);
                change({ tab: name });
              }}
            >${title}</button>
          `)}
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
        <${Notices} />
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

function pollPauseMs() {
  return document.hidden ? SLOW_POLL_MS : POLL_MS;
}

/**
 * @param {string} path
 * @returns {Promise<any>}
 */
async function read(path) {
  // An unhealthy agent answers with 503 and a normal report.
  const isProbe = path === "readyz" || path === "healthz";
  return (await ask(path, isProbe ? { alsoStatus: 503 } : {})).json();
}

/**
 * Shows why the page is disconnected, and asks for a token if one is needed.
 *
 * @param {import("./requests.js").Failure & Pick<State, "heardMs">} props
 */
function Disconnected({ text, needsToken, heardMs }) {
  const age = heardMs &&
    `The page shows the state of ${dayText(heardMs)} ${
      clockText(heardMs)
    } UTC.`;
  return html`
    <div class="notice lost">
      <p role="alert">${text}. ${age}</p>
      ${needsToken ? html`<${TokenForm} />` : html`
        <p class="note">
          It tries again by itself. A browser can keep at most five windows of one dashboard live.
        </p>
      `}
    </div>
  `;
}

async function readAddress() {
  const refusal = await useTokenInAddress();
  if (refusal === undefined) return;
  const text = `The page does not use the token in its address. ${refusal}.`;
  setNotice("token", html`<p class="failed">${prose(text)}</p>`);
}

ignoreRepeats();
addEventListener(TOKEN_CHANGE, () => setNotice("token"));
addEventListener("hashchange", readAddress);
await readAddress();
render(html`<${App} />`, document.body);
