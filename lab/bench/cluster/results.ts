/** What a run has measured: the rows of its table, their samples and statistics. */

/** Empty for counts. */
export type Unit = "ms" | "µs" | "%" | "MB" | "B" | "";

/** A row: what was measured, and in which unit. */
export interface Row {
  readonly title: string;
  readonly unit: Unit;
}

/** All rows of the benchmark of clusters, in the order in which they are shown. */
export const ROWS = {
  startAlone: { title: "start of one agent: RPC answers", unit: "ms" },
  firstAck: { title: "first query of an agent: its own ack", unit: "ms" },
  firstAnswer: {
    title: "first query of an agent: its handler answers",
    unit: "ms",
  },
  nextAck: { title: "next queries: its own ack", unit: "ms" },
  nextAnswer: { title: "next queries: its handler answers", unit: "ms" },
  massSeen: { title: "mass start with -join: all know all", unit: "ms" },
  massCpu: { title: "mass start with -join: CPU of all", unit: "ms" },
  massPackets: { title: "mass start with -join: packets", unit: "" },
  massConnections: { title: "mass start with -join: connections", unit: "" },
  startTogether: { title: "start of all at once: RPC answers", unit: "ms" },
  joinAnswer: { title: "warm join of all at once: the answer", unit: "ms" },
  joinSeen: { title: "warm join of all at once: all know all", unit: "ms" },
  newcomerSeen: {
    title: "cold join (start with -join): all others know",
    unit: "ms",
  },
  idleCpu: { title: "idle agent: CPU, of one core", unit: "%" },
  idlePackets: { title: "idle agent: packets sent per second", unit: "" },
  idleBytes: { title: "idle agent: sent per second", unit: "B" },
  resident: { title: "idle agent: resident memory", unit: "MB" },
  private: { title: "idle agent: private memory", unit: "MB" },
  eventEach: { title: "user event: each node", unit: "ms" },
  eventLast: { title: "user event: last node", unit: "ms" },
  eventCpu: { title: "user event: CPU per delivery", unit: "µs" },
  eventPackets: { title: "user event: packets per delivery", unit: "" },
  eventBytes: { title: "user event: bytes per delivery", unit: "B" },
  queryAcks: { title: "query: all acks", unit: "ms" },
  stormNodes: { title: "storm: nodes with every event", unit: "%" },
  stormEach: { title: "storm: each node", unit: "ms" },
  stormCpu: { title: "storm: CPU per delivery", unit: "µs" },
  stormPackets: { title: "storm: packets per delivery", unit: "" },
  stormBytes: { title: "storm: bytes per delivery", unit: "B" },
  killSeen: { title: "killed process: failed for all others", unit: "ms" },
  restartSeen: {
    title: "restart after that: alive for all others",
    unit: "ms",
  },
  silenceOut: {
    title: "silent machine: out of traffic for all others",
    unit: "ms",
  },
  silenceSeen: { title: "silent machine: failed for all others", unit: "ms" },
  leaveSeen: { title: "leave: left for all others", unit: "ms" },
  leaveReturns: { title: "leave: the command returns", unit: "ms" },
  returnSeen: { title: "return after that: alive for all others", unit: "ms" },
} as const satisfies Record<string, Row>;

export type RowId = keyof typeof ROWS;

/** What one kind of agent did in one row. */
export interface Samples {
  /** Values by round; a round without any is empty. */
  readonly rounds: readonly (readonly number[])[];
  /** What should have happened and did not within its time. */
  readonly missing: number;
}

interface Collected {
  readonly rounds: number[][];
  missing: number;
}

export class Results<Id extends string = RowId> {
  readonly #rows = new Map<Id, Map<string, Collected>>();
  readonly #falseFailures = new Map<string, number>();

  /**
   * @param labels the kinds of agents, in the order in which they are shown
   * @param table all rows that there may be
   */
  constructor(
    readonly labels: readonly string[],
    readonly table = ROWS as Readonly<Record<string, Row>> as Readonly<
      Record<Id, Row>
    >,
  ) {}

  /** @param round counted from 0 */
  add(id: Id, label: string, round: number, value: number): void {
    const { rounds } = this.#collected(id, label);
    while (rounds.length <= round) rounds.push([]);
    rounds[round]?.push(value);
  }

  addMissing(id: Id, label: string, count: number): void {
    this.#collected(id, label).missing += count;
  }

  /** An agent of this kind has called a live one failed. */
  addFalseFailure(label: string): void {
    this.#falseFailures.set(label, this.falseFailures(label) + 1);
  }

  falseFailures(label: string): number {
    return this.#falseFailures.get(label) ?? 0;
  }

  /** Rows that have samples or misses, in the order of the table. */
  get rows(): Id[] {
    return (Object.keys(this.table) as Id[]).filter((id) => this.#rows.has(id));
  }

  samples(id: Id, label: string): Samples {
    return this.#rows.get(id)?.get(label) ?? { rounds: [], missing: 0 };
  }

  #collected(id: Id, label: string): Collected {
    const row = this.#rows.get(id) ?? new Map<string, Collected>();
    this.#rows.set(id, row);
    const collected = row.get(label) ?? { rounds: [], missing: 0 };
    row.set(label, collected);
    return collected;
  }
}

/** Samples in numbers. All are NaN where there are no samples. */
export interface Summary {
  readonly count: number;
  readonly median: number;
  readonly p99: number;
  readonly worst: number;
  /** The lowest and the highest median of a round: how far rounds differ. */
  readonly roundMedians: readonly [number, number];
}

export function summarize({ rounds }: Samples): Summary {
  const all = sorted(rounds.flat());
  const medians = sorted(
    rounds.filter((values) => values.length > 0)
      .map((values) => quantile(sorted(values), 0.5)),
  );
  return {
    count: all.length,
    median: quantile(all, 0.5),
    p99: quantile(all, 0.99),
    worst: quantile(all, 1),
    roundMedians: [quantile(medians, 0), quantile(medians, 1)],
  };
}

/** Sorts in a typed array, which is faster than a comparator for the many samples of a storm. */
function sorted(values: readonly number[]): Float64Array {
  return Float64Array.from(values).sort();
}

/**
 * The value below which the share `q` of the values lies, between two neighbours
 * in proportion; NaN without values.
 *
 * @param values sorted
 * @param q 0 to 1
 */
export function quantile(values: ArrayLike<number>, q: number): number {
  const at = q * (values.length - 1);
  const below = values[Math.floor(at)] ?? Number.NaN;
  const above = values[Math.ceil(at)] ?? Number.NaN;
  return below + (above - below) * (at - Math.floor(at));
}
