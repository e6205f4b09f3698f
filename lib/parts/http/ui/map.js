/** Draws the map of the cluster. `layout.js` computes the positions from network coordinates. */

import { moveFocus } from "./arrows.js";
import { rttText } from "./format.js";
import { html, pure } from "./html.js";
import { Shape } from "./marks.js";
import { hasDistance, layoutAround, rttMsOf } from "./layout.js";

/**
 * @typedef {import("./layout.js").Coordinate} Coordinate
 * @typedef {import("./layout.js").Position} Position
 * @typedef {import("./state.js").State} State
 */

const WIDTH = 440;
const HEIGHT = 312;
/** The distance of the farthest member from the centre, in SVG units. */
const RADIUS = 145;
const CHARACTER_WIDTH = 6.2;
/** The maximum number of members on the map. The nearest ones are shown. */
const MEMBERS_MAX = 300;

/**
 * @typedef {Pick<State, "coordinates" | "members" | "self" | "selected"> & {
 *   change: (changes: Partial<State>) => void,
 * }} MapProps
 */

export const ClusterMap = pure((/** @type {MapProps} */ props) => {
  const { coordinates, members, self, selected, change } = props;
  const middle = selected !== undefined && coordinates.has(selected) &&
      hasDistance(members.get(selected))
    ? selected
    : self;
  const isKnown = coordinates.has(middle) && coordinates.size > 1;
  const goBack = () => change({ selected: undefined });
  const drawing = { coordinates, members, middle, change };
  return html`
    <section id="map" class="panel" aria-labelledby="map-title">
      <header>
        <h2 id="map-title">Map</h2>
        <p class="note">
          ${isKnown && html`Round trip times from <b><bdi>${middle}</bdi></b>`}
        </p>
        ${middle !== self && html`
          <button type="button" onClick=${goBack}>Back to this agent</button>
        `}
      </header>
      ${isKnown
        ? html`<${Drawing} ...${drawing} />`
        : html`<p class="empty">${UNKNOWN}</p>`}
    </section>
  `;
});

const UNKNOWN = "The map appears when this agent has measured other members.";

/**
 * @param {Pick<State, "coordinates" | "members"> & {
 *   middle: string, change: (changes: Partial<State>) => void,
 * }} props
 */
function Drawing({ coordinates, members, middle, change }) {
  const centre = /** @type {Coordinate} */ (coordinates.get(middle));
  const nearest = [...coordinates]
    .filter(([name]) => hasDistance(members.get(name)))
    .sort(([, a], [, b]) => rttMsOf(centre, a) - rttMsOf(centre, b))
    .slice(0, MEMBERS_MAX);
  const known = new Map(nearest).set(middle, centre);
  const { positions, circles, radiusOf } = layoutAround(known, middle);
  const taken = positions.map(({ x, y }) =>
    boxAround(x * RADIUS, y * RADIUS, 6)
  );
  const circleLabels = circles.map((ms) =>
    circleLabel(radiusOf(ms) * RADIUS, taken)
  );
  // The member in the centre, and members with a problem, get their labels first.
  const isQuiet = (/** @type {Position} */ { name }) =>
    name !== middle && members.get(name)?.kind === "alive";
  const labels = labelsOf(
    [...positions].sort((a, b) => Number(isQuiet(a)) - Number(isQuiet(b))),
    taken,
  );
  return html`
    <svg
      class="map" role="group" onKeyDown=${moveFocus}
      aria-label="Members by distance"
      viewBox=${`${-WIDTH / 2} ${-HEIGHT / 2} ${WIDTH} ${HEIGHT}`}
    >
      ${circles.map((ms, i) => html`
        <g key=${ms} class="ring">
          <circle r=${radiusOf(ms) * RADIUS} />
          <text x=${circleLabels[i]?.x} y=${circleLabels[i]
            ?.y}>${ms} ms</text>
        </g>
      `)}
      ${positions.map((position, index) => {
        const { name } = position;
        const kind = members.get(name)?.kind ?? "alive";
        const label = labels.get(name);
        const isMiddle = name === middle;
        const spot = { position, index, kind, label, isMiddle, change };
        return html`<${Spot} key=${name} ...${spot} />`;
      })}
    </svg>
  `;
}

