/** The checks of `serf doctor`. */

/** "warn": may become a problem. "fail": something does not work. */
export type Level = "ok" | "warn" | "fail";

/** One check, and what it has found. */
export interface Check {
  readonly name: string;
  readonly level: Level;
  /** One line, or more for what the agent has logged. */
  readonly text: string;
  /**
   * What to do; empty if it is well. A check with the level "ok" and advice is a note: people
   * should read it, but it is no reason for an alarm.
   */
  readonly advice: string;
}

/** The checks of one agent. */
export interface DoctorReport {
  readonly node: string;
  /** The worst of all checks. */
  readonly level: Level;
  /** In a fixed order. */
  readonly checks: readonly Check[];
}

/** Most names, or sentences, in one text. */
export const NAMES_SHOWN = 5;

export function listed(names: readonly string[], separator = ", "): string {
  const omitted = names.length - NAMES_SHOWN;
  return names.slice(0, NAMES_SHOWN).join(separator) +
    (omitted > 0 ? ` and ${omitted} more` : "");
}

/** `1 member answers`, `2 members answer`. */
export function membersWho(
  count: number,
  verb: string,
  plural: string,
): string {
  return count === 1 ? `1 member ${verb}` : `${count} members ${plural}`;
}

/** Something that may be wrong, and what to do about it. */
export type Problem = readonly [
  isPresent: boolean,
  level: Level,
  text: string,
  advice: string,
];

/** A problem if anything was found. @param prefix begins the text */
export function anyOf(
  found: readonly string[],
  level: Level,
  advice: string,
  prefix = "",
): Problem {
  return [found.length > 0, level, prefix + listed(found, "; "), advice];
}

/** `name: fault` for each that has one. */
export function faults(
  entries: readonly (readonly [name: string, fault: string | undefined])[],
): string[] {
  return entries.filter(([, fault]) => fault !== undefined)
    .map(([name, fault]) => `${name}: ${fault}`);
}

/** A check that finds the first of some problems, or that all is well. */
export function check(
  name: string,
  okText: string,
  ...problems: readonly Problem[]
): Check {
  const found = problems.find(([isPresent]) => isPresent);
  const [, level, text, advice] = found ?? [true, "ok", okText, ""];
  return { name, level, text, advice };
}
