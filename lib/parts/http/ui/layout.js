/**
 * Computes the positions of members on the map.
 *
 * The map shows the cluster as seen from the member in its centre. The distance from the centre is
 * the estimated round trip time, on a logarithmic scale. The direction shows which members are
 * close to each other. It comes from the two principal components of the coordinates.
 *
 * Source of the estimate: `lib/coordinate/coordinate.ts`.
 */

/**
 * @typedef {object} Coordinate
 * @property {readonly number[]} vec seconds
 * @property {number} height seconds
 * @property {number} adjustment seconds
 */

/**
 * @typedef {object} Position
 * @property {string} name
 * @property {number} rttMs from the member in the middle
 * @property {number} x from -1 to 1
 * @property {number} y from -1 to 1
 */

/**
 * The estimated round trip time of two members, ms.
 *
 * @param {Coordinate} a
 * @param {Coordinate} b
 */
export function rttMsOf(a, b) {
  const plain = Math.hypot(...a.vec.map((x, i) => x - (b.vec[i] ?? 0))) +
    a.height + b.height;
  const adjusted = plain + a.adjustment + b.adjustment;
  return 1_000 * (adjusted > 0 ? adjusted : plain);
}

/**
 * Places all members around one of them.
 *
 * @param {ReadonlyMap<string, Coordinate>} coordinates
 * @param {string} middle its name; must have a coordinate
 * @returns {{ positions: Position[], radiusOf: (rttMs: number) => number, circles: number[] }}
 * The circles are round trip times in ms, drawn as a scale.
 */
export function layoutAround(coordinates, middle) {
  const centre = /** @type {Coordinate} */ (coordinates.get(middle));
  const others = [...coordinates].filter(([name]) => name !== middle)
    .map(([name, each]) => ({ name, each, rttMs: rttMsOf(centre, each) }));
  const radiusOf = scaleOf(others.map(({ rttMs }) => rttMs));
  const [first, second] = mainDirections(
    [...coordinates.values()].map(({ vec }) => vec),
  );
  const placed = others.map(({ name, each, rttMs }, i) => {
    const apart = each.vec.map((x, i) => x - (centre.vec[i] ?? 0));
    const [x, y] = [dot(apart, first), dot(apart, second)];
    // A member at the same point as the centre gets an arbitrary but stable direction.
    const angle = Math.hypot(x, y) < 1e-9 ? i * 2.4 : Math.atan2(y, x);
    return { name, rttMs, angle, radius: radiusOf(rttMs) };
  });
  spread(placed);
  const positions = placed.map(({ name, rttMs, angle, radius }) => ({
    name,
    rttMs,
    x: radius * Math.cos(angle),
    y: radius * Math.sin(angle),
  }));
  return {
    positions: [{ name: middle, rttMs: 0, x: 0, y: 0 }, ...positions],
    radiusOf,
    circles: circlesOf(others.map(({ rttMs }) => rttMs), radiusOf),
  };
}

/**
 * A logarithmic scale, on which the farthest member has radius 1.
 *
 * @param {readonly number[]} rtts ms
 * @returns {(rttMs: number) => number}
 */
function scaleOf(rtts) {
  const sorted = [...rtts].sort((a, b) => a - b);
  const farthest = Math.max(sorted.at(-1) ?? 0, 0.01);
  // Stretch short distances, so that near members do not crowd the centre.
  const near = Math.max(
    (sorted[sorted.length >> 2] ?? 0) / 4,
    farthest / 1_000,
  );
  return (rttMs) => Math.log1p(rttMs / near) / Math.log1p(farthest / near);
}

/**
 * Chooses round numbers of milliseconds whose circles are far enough apart to be drawn.
 *
 * @param {readonly number[]} rtts ms
 * @param {(rttMs: number) => number} radiusOf
 */
function circlesOf(rtts, radiusOf) {
  const farthest = Math.max(...rtts, 0.01);
  /** @type {number[]} */
  const circles = [];
  for (let power = -2; power <= 4; power++) {
    for (const digit of [1, 2, 5]) {
      const ms = digit * 10 ** power;
      if (ms > farthest * 1.05) return circles;
      const last = circles.at(-1);
      const inner = last === undefined ? 0 : radiusOf(last);
      if (radiusOf(ms) - inner > 0.2) circles.push(ms);
    }
  }
  return circles;
}

/**
 * Separates overlapping members by rotating them. Their distances from the centre do not change.
 *
 * @param {{ angle: number, radius: number }[]} placed
 */
function spread(placed) {
  const gap = 0.13;
  for (let round = 0; round < 60; round++) {
    let hasMoved = false;
    for (const [i, a] of placed.entries()) {
      for (const b of placed.slice(i + 1)) {
        if (Math.abs(a.radius - b.radius) > gap) continue;
        const radius = Math.max((a.radius + b.radius) / 2, gap);
        const between = b.angle - a.angle;
        // Normalise the angle to the range from -pi to pi.
        const turn = between -
          2 * Math.PI * Math.round(between / (2 * Math.PI));
        const missing = gap / radius - Math.abs(turn);
        if (missing <= 0) continue;
        const step = (turn < 0 ? -missing : missing) / 4;
        a.angle -= step;
        b.angle += step;
        hasMoved = true;
      }
    }
    if (!hasMoved) return;
  }
}

/**
 * Finds the two directions in which points differ most (principal components), by power iteration.
 *
 * @param {readonly (readonly number[])[]} points
 * @returns {[number[], number[]]} of length 1, or 0 if the points do not differ
 */
function mainDirections(points) {
  const size = points[0]?.length ?? 0;
  const mean = Array.from(
    { length: size },
    (_, i) =>
      points.reduce((sum, vec) => sum + (vec[i] ?? 0), 0) / points.length,
  );
  let residuals = points.map((vec) => vec.map((x, i) => x - (mean[i] ?? 0)));
  const directions = [0, 1].map((which) => {
    let direction = Array.from({ length: size }, (_, i) => 1 / (i + 1 + which));
    for (let round = 0; round < 50; round++) {
      const next = direction.map(() => 0);
      for (const vec of residuals) {
        const weight = dot(vec, direction);
        for (const [i, x] of vec.entries()) {
          next[i] = (next[i] ?? 0) + weight * x;
        }
      }
      const length = Math.hypot(...next);
      if (length === 0) return next;
      direction = next.map((x) => x / length);
    }
    residuals = residuals.map((vec) => {
      const along = dot(vec, direction);
      return vec.map((x, i) => x - along * (direction[i] ?? 0));
    });
    return direction;
  });
  return /** @type {[number[], number[]]} */ (directions);
}

/**
 * Returns the dot product of two vectors.
 *
 * @param {readonly number[]} a
 * @param {readonly number[]} b
 */
function dot(a, b) {
  return a.reduce((sum, x, i) => sum + x * (b[i] ?? 0), 0);
}

/**
 * Whether a member's coordinate is still meaningful. A dead member's coordinate is frozen while the
 * others move, so its distance would keep changing.
 *
 * @param {import("./state.js").Member | undefined} member
 */
export function hasDistance(member) {
  return member?.status === "alive" && member.kind !== "unreachable";
}
