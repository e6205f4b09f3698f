/**
 * Sums up the results of the situations. Lower is better in each row.
 *
 * The rows pull in two directions: more attempts bring a good file into use, and let a bad file
 * disturb its service. A change of the retry rule must look at both halves.
 */

import type { Result } from "./play.ts";

export type Totals = Readonly<Record<string, number>>;

/** More restarts than these in half an hour are a loop. */
const LOOP_RESTARTS = 30;

export function totalsOf(results: readonly Result[]): Totals {
  const isReloaded = ({ between }: Result): boolean =>
    between === "serf reload";
  const all = results.filter((each) => !isReloaded(each));
  const reloadedOf = (kind: Result["kind"]): Result[] =>
    results.filter((each) => isReloaded(each) && each.kind === kind);
  const hasWrongSetUp = ({ trouble }: Result): boolean =>
    /slow|wrong/.test(trouble);
  const good = all.filter((each) =>
    each.content === "good" && each.kind !== "staged" && !hasWrongSetUp(each)
  );
  const withService = all.filter(({ old }) => old !== "needs");
  const bad = withService.filter(({ content }) => content !== "good");
  const wrong = withService.filter(hasWrongSetUp);
  const later = (results: readonly Result[], seconds: number): number =>
    results.filter(({ inUseAfterS }) => (inUseAfterS ?? Infinity) >= seconds)
      .length;
  const goodOf = (kind: Result["kind"]): Result[] =>
    good.filter((each) => each.kind === kind);
  const badOf = (kind: Result["kind"]): Result[] =>
    bad.filter((each) =>
      each.kind === kind && each.trouble === "none" && each.between !== "SIGHUP"
    );
  const replacing = badOf("push").filter(({ old, content }) =>
    old === "good" && content === "sick"
  );
  return {
    "good list, not in use a minute after the fault": later(
      goodOf("template"),
      60,
    ),
    "good list, never in use": later(goodOf("template"), Infinity),
    "good pushed file, not in use a minute after the fault": later(
      goodOf("push"),
      60,
    ),
    "good pushed file, never in use": later(goodOf("push"), Infinity),
    "good file, not in use even after `serf reload`":
      good.filter((each) => !each.isInUseAfterReload).length,
    "bad file, service down at the end":
      bad.filter((each) => !each.servesAtEnd).length,
    "bad list, most restarts": most(badOf("template"), "restarts"),
    "bad list, most seconds down": most(badOf("template"), "downS"),
    "bad pushed file, most restarts": most(badOf("push"), "restarts"),
    "bad pushed file, most seconds down": most(badOf("push"), "downS"),
    "the same if it replaced a working file and fails `verify`": most(
      replacing,
      "downS",
    ),
    "bad staged file, most restarts": most(badOf("staged"), "restarts"),
    "bad file and a SIGHUP every two minutes, most restarts": most(
      bad.filter(({ between }) => between === "SIGHUP"),
      "restarts",
    ),
    "bad list and a `serf reload` every two minutes, most restarts": most(
      reloadedOf("template"),
      "restarts",
    ),
    "bad pushed file and the same, most restarts": most(
      reloadedOf("push"),
      "restarts",
    ),
    "slow start or wrong command, restart loops":
      wrong.filter((each) => each.restarts > LOOP_RESTARTS).length,
    "slow start, most seconds down": most(
      wrong.filter(({ trouble }) => trouble.startsWith("slow")),
      "downS",
    ),
    "restarts at an agent's start": sum(all, "restartsAtStart"),
    "status wrongly in step": sum(all, "falseYes"),
    "status wrongly not in step": sum(all, "falseNo"),
    "errors that do not say what happens next": sum(all, "errorsWithoutNext"),
  };
}

type Figure = {
  [Key in keyof Result]: Result[Key] extends number ? Key : never;
}[keyof Result];

function most(results: readonly Result[], figure: Figure): number {
  return Math.ceil(Math.max(0, ...results.map((each) => each[figure])));
}

function sum(results: readonly Result[], figure: Figure): number {
  return results.reduce((total, each) => total + each[figure], 0);
}
