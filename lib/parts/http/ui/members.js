/** The list of members, with its filter. */

import { Component } from "preact";
import { moveFocus, tabIndexOf } from "./arrows.js";
import { ageText, clockText, countText, dayText, rttText } from "./format.js";
import { html, pure } from "./html.js";
import { Mark } from "./marks.js";
import { hasDistance, rttMsOf } from "./layout.js";
import { Polled } from "./polled.js";
import { byStateAndName, severityOf, STATES } from "./states.js";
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
 * @property {State} state
 * @property {import("./ages.js").Ages} ages
 * @property {(changes: Partial<State>) => void} change
 */

/**
 * A word of the filter with `=` is a condition, which the agent applies. Other words search.
 *
 * @extends {Component<Props>}
 */
export class Members extends Component {
  /** What decides where the selected member's panel is. */
  #place = "";

  /** Brings the panel into view when it opens or moves, or else the note that there is none. */
  componentDidUpdate() {
    const { members, selected, tab } = this.props.state;
    const member = selected === undefined ? undefined : members.get(selected);
    const place = `${tab} ${member?.kind} ${selected}`;
    if (place === this.#place) return;
    this.#place = place;
    if (selected === undefined) return;
    document.querySelector(member ? "tr.selected" : "#members .empty")
      ?.scrollIntoView({ block: "nearest" });
  }

  render() {
    const all = wordsOf(this.props.state.filter);
    const conditions = all.filter((word) => word.includes("="));
    const words = all.filter((word) => !word.includes("="));
    return html`
      <${Polled}
        path=${conditions.length > 0
          ? targetsPath(conditions, true)
          : undefined}
        everyMs=${CONDITIONS_MS}
        draw=${(/** @type {import("./polled.js").Latest} */ latest) =>
          panel(this.props, words, conditions.length > 0 ? latest : undefined)}
      />
    `;
  }
}

/**
 * @param {Props} props
 * @param {readonly string[]} words to search for
 * @param {import("./polled.js").Latest | undefined} targets the agent's answer to the conditions
 */
function panel({ state, ages, change }, words, targets) {
  const { role, filter, hidden, selected, heardMs } = state;
  const members = [...state.members.values()].filter(({ tags }) =>
    role === undefined || (tags.role ?? "") === role
  );
  const names = targets && new Set(targets.answer?.names);
  const matching = members.filter((member) =>
    !hidden.has(member.kind) && (names?.has(member.name) ?? true) &&
    words.every((word) => searchText(member).includes(word.toLowerCase()))
  ).sort(inListOrder);
  const visible = matching.slice(0, ROWS_MAX);
  const hiddenCount = matching.length - visible.length;
  // An open panel stays, also if its member no longer matches.
  const open = selected === undefined ? undefined : state.members.get(selected);
  if (open && !visible.includes(open)) visible.push(open);
  const isCounted = heardMs !== undefined && targets?.isCurrent !== false;
  const count = filter.trim() === ""
    ? ""
    : isCounted
    ? `${matching.length} of ${members.length}`
    : "…";
  const notes = [
    heardMs === undefined && "Waiting for the agent…",
    heardMs && selected !== undefined && !open &&
    `There is no member ${selected}.`,
    isCounted && matching.length === 0 && !targets?.error &&
    "No member matches the filter.",
    ...isCounted ? [targets?.error, ...targets?.answer?.warnings ?? []] : [],
  ].filter(Boolean);
  /** @param {KeyboardEvent} event */
  const leaveFilter = ({ key }) => {
    if (key !== "ArrowDown" && key !== "Enter" || !isCounted) return;
    const first = document.querySelector("tr.member button");
    // Later, so that the key does not also press the button or scroll the page.
    setTimeout(() => /** @type {HTMLElement | null} */ (first)?.focus());
    if (key === "Enter" && matching[0]) change({ selected: matching[0].name });
  };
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
          autocomplete="off" spellcheck="false"
          value=${filter} onKeyDown=${leaveFilter}
          onInput=${(/** @type {any} */ event) =>
            change({ filter: event.target.value })}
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

/** @param {Props & { visible: readonly Member[] }} props */
function Table({ state, ages, visible, change }) {
  const { nowMs, selected, self, coordinates } = state;
  const own = coordinates.get(self);
  /** @param {Member} member */
  const distance = (member) => {
    const { name } = member;
    const other = hasDistance(member) ? coordinates.get(name) : undefined;
    return own === undefined || other === undefined || name === self
      ? ""
      : rttText(rttMsOf(own, other));
  };
  return html`
    <table>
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
        ${visible.flatMap((member, index) => {
          const { name } = member;
          const sinceMs = ages.sinceMsOf(member);
          const props = {
            index,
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
 * @property {number} index in the list
 * @property {Member} member
 * @property {number | undefined} sinceMs when its present kind began, if that is known
 * @property {string} age the time since then
 * @property {string} distance from this agent
 * @property {boolean} isSelf
 * @property {boolean} isSelected
 * @property {(changes: Partial<State>) => void} change
 */

const Row = pure((/** @type {RowProps} */ props) => {
  const { index, member, age, distance, isSelf, isSelected, change } = props;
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
          type="button" tabindex=${tabIndexOf(index)}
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
