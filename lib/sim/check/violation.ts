/** What the checkers of a run report. */

/** A broken rule. */
export interface Violation {
  readonly atMs: number;
  readonly rule: string;
  readonly text: string;
}

export type ReportViolation = (rule: string, text: string) => void;
