/** The timeline: the events that the agent has seen in the cluster, as a chart and a list. */

import { clockText, dayText, listText } from "./format.js";
import { html, pure } from "./html.js";
import { Mark } from "./marks.js";

/**
 * @typedef {import("./state.js").Entry} Entry
 * @typedef {import("./state.js").State} State
 */

/** The maximum number of entries. Older entries are dropped. */
const ENTRIES_MAX = 300;
const CHART_MINUTES = 10;
const BUCKET_MS = 10_000;
const BUCKETS = CHART_MINUTES * 60_000 / BUCKET_MS;
/** A bar of full height stands for this many events. */
const EVENTS_FULL = 4;

/**
 * Returns the end of the chart in whole buckets, so that bars keep their heights as time passes.
 *
 * @param {number} nowMs
 */
export function chartEnd(nowMs) {
  return Math.ceil(nowMs / BUCKET_MS);
}

/**
 * Adds entries. Internal queries have a limit of their own, so that they push out nothing else.
 *
 * @param {readonly Entry[]} entries newest first
 * @param {readonly Entry[]} added oldest first
 */
export function withEntries(entries, added) {
  let [internal, others] = [0, 0];
  return [...added.toReversed(), ...entries].filter(({ isInternal }) =>
    (isInternal ? ++internal : ++others) <= ENTRIES_MAX
  );
}

/**
 * @typedef {Pick<State, "entries" | "eventsError" | "showsInternal"> & { end: number, onToggle():
 *   void }} Props `end` is the end of the chart
 */

export const Timeline = pure((/** @type {Props} */ props) => {
  const { eventsError, showsInternal, end, onToggle } = props;
  const entries = props.entries.filter((each) =>
    showsInternal || !each.isInternal
  );
  let lastDay = "";
  return html`
    <section id="events" class="panel" aria-labelledby="events-title">
      <header>
        <h2 id="events-title">Events</h2>
        <label>
          <input type="checkbox" checked=${showsInternal} onChange=${onToggle} />
          Internal queries
        </label>
      </header>
      <${Chart} entries=${entries} end=${end} />
      ${(entries.length === 0 || eventsError !== undefined) && html`
        <p class="empty">
          ${eventsError ?? "Nothing has happened since the agent started"}.
        </p>
      `}
      <ol tabindex="0" aria-label="Recent events">
        ${entries.map((entry) => {
          const day = entry.ms === undefined ? lastDay : dayText(entry.ms);
          const props = { entry, day: day === lastDay ? undefined : day };
          lastDay = day;
          return html`<${Row} key=${entry.id} ...${props} />`;
        })}
      </ol>
    </section>
  `;
});

const Row = pure(
  (/** @type {{ entry: Entry, day?: string }} */ { entry, day }) => {
    const { ms, kind, names, text } = entry;
    const isCustom = kind === "event" || kind === "query";
    return html`
      ${day && html`<li class="day">${day}, UTC</li>`}
      <li class=${kind}>
        ${ms !== undefined && html`
          <time datetime=${new Date(ms).toISOString()}>${clockText(ms)}</time>
        `}
        <${Mark} kind=${kind} />
        <span>
          ${isCustom && html`<i>${kind}</i>${" "}`}
          <b title=${names.join(", ")}><bdi>${listText(names)}</bdi></b>${" "}
          <span class=${isCustom ? "payload" : ""}><bdi>${text}</bdi></span>
        </span>
      </li>
    `;
  },
);

/**
 * Bars for the last minutes. The list below has the same facts, so screen readers
 * skip it.
 *
 * @param {{ entries: readonly Entry[], end: number }} props
 */
function Chart({ entries, end }) {
  /** @type {Map<number, Entry[]>} */
  const buckets = new Map();
  for (const entry of entries) {
    if (entry.ms === undefined) continue;
    const at = BUCKETS - (end - Math.floor(entry.ms / BUCKET_MS));
    if (at < 0) break;
    buckets.set(at, [...buckets.get(at) ?? [], entry]);
  }
  return html`
    <figure aria-hidden="true">
      <svg viewBox=${`0 0 ${BUCKETS} ${EVENTS_FULL}`} preserveAspectRatio="none">
        ${[...buckets].flatMap(([at, all]) =>
          all.slice(0, EVENTS_FULL).map(({ id, kind }, i) => {
            const position = { x: at + 0.1, y: EVENTS_FULL - i - 0.9 };
            const size = { width: 0.8, height: 0.8 };
            return html`
              <rect key=${id} class=${`tick ${kind}`} ...${position} ...${size} />
            `;
          })
        )}
      </svg>
      <figcaption><span>${CHART_MINUTES} min ago</span><span>now</span></figcaption>
    </figure>
  `;
}