/**
 * A member on the map.
 *
 * @param {{
 *   position: Position, index: number, kind: string, isMiddle: boolean,
 *   label: { text: string } & typeof RIGHT | undefined,
 *   change: (changes: Partial<State>) => void,
 * }} props
 */
function Spot({ position, index, kind, label, isMiddle, change }) {
  const { name, rttMs, x, y } = position;
  const distance = isMiddle ? "" : `, ${rttText(rttMs)}`;
  const choose = () => change({ selected: name });
  return html`
    <g
      class=${isMiddle ? "place middle" : "place"}
      transform=${`translate(${x * RADIUS} ${y * RADIUS})`}
      role="button" tabindex=${index === 0 ? 0 : -1}
      aria-label=${`${name}, ${kind}${distance}`}
      onClick=${choose}
      onKeyDown=${(/** @type {KeyboardEvent} */ event) => {
        if (event.key !== "Enter" && event.key !== " ") return;
        event.preventDefault();
        choose();
      }}
    >
      <title>${`${name}${distance}`}</title>
      <circle class="target" r="11" />
      <${Shape} kind=${kind} />
      ${label !== undefined && html`
        <text x=${label.x} y=${label.y} text-anchor=${label.anchor}>
          ${label.text}
        </text>
      `}
    </g>
  `;
}

/** The possible positions of a label, relative to its member. */
const RIGHT = { x: 9, y: 4, anchor: "start" };
const LEFT = { x: -9, y: 4, anchor: "end" };
const ABOVE = { x: 0, y: -10, anchor: "middle" };
const BELOW = { x: 0, y: 18, anchor: "middle" };

/**
 * @param {number} x
 * @param {number} y
 * @param {number} size half the width of the box
 */
function boxAround(x, y, size) {
  return { left: x - size, right: x + size, top: y - 5.5, bottom: y + 5.5 };
}

/** @typedef {ReturnType<typeof boxAround>} Box */

/**
 * @param {Box} box
 * @param {readonly Box[]} taken
 */
function isFree(box, taken) {
  return taken.every((other) =>
    box.left > other.right || box.right < other.left ||
    box.top > other.bottom || box.bottom < other.top
  );
}

/**
 * Finds a free position for the label of a distance circle, starting at its lower right.
 *
 * @param {number} radius
 * @param {Box[]} taken the occupied boxes; the label's box is added
 */
function circleLabel(radius, taken) {
  const spots = Array.from({ length: 16 }, (_, i) => {
    const angle = (i + 2) * Math.PI / 8;
    return { x: radius * Math.cos(angle), y: radius * Math.sin(angle) };
  });
  const spot = spots.find(({ x, y }) => isFree(boxAround(x, y, 18), taken)) ??
    /** @type {{ x: number, y: number }} */ (spots[0]);
  taken.push(boxAround(spot.x, spot.y, 18));
  return { x: spot.x, y: spot.y + 3 };
}

/**
 * Positions the members' labels so that they cover nothing. A member whose label does not fit has
 * its name only in the tooltip.
 *
 * @param {readonly Position[]} positions
 * @param {Box[]} taken the occupied boxes; the labels' boxes are added
 */
function labelsOf(positions, taken) {
  /** @type {Map<string, { text: string } & typeof RIGHT>} */
  const labels = new Map();
  for (const { name, x, y } of positions) {
    const letters = [...name];
    const text = letters.length > 18
      ? `${letters.slice(0, 17).join("")}…`
      : name;
    const width = text.length * CHARACTER_WIDTH;
    const sides = x < 0
      ? [LEFT, RIGHT, ABOVE, BELOW]
      : [RIGHT, LEFT, ABOVE, BELOW];
    for (const side of sides) {
      const shift =
        { start: width / 2, end: -width / 2, middle: 0 }[side.anchor];
      const box = boxAround(
        x * RADIUS + side.x + (shift ?? 0),
        y * RADIUS + side.y - 4,
        width / 2,
      );
      const isInside = box.left > -WIDTH / 2 && box.right < WIDTH / 2 &&
        box.top > -HEIGHT / 2 && box.bottom < HEIGHT / 2;
      if (!isInside || !isFree(box, taken)) continue;
      taken.push(box);
      labels.set(name, { text, ...side });
      break;
    }
  }
  return labels;
}
