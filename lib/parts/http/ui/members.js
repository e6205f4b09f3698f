/** The list of members, with its filter. */

import { Component } from "preact";
import { moveFocus } from "./arrows.js";
import { ageText, clockText, countText, dayText, rttText } from "./format.js";
import { html, pure } from "./html.js";
import { Mark } from "./marks.js";
import { hasDistance, rttMsOf } from "./layout.js";
import { isAlone } from "./overall_status.js";
import { Polled } from "./polled.js";
import { byStateAndName, rankOf, severityOf, STATES } from "./states.js";
import { targetsPath, wordsOf } from "./where.js";
import { Why } from "./why.js";

/**
 * @typedef {import("./state.js").Member} Member
 * @typedef {import("./state.js").State} State
 */

/** The maximum number of rows shown. Longer lists are slow to draw, and too long to read. */
const ROWS_MAX = 500;
/** How often the agent is asked which members fulfil the conditions of the filter. */
const CONDITIONS_MS = 2_000;

/**
 * @param {Member} a
 * @param {Member} b
 */
function inListOrder(a, b) {
  return byStateAndName(
    { state: a.kind, name: a.name },
    { state: b.kind, name: b.name },
  );
}

/** @param {Member} member */
function searchText({ name, addr, port, status, kind, traffic, tags }) {
  const pairs = Object.entries(tags).map(([key, value]) => `${key}=${value}`);
  return [name, `${addr}:${port}`, status, kind, traffic, ...pairs].join("\n")
    .toLowerCase();
}

/**
 * @typedef {object} Props
 * @property {State & { nowMs: number }} state `nowMs` is on the agent's clock
 * @property {import("./ages.js").Ages} ages
 * @property {(changes: Partial<State>) => void} change
 */

/**
 * Returns the test for a word of the filter that the page applies itself: a search, or a condition
 * such as `status=critical|failed`, because the agent lacks some words of the Status column.
 *
 * @param {string} word
 * @returns {((member: Member) => boolean) | undefined} `undefined` for any other condition
 */
function testOf(word) {
  if (!word.includes("=")) {
    return (member) => searchText(member).includes(word.toLowerCase());
  }
  const [, not, value = ""] = /^status(!?)=(.*)/.exec(word) ?? [];
  const states = value.split("|");
  if (states.some((state) => rankOf(state) < 0)) return undefined;
  return ({ status, kind }) =>
    (states.includes(status) || states.includes(kind)) === (not === "");
}

/**
 * A word of the filter with `=` is a condition, which the agent applies. Other words search.
 *
 * @extends {Component<Props>}
 */
export class Members extends Component {
  /** What decides where the selected member's panel is. */
  #place = "";
  /**
   * The key, Enter or Down, that leads from the filter to the list as soon as that is complete.
   *
   * @type {string | undefined}
   */
  #pendingKey;

  /** Brings the panel into view when it opens or moves, or else the note that there is none. */
  componentDidUpdate() {
    const { members, selected, tab } = this.props.state;
    const member = selected === undefined ? undefined : members.get(selected);
    const place = `${tab} ${member?.kind} ${selected}`;
    if (place === this.#place) return;
    this.#place = place;
    // A member that is chosen on the map must not scroll the map away.
    if (selected === undefined || document.querySelector("#map :focus")) return;
    document.querySelector(member ? "tr.selected" : "#members .empty")
      ?.scrollIntoView({ block: "nearest" });
  }

  render() {
    const words = wordsOf(this.props.state.filter);
    const conditions = words.filter((word) => !testOf(word));
    const path = conditions.length > 0
      ? targetsPath(conditions, true)
      : undefined;
    return html`
      <${Polled}
        path=${path} everyMs=${CONDITIONS_MS}
        draw=${(/** @type {import("./polled.js").Latest} */ latest) =>
          this.#panel(words, path ? latest : undefined)}
      />
    `;
  }

  /** @param {KeyboardEvent} event */
  #onFilterKey = (event) => {
    if (event.key !== "ArrowDown" && event.key !== "Enter") return;
    // Otherwise the key would also press the member's button, or scroll the page.
    event.preventDefault();
    this.#pendingKey = event.key;
    this.forceUpdate();
  };

