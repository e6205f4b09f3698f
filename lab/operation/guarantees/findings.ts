/** The rules by which a run is judged, and what the checkers have found. */

import { timeText } from "../history.ts";

/** The ways to break a guarantee, by its heading in `RELIABILITY.md`. */
const GUARANTEES = {
  "a server list has a healthy server": [
    "empty list",
    "no healthy server",
    "failed request",
  ],
  "a successful command has taken effect": [
    "not done",
    "deploy under traffic",
    "request after drain",
    "drain not followed",
    "left drained",
  ],
  "an operator's change lasts": [
    "drain ended",
    "push lost",
    "two deploys at once",
    "older deploy went on",
  ],
  "a restarted member is not locked out": ["locked out", "agent ended"],
  "a bad server leaves the server lists": [
    "gone server listed",
    "wrong service listed",
    "sick server listed",
  ],
  "a deploy detects a bad release": [
    "success with broken servers",
    "bad release spread",
    "bad file stays",
  ],
  "a good change succeeds": [
    "good fix refused",
    "good change refused",
    "good drain refused",
  ],
  "a service restarts only for a change": [
    "needless restart",
    "deployed twice",
    "file not loaded",
  ],
  "an event runs once": ["event lost", "event repeated", "resumed event lost"],
} as const;

export type Rule = typeof GUARANTEES[keyof typeof GUARANTEES][number];
export const RULES: readonly Rule[] = Object.values(GUARANTEES).flat();

export interface Violation {
  readonly rule: Rule;
  readonly atMs: number;
  readonly text: string;
}

export class Findings {
  readonly violations: Violation[] = [];
  /** How often each rule was put to the test: in a situation in which it applies, with no excuse. */
  readonly tested: Map<Rule, number> = new Map();

  /** Notes a test of a rule. With a text, which says what is wrong, the rule was broken. */
  test(rule: Rule, atMs: number, text: string | false): void {
    this.tested.set(rule, (this.tested.get(rule) ?? 0) + 1);
    if (text !== false) this.violations.push({ rule, atMs, text });
  }
}

export function guaranteeOf(rule: Rule): string {
  const guarantees: Record<string, readonly Rule[]> = GUARANTEES;
  return Object.keys(guarantees)
    .find((name) => guarantees[name]?.includes(rule)) as string;
}

export function violationText({ rule, atMs, text }: Violation): string {
  return `${rule}, at ${timeText(atMs)}: ${text}`;
}
