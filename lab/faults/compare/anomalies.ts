/**
 * Defines the anomalies (incorrect behaviour) counted in a situation, and the rules for events and
 * queries. It has no I/O: `site.ts` supplies the observations.
 */

/** The columns of the table. Each counts anomalies, so less is better. */
export const MEASURES = [
  // Pairs of an observer and a running, reachable member that it has called failed.
  "failed",
  // Runs of a handler beyond the first.
  "twice",
  // Runs of a handler at a machine whose agent first started after the event was sent.
  "late",
  // Runs of a handler in another cluster, and members listed by another cluster.
  "foreign",
  // Handlers that have not run by the end, at members that were there when the event was sent.
  "missed",
  // Pairs of an observer and a member that it does not list as alive at its address in the end.
  "lost",
  // Checks of the situation itself that have failed, such as of an exit code.
  "other",
] as const;

export type Measure = typeof MEASURES[number];

/** One instance of incorrect behaviour by a program. */
export interface Anomaly {
  readonly measure: Measure;
  /** For the person who looks for the cause. */
  readonly text: string;
}

/** An event or a query that an agent has accepted. Several may have the same name. */
export interface Sent {
  readonly name: string;
  readonly cluster: string;
  /** The machines that must run it. */
  readonly dueAt: Set<string>;
  /** The machines that may run it: also those whose agent was away. */
  readonly allowedAt: ReadonlySet<string>;
}

/** The handlers that have run on a machine. */
export interface Runs {
  readonly machine: string;
  readonly cluster: string;
  /** The name of the event or query of each run. */
  readonly names: readonly string[];
}

/** Compares the runs of handlers on one machine with what was sent. */
export function anomaliesInRuns(
  sent: readonly Sent[],
  { machine, cluster, names }: Runs,
): Anomaly[] {
  return [...Map.groupBy(sent, ({ name }) => name)].flatMap(
    ([name, copies]) => {
      const runs = names.filter((each) => each === name).length;
      const due = copies.filter(({ dueAt }) => dueAt.has(machine)).length;
      const allowed =
        copies.filter(({ allowedAt }) => allowedAt.has(machine)).length;
      const anomalies = (measure: Measure, count: number): Anomaly[] =>
        Array(Math.max(0, count)).fill({
          measure,
          text: `${name} at ${machine}`,
        });
      if (copies[0]?.cluster !== cluster) return anomalies("foreign", runs);
      if (allowed === 0) return anomalies("late", runs);
      return [
        ...anomalies("twice", runs - allowed),
        ...anomalies("missed", due - runs),
      ];
    },
  );
}