  /** @param {readonly Member[]} matching */
  #leaveFilter(matching) {
    const key = this.#pendingKey;
    this.#pendingKey = undefined;
    const words = wordsOf(this.props.state.filter);
    const named = matching.find(({ name }) => words.includes(name));
    const member = key === "Enter" && named || matching[0];
    if (key === undefined || member === undefined) return;
    // This runs while the page is drawn, and needs its rows.
    queueMicrotask(() => {
      const buttons = document.querySelectorAll("tr.member button");
      /** @type {HTMLElement} */ (buttons[matching.indexOf(member)])?.focus();
      if (key === "Enter") this.props.change({ selected: member.name });
    });
  }

  /**
   * @param {readonly string[]} words of the filter
   * @param {import("./polled.js").Latest | undefined} targets the agent's answer to the conditions
   */
  #panel(words, targets) {
    const { state, ages, change } = this.props;
    const tests = words.flatMap((word) => testOf(word) ?? []);
    const { role, filter, hidden, selected, heardMs } = state;
    const members = [...state.members.values()].filter(({ tags }) =>
      role === undefined || (tags.role ?? "") === role
    );
    const names = targets && new Set(targets.answer?.names);
    const matching = members.filter((member) =>
      !hidden.has(member.kind) && (names?.has(member.name) ?? true) &&
      tests.every((test) => test(member))
    ).sort(inListOrder);
    const visible = matching.slice(0, ROWS_MAX);
    const hiddenCount = matching.length - visible.length;
    // An open panel stays, also if its member no longer matches.
    const open = selected === undefined
      ? undefined
      : state.members.get(selected);
    if (open && !visible.includes(open)) visible.push(open);
    const isCounted = heardMs !== undefined && targets?.isCurrent !== false;
    const count = filter.trim() === ""
      ? ""
      : isCounted
      ? `${matching.length} of ${members.length}`
      : "…";
    const notes = [
      (heardMs === undefined || state.failure && !isCounted) &&
      "Waiting for the agent…",
      heardMs && selected !== undefined && !open &&
      `There is no member ${selected}.`,
      isCounted && matching.length === 0 && !targets?.error &&
      "No member matches the filter.",
      isCounted && names?.size === 0 &&
      /=[^\s"'“‘]+ +[^\s=]+( |$)/.test(filter) &&
      'A value with spaces needs quotes: dc="New York".',
      ...isCounted ? [targets?.error, ...targets?.answer?.warnings ?? []] : [],
    ].filter(Boolean);
    if (isCounted) this.#leaveFilter(matching);
    return html`
      <section id="members" class="panel" aria-labelledby="members-title">
        <header>
          <h2 id="members-title">Members</h2>
          ${role !== undefined && html`
            <button
              type="button" class="chosen" title="Show all roles"
              onClick=${() => change({ role: undefined })}
            ><i>role</i> <bdi>${role || "(none)"}</bdi> ✕</button>
          `}
          <input
            id="filter" type="search" placeholder="Search, or role=web dc!=eu"
            aria-label="Filter members" aria-keyshortcuts="/"
            autocomplete="off" autocapitalize="off" spellcheck="false"
            value=${filter} onKeyDown=${this.#onFilterKey}
            onBlur=${() => this.#pendingKey = undefined}
            onInput=${(/** @type {any} */ event) => {
              this.#pendingKey = undefined;
              change({ filter: event.target.value });
            }}
          />
          <output for="filter">${count}</output>
          <${Toggles} ...${{ members, hidden, change }} />
        </header>
        ${notes.length > 0 && html`<p class="empty">${notes.join(" ")}</p>`}
        <${Table} ...${{ state, ages, change, visible }} />
        ${hiddenCount > 0 && html`
          <p class="empty">
            ${countText(hiddenCount, "more member")}: narrow the filter.
          </p>
        `}
      </section>
    `;
  }
}

