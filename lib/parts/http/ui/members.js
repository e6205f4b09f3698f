/** The list of members, with its filter. */

import { moveFocus, tabIndexOf } from "./arrows.js";
import { ageText, countText, rttText } from "./format.js";
import { html, pure } from "./html.js";
import { Mark } from "./marks.js";
import { rttMsOf } from "./layout.js";
import { Why } from "./why.js";

/**
 * @typedef {import("./state.js").Member} Member
 * @typedef {import("./state.js").State} State
 */

const STATUSES = ["failed", "leaving", "alive", "left"];
/** The sort order of the list. Members that need attention come first. */
const KINDS = [
  "failed",
  "unreachable",
  "critical",
  "leaving",
  "warning",
  "draining",
  "alive",
  "left",
  "none",
];
/** The most rows shown. Longer lists are slow to draw, and nobody reads them. */
const ROWS_MAX = 500;

const NAMES = new Intl.Collator("en", { numeric: true });

/**
 * The members that match the filter, in the order of the list.
 *
 * @param {Pick<State, "members" | "filter" | "hidden">} state
 */
function visibleMembers({ members, filter, hidden }) {
  const words = filter.toLowerCase().split(/\s+/).filter((word) => word !== "");
  return [...members.values()]
    .filter((member) => !hidden.has(member.status))
    .filter((member) => {
      const text = searchText(member);
      return words.every((word) => text.includes(word));
    })
    .sort((a, b) =>
      KINDS.indexOf(a.kind) - KINDS.indexOf(b.kind) ||
      NAMES.compare(a.name, b.name)
    );
}

/** @param {Member} member */
function searchText({ name, addr, port, status, kind, traffic, tags }) {
  const pairs = Object.entries(tags).map(([key, value]) => `${key}=${value}`);
  return [name, `${addr}:${port}`, status, kind, traffic, ...pairs].join("\n")
    .toLowerCase();
}

/** @param {{ state: State, change: (changes: Partial<State>) => void }} props */
export function Members({ state, change }) {
  const { members, filter, hidden } = state;
  const visible = visibleMembers(state);
  const hiddenCount = visible.length - ROWS_MAX;
  return html`
    <section id="members" class="panel" aria-labelledby="members-title">
      <header>
        <h2 id="members-title">Members</h2>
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
      <${Table} ...${{ state, change, visible }} />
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

/**
 * @param {{
 *   state: State, visible: readonly Member[],
 *   change: (changes: Partial<State>) => void,
 * }} props
 */
function Table({ state, visible, change }) {
  const { nowMs, selected, self, coordinates } = state;
  const own = coordinates.get(self);
  /** @param {string} name */
  const distance = (name) => {
    const other = coordinates.get(name);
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
          const { name, sinceMs } = member;
          const props = {
            index,
            member,
            age: ageText(nowMs - sinceMs),
            distance: distance(name),
            isSelf: name === self,
            isSelected: name === selected,
            change,
          };
          const status = `${member.kind} ${member.traffic}`;
          return html`
            <${Row} key=${name} ...${props} />
            ${name === selected && html`
              <${Why} key="why" name=${name} status=${status} />
            `}
          `;
        })}
      </tbody>
    </table>
  `;
}

/**
 * Buttons that hide the members with a status.
 *
 * @param {Pick<State, "members" | "hidden"> & {
 *   change: (changes: Partial<State>) => void,
 * }} props
 */
function Toggles({ members, hidden, change }) {
  /** @param {string} status */
  const toggle = (status) => {
    const next = new Set(hidden);
    if (!next.delete(status)) next.add(status);
    change({ hidden: next });
  };
  return html`
    <div class="toggles" role="group" aria-label="Shown statuses">
      ${STATUSES.map((status) => {
        const count = [...members.values()]
          .filter((member) => member.status === status).length;
        return html`
          <button
            key=${status} type="button" class=${count === 0 ? "none" : ""}
            aria-pressed=${hidden.has(status) ? "false" : "true"}
            onClick=${() => toggle(status)}
          ><${Mark} kind=${status} />${status} <b>${count}</b></button>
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
 * @property {string} age for how long it has had its status
 * @property {string} distance from this agent
 * @property {boolean} isSelf
 * @property {boolean} isSelected
 * @property {(changes: Partial<State>) => void} change
 */

const Row = pure((/** @type {RowProps} */ props) => {
  const { index, member, age, distance, isSelf, isSelected, change } = props;
  const { name, addr, port, kind, traffic, tags, sinceMs } = member;
  const address = addr.includes(":") ? `[${addr}]:${port}` : `${addr}:${port}`;
  const since = `since ${new Date(sinceMs).toLocaleString()}`;
  const select = () => change({ selected: isSelected ? undefined : name });
  return html`
    <tr class=${isSelected ? `${kind} selected` : kind}>
      <th scope="row">
        <button
          type="button" tabindex=${tabIndexOf(index)}
          aria-pressed=${isSelected ? "true" : "false"}
          title="Explain its state, and centre the map on it" onClick=${select}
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
