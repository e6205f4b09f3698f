/**
 * The types of the report of `serf doctor`, and functions that build its
 * checks.
 */

/**
 * "warn" means that something may become a problem, and "fail" that something
 * does not work.
 */
export type Level = "ok" | "warn" | "fail";

/** One check of `serf doctor`, with its result. */
export interface Check {
  readonly name: string;
  readonly level: Level;
  /**
   * The human-readable result. It has several lines only if it lists roles, lines of the log or
   * warnings.
   */
  readonly text: string;
  /**
   * What to do; empty if nothing is wrong. A check with the level "ok" and
   * advice is a note: people should read it, but it is not a reason for an alarm.
   */
  readonly advice: string;
}

/** The checks of one agent. */
export interface DoctorReport {
  readonly node: string;
  /** The worst level of all checks. */
  readonly level: Level;
  /** The checks, always in the same order. */
  readonly checks: readonly Check[];
}

/** The maximum number of names or sentences that one message lists. */
export const NAMES_SHOWN = 5;

/**
 * Joins the first few names and counts the others, as in `a, b, c, d, e and 3
 * more`.
 */
export function listed(names: readonly string[], separator = ", "): string {
  const omitted = names.length - NAMES_SHOWN;
  return names.slice(0, NAMES_SHOWN).join(separator) +
    (omitted > 0 ? ` and ${omitted} more` : "");
}

/** Matches a name that any shell reads as one word. Other members choose their names. */
const PLAIN_NAME = /^\w[\w.-]*$/;

/** A member's name for a command to paste; `NODE` if there is no name that is safe there. */
export function nodeArgument(name = ""): string {
  return PLAIN_NAME.test(name) ? name : "NODE";
}

/**
 * A count with the matching form of a verb: `1 member answers`, `2 members
 * answer`.
 */
export function membersWho(
  count: number,
  verb: string,
  plural: string,
): string {
  return count === 1 ? `1 member ${verb}` : `${count} members ${plural}`;
}

/**
 * A possible problem: whether it is present, how bad it is, and what to do
 * about it.
 */
export type DoctorProblem = readonly [
  isPresent: boolean,
  level: Level,
  text: string,
  advice: string,
];

/**
 * A problem that is present if `found` is not empty. Its text lists what was
 * found.
 *
 * @param prefix goes in front of the list
 */
export function anyOf(
  found: readonly string[],
  level: Level,
  advice: string,
  prefix = "",
): DoctorProblem {
  return [found.length > 0, level, prefix + listed(found, "; "), advice];
}

/** Returns `name: fault` for each entry that has a fault. */
export function faults(
  entries: readonly (readonly [name: string, fault: string | undefined])[],
): string[] {
  return entries.filter(([, fault]) => fault !== undefined)
    .map(([name, fault]) => `${name}: ${fault}`);
}

/**
 * Builds a check that reports the first problem that is present, or else
 * `okText`.
 */
export function check(
  name: string,
  okText: string,
  ...problems: readonly DoctorProblem[]
): Check {
  const found = problems.find(([isPresent]) => isPresent);
  const [, level, text, advice] = found ?? [true, "ok", okText, ""];
  return { name, level, text, advice };
}
