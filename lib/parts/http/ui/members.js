/** The list of members, with its filter. */

import { moveFocus, tabIndexOf } from "./arrows.js";
import { ageText, countText, rttText } from "./format.js";
import { html, pure } from "./html.js";
import { Mark } from "./marks.js";
import { hasDistance, rttMsOf } from "./layout.js";
import { byStateAndName, severityOf, STATES } from "./states.js";
import { Why } from "./why.js";

/**
 * @typedef {import("./state.js").Member} Member
 * @typedef {import("./state.js").State} State
 */

/** The maximum number of rows shown. Longer lists are slow to draw, and too long to read. */
const ROWS_MAX = 500;

/**
 * The members that match the filter, in the order of the list.
 *
 * @param {readonly Member[]} members
 * @param {Pick<State, "filter" | "hidden">} state
 */
function visibleMembers(members, { filter, hidden }) {
  const words = filter.toLowerCase().split(/\s+/).filter((word) => word !== "");
  return members
    .filter((member) => !hidden.has(member.kind))
    .filter((member) => {
      const text = searchText(member);
      return words.every((word) => text.includes(word));
    })
    .sort((a, b) =>
      byStateAndName({ state: a.kind, name: a.name }, {
        state: b.kind,
        name: b.name,
      })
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

/** @param {Props} props */
export function Members({ state, ages, change }) {
  const { role, filter, hidden } = state;
  const members = [...state.members.values()].filter(({ tags }) =>
    role === undefined || (tags.role ?? "") === role
  );
  const visible = visibleMembers(members, state);
  const hiddenCount = visible.length - ROWS_MAX;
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
          id="filter" type="search" placeholder="Filter by name, address or tag"
          aria-label="Filter members" aria-keyshortcuts="/"
          autocomplete="off" spellcheck="false"
          value=${filter}
          onInput=${(/** @type {any} */ event) =>
            change({ filter: event.target.value })}
        />
        <${Toggles} ...${{ members, hidden, change }} />
      </header>
      <${Table} ...${{ state, ages, change, visible }} />
      ${visible.length === 0 && html`
        <p class="empty">${emptyText(state)}</p>
      `}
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
        ${visible.slice(0, ROWS_MAX).map((member, index) => {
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
          const status = `${member.kind} ${member.traffic}`;
          return html`
            <${Row} key=${name} ...${props} />
            ${name === selected && html`
              <${Why} key=${`why ${name}`} ...${{ name, status, member }} />
            `}
          `;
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

/** @param {State} state */
function emptyText({ members, isLoaded }) {
  if (!isLoaded) return "Waiting for the agent…";
  return members.size === 0
    ? "The agent knows no members yet."
    : "No member matches the filter.";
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
    `since ${new Date(props.sinceMs).toLocaleString()}`;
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
