/** Which clusters a run measures, how, and in which order. */

/** Measures and how much of each a cluster gets in a round. */
export const MEASURES = {
  start: { count: 5, of: "agents started alone, one after the other" },
  first: { count: 5, of: "agents that answer their first queries" },
  mass: { count: 15, of: "seconds of costs after a start of all at once" },
  rest: { count: 0, of: "seconds from the starts of all to their joins" },
  join: { count: 2, of: "agents started with -join, one after the other" },
  idle: { count: 15, of: "seconds without events" },
  events: { count: 30, of: "user events, 200 to 400 ms apart" },
  queries: { count: 10, of: "queries, 200 to 400 ms apart" },
  storm: { count: 10, of: "seconds with 100 user events each" },
  kill: { count: 2, of: "agents killed and restarted" },
  silence: { count: 1, of: "agents cut off" },
  leave: { count: 2, of: "agents that leave and return" },
} as const;

export type Measure = keyof typeof MEASURES;

/** How much of each measure; 0 for none. */
export type Counts = Readonly<Record<Measure, number>>;

const NAMES = Object.keys(MEASURES) as Measure[];

/**
 * Reads a list such as `events,kill:20`: the measures wanted, each with another
 * count than usual behind a colon. An empty text means all of them.
 *
 * @throws {SyntaxError}
 */
export function parseMeasures(text: string): Counts {
  const counts = new Map<string, number>();
  for (const item of text === "" ? NAMES : text.split(",")) {
    const [, name = "", count] = /^(\w+)(?::([1-9]\d*))?$/.exec(item) ?? [];
    if (!isMeasure(name)) {
      throw new SyntaxError(`not a measure, or a bad count: ${item}`);
    }
    counts.set(name, Number(count ?? MEASURES[name].count));
  }
  const entries = NAMES.map((name) => [name, counts.get(name) ?? 0]);
  return Object.fromEntries(entries) as Counts;
}

function isMeasure(name: string): name is Measure {
  return Object.hasOwn(MEASURES, name);
}

/** How many agents of each command are in a cluster. */
export type Mix = readonly [first: number, second: number];

/**
 * Reads `8+7`.
 *
 * @throws {SyntaxError}
 */
export function parseMix(text: string): Mix {
  const match = /^([1-9]\d*)\+([1-9]\d*)$/.exec(text);
  if (match === null) throw new SyntaxError("not two numbers such as 8+7");
  return [Number(match[1]), Number(match[2])];
}

/** One cluster: for each of its agents, which command starts it. */
export type Composition = readonly (0 | 1)[];

/**
 * The clusters of a run: each command alone and, with a mix, both together, in
 * turn all over the cluster. All have the same size.
 */
export function compositionsOf(nodes: number, mix?: Mix): Composition[] {
  const size = mix === undefined ? nodes : mix[0] + mix[1];
  const alone = ([0, 1] as const).map((command) =>
    Array.from({ length: size }, () => command)
  );
  return mix === undefined ? alone : [...alone, interleave(mix)];
}

function interleave([first, second]: Mix): Composition {
  const all = first + second;
  return Array.from(
    { length: all },
    (_, i) =>
      Math.floor((i + 1) * first / all) > Math.floor(i * first / all) ? 0 : 1,
  );
}

export interface Turn {
  /** Counted from 0. */
  readonly round: number;
  /** Which of the clusters. */
  readonly cluster: number;
}

/**
 * Every cluster once in each round. Another one begins each time, so that a
 * machine that becomes slower or faster favours none.
 */
export function turnsOf(rounds: number, clusters: number): Turn[] {
  return Array.from({ length: rounds * clusters }, (_, i) => {
    const round = Math.floor(i / clusters);
    return { round, cluster: (i + round) % clusters };
  });
}
