/** A mutation: a deliberate bug in the program that a test must catch. */
export interface Mutation {
  /** What a user would see. */
  readonly effect: string;
  readonly file: string;
  /** A text that the file has once. */
  readonly right: string;
  readonly wrong: string;
  /** Files and directories of tests, of which one at least must fail. */
  readonly tests: readonly string[];
}
