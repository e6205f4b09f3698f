/** The form of the table of changed options. `play.ts` says what a row must show. */

import type { ProgramName } from "../../tools/programs.ts";
import type { Members } from "./members.ts";
import type { Options, Site } from "./site.ts";

/** The target program of a kind of plug-in, and the rows for that kind. */
export interface Target {
  readonly programs: readonly ProgramName[];
  /** The plug-in's entry, apart from what a row sets. */
  readonly entry: Options & { readonly use: string };
  /** Sets the program up for the site's options, before the agent starts. */
  start?(site: Site): void | Promise<void>;
  /** The part of the set-up that needs the first file of the plug-in. */
  finishSetUp?(site: Site): Promise<void>;
  /** What the program serves now. It has the address of web1. It may throw during a reload. */
  look(site: Site): string[] | Promise<string[]>;
  /** For a kind that ignores the members: hands the address of web1 to all sites in another way. */
  publish?(site: Site, address: string): Promise<void>;
  readonly rows: readonly Row[];
}

/** A change of one option from `a` to `b`. The value `undefined` omits the option. */
export interface Row {
  readonly option: string;
  readonly a: unknown;
  readonly b: unknown;
  /** Other options, which are the same with both values. */
  readonly others?: Options;
  /** Options that only `b` takes, and without which it is refused. */
  readonly requiredByB?: Options;
  /** The plug-in's error with a value that keeps it out of step even after a fresh start. */
  readonly errors?: { readonly a?: RegExp; readonly b?: RegExp };
  /** The option says how a new file is checked or announced, so only the next file shows it. */
  readonly showsAtNextWrite?: true;
  /** The value `a` delays all but the first list, so only a member change tells it from `b`. */
  readonly delaysChanges?: true;
  /** What is missing after the reload, in the order in which the operator learns of it. */
  readonly advice?: readonly Advice[];
  /** For a leftover of `a` that does no harm, and is not reported, until a member changes. */
  readonly adviceAfterMove?: Advice;
}

export interface Advice {
  /** The message of `serf reload` or of the status, or "manual" if only the manual has the step. */
  readonly from: RegExp | "manual";
  follow(site: Site, members: Members): unknown;
}

/** A row for each kind that follows the members. */
export const WHERE: Row = {
  option: "where",
  a: { role: "web" },
  b: { "tag.dc": "east" },
};

export const PORT: Row = { option: "port", a: undefined, b: "admin" };

const LABEL_SCRIPT = 'echo "$0" >> "$DIR/commands"; exec "$@"';

/** A change between two labelled wrappers of a command. The effect shows which has run last. */
export function commandRow(option: string, command: readonly string[]): Row {
  const wrapper = (
    label: string,
  ) => ["sh", "-c", LABEL_SCRIPT, label, ...command];
  return { option, a: wrapper("a"), b: wrapper("b") };
}

/** The label of such a wrapper; `undefined` for any other value. */
export function labelOf(value: unknown): string | undefined {
  return Array.isArray(value) && value[2] === LABEL_SCRIPT
    ? value[3]
    : undefined;
}

/** A change of the shortest time between two reloads. */
export function intervalRow(option: string): Row {
  return { option, a: "1h", b: "10ms", delaysChanges: true };
}