/** @param {Props & { visible: readonly Member[] }} props */
function Table({ state, ages, visible, change }) {
  const { nowMs, selected, self, coordinates } = state;
  const own = coordinates.get(self);
  // Shift+Tab leads from a panel back to its row.
  const tabStop = visible.find(({ name }) => name === selected) ?? visible[0];
  /** @param {Member} member */
  const distance = (member) => {
    const { name } = member;
    const other = hasDistance(member) ? coordinates.get(name) : undefined;
    return own === undefined || other === undefined || name === self
      ? ""
      : rttText(rttMsOf(own, other));
  };
  return html`
    <table class=${isAlone(state) ? "doubted" : ""}>
      <thead>
        <tr>
          <th scope="col">Name</th>
          <th scope="col">Status</th>
          <th scope="col">Address</th>
          <th scope="col" class="number"
            title="Estimated round trip time from this agent">Distance</th>
          <th scope="col">Tags</th>
        </tr>
      </thead>
      <tbody onKeyDown=${moveFocus}>
        ${visible.flatMap((member) => {
          const { name } = member;
          const sinceMs = ages.sinceMsOf(member);
          const props = {
            isTabStop: member === tabStop,
            member,
            sinceMs,
            age: sinceMs === undefined ? "" : ageText(nowMs - sinceMs),
            distance: distance(member),
            isSelf: name === self,
            isSelected: name === selected,
            change,
          };
          // Both have keys, so that the panel keeps its state when the member moves.
          return [
            html`<${Row} key=${`row ${name}`} ...${props} />`,
            name === selected &&
            html`<${Why} key=${`why ${name}`} ...${{ member, nowMs }} />`,
          ];
        })}
      </tbody>
    </table>
  `;
}

/**
 * Counts the members of each kind. A click hides them.
 *
 * @param {Pick<State, "hidden"> & Pick<Props, "change"> & { members: readonly Member[] }} props
 */
function Toggles({ members, hidden, change }) {
  /** @param {string} kind */
  const toggle = (kind) => {
    const next = new Set(hidden);
    if (!next.delete(kind)) next.add(kind);
    change({ hidden: next });
  };
  return html`
    <div class="toggles" role="group" aria-label="Shown statuses">
      ${STATES.map(({ word: kind, meaning }) => {
        const count = members.filter((member) => member.kind === kind).length;
        return (count > 0 || hidden.has(kind)) && html`
          <button
            key=${kind} type="button"
            aria-pressed=${hidden.has(kind) ? "false" : "true"}
            title=${`${kind}: ${meaning}. Click to hide or show these members`}
            onClick=${() => toggle(kind)}
          ><${Mark} kind=${kind} />${kind} <b>${count}</b></button>
        `;
      })}
    </div>
  `;
}

/**
 * @typedef {object} RowProps
 * @property {boolean} isTabStop
 * @property {Member} member
 * @property {number | undefined} sinceMs when its present kind began, if that is known
 * @property {string} age the time since then
 * @property {string} distance from this agent
 * @property {boolean} isSelf
 * @property {boolean} isSelected
 * @property {(changes: Partial<State>) => void} change
 */

const Row = pure((/** @type {RowProps} */ props) => {
  const { member, age, distance, isSelf, isSelected, change } = props;
  const { name, addr, port, kind, traffic, tags } = member;
  const address = addr.includes(":") ? `[${addr}]:${port}` : `${addr}:${port}`;
  const since = props.sinceMs &&
    `since ${dayText(props.sinceMs)} ${clockText(props.sinceMs)} UTC`;
  /** @param {MouseEvent} event also comes from Enter or Space on the name, with `detail` 0 */
  const select = (event) => {
    const row = /** @type {Node} */ (event.currentTarget);
    const selection = getSelection();
    const isSelectingText = event.detail > 0 && selection?.type === "Range" &&
      selection.containsNode(row, true);
    // The second click of a double click selects a word, and undoes the first.
    if (isSelectingText && event.detail !== 2) return;
    change({ selected: isSelected ? undefined : name });
  };
  const classes = `member ${kind} ${severityOf(kind)}`;
  return html`
    <tr class=${isSelected ? `${classes} selected` : classes} onClick=${select}>
      <th scope="row">
        <button
          type="button" tabindex=${props.isTabStop ? 0 : -1}
          aria-expanded=${isSelected ? "true" : "false"}
          title="Show its checks, and explain its state"
        ><bdi>${name}</bdi></button>
        ${isSelf && html`<span class="self">this agent</span>`}
      </th>
      <td class="status">
        <${Mark} kind=${kind} />${kind}
        <span class="age" title=${since}>${age}</span>
        ${traffic !== "" && html`<span class="traffic">${traffic}</span>`}
      </td>
      <td class="address">${address}</td>
      <td class="number">${distance}</td>
      <td class="tags">
        ${Object.entries(tags).map(([key, value]) =>
          html`<span key=${key}><i>${key}</i> <bdi>${value}</bdi></span>`
        )}
      </td>
    </tr>
  `;
});
