/** What `mutation_tests.ts` and `probe.ts` tell each other. */

/** The variable with the path of a file that has the `ProbeOrder`, as JSON. */
export const PROBE_VARIABLE = "MUTATIONS_PROBE";

export interface TestName {
  /** A URL. */
  readonly file: string;
  readonly name: string;
}

export interface ProbeOrder {
  /** The path of a file, to which the probe appends each `TestRun` as a line of JSON. */
  readonly log: string;
  /** The mutants to report. */
  readonly mutantIds: readonly string[];
  /** The tests to run; by default all. */
  readonly tests?: readonly TestName[];
}

/** Logged when a test begins, and again when it has returned. */
export interface TestRun extends TestName {
  readonly ms: number;
  readonly reached: readonly string[];
}
