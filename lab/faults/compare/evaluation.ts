/**
 * Decides whether our program is worse in a situation, and writes the table. Pure.
 *
 * Gossip is random, so one round can make either program look bad. A situation in which ours is
 * worse is therefore run again with both programs, and two of three rounds decide. The table shows
 * the counts of every round, so an anomaly that did not recur stays visible.
 */

import { tableText } from "../../../build/markdown.ts";
import { type Measure, MEASURES } from "./anomalies.ts";
import type { Result } from "./job.ts";
import type { Situation } from "./situation.ts";

const ROUNDS_MAX = 3;
/** A problem counts if it is there in so many rounds. */
const ROUNDS_TO_FAIL = 2;

/** One situation, played by both programs at the same time. */
export interface Round {
  readonly ours: Result;
  readonly hashicorp: Result;
}

export interface Row {
  readonly situation: Pick<
    Situation,
    "name" | "title" | "promises" | "knownWorse"
  >;
  readonly rounds: readonly Round[];
}

/** A measure in which ours is worse, or a situation that a program could not play to its end. */
export type Problem = Measure | "broken";

function countOf(result: Result, measure: Measure): number | undefined {
  if (result.kind === "broken") return undefined;
  return result.mistakes.filter((each) => each.measure === measure).length;
}

function problemsIn(
  { ours, hashicorp }: Round,
  promises: readonly Measure[] = [],
): Problem[] {
  if (ours.kind === "broken" || hashicorp.kind === "broken") return ["broken"];
  return MEASURES.filter((measure) => {
    const allowed = promises.includes(measure)
      ? 0
      : countOf(hashicorp, measure) ?? 0;
    return (countOf(ours, measure) ?? 0) > allowed;
  });
}

/** The problems of all rounds; each is there once for each round that had it. */
function allProblems({ situation, rounds }: Row): Problem[] {
  return rounds.flatMap((round) => problemsIn(round, situation.promises));
}

/** The problems that have come again. */
function repeatedProblems(row: Row): Problem[] {
  return [...Map.groupBy(allProblems(row), (problem) => problem)]
    .filter(([, each]) => each.length >= ROUNDS_TO_FAIL)
    .map(([problem]) => problem);
}

/** The problems that make the comparison fail. */
export function problemsOf(row: Row): Problem[] {
  const known: readonly Problem[] = row.situation.knownWorse ?? [];
  return repeatedProblems(row).filter((problem) => !known.includes(problem));
}

export function needsAnotherRound(row: Row): boolean {
  if (row.rounds.length === 0) return true;
  return row.rounds.length < ROUNDS_MAX && allProblems(row).length > 0 &&
    repeatedProblems(row).length === 0;
}

/** "ours : HashiCorp's" for each round, or a dash if neither program had such an anomaly. */
function cellOf(row: Row, measure: Measure): string {
  const pairs = row.rounds.map(({ ours, hashicorp }) =>
    [ours, hashicorp].map((result) => countOf(result, measure) ?? "?").join(":")
  );
  if (pairs.every((pair) => pair === "0:0")) return "-";
  const text = pairs.join(", ");
  return repeatedProblems(row).includes(measure) ? `**${text}**` : text;
}

/** The table, in Markdown. */
export function tableOf(rows: readonly Row[]): string {
  return tableText([
    ["Situation (ours:HashiCorp's)", ...MEASURES],
    ...rows.map((
      row,
    ) => [
      row.situation.title,
      ...MEASURES.map((measure) => cellOf(row, measure)),
    ]),
  ]);
}

/** Each anomaly of both programs in each round, a line for each measure. */
export function detailsOf({ rounds }: Row): string[] {
  return rounds.flatMap((round, i) =>
    Object.entries(round).flatMap(([program, result]: [string, Result]) => {
      const head = `round ${i + 1}, ${program}`;
      if (result.kind === "broken") return [`${head}: ${result.reason}`];
      return [...Map.groupBy(result.mistakes, ({ measure }) => measure)].map((
        [measure, anomalies],
      ) =>
        `${head}, ${measure}: ${anomalies.map(({ text }) => text).join(", ")}`
      );
    })
  );
}
