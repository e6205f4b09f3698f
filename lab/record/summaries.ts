/**
 * The table of the README, which repeats the best and the worst figures. It is computed from the
 * record, so it cannot go stale.
 */

import type { Table } from "../../build/markdown.ts";
import { rows } from "./tables.ts";

export interface Summary {
  /** The names of the parts whose figures it repeats. */
  readonly parts: readonly string[];
  /** Computes the summary from the tables that the page shows for those parts. */
  readonly show: (tables: readonly Table[]) => Table;
}

/** The titles in the README, by those in the tables. The first row with a title counts. */
const README_ROWS = {
  "An event has reached all members": "15 agents: an event has reached all",
  "A killed agent is `failed` everywhere":
    "15 agents: a killed agent is `failed` everywhere",
  "All start at once, and all know all":
    "100 agents start at once, and all know all",
  "Start of an agent": "Start of one agent",
  "Resident memory of a web server's agent":
    "Resident memory of a working agent",
};

/** By the name of the slot. */
export const SUMMARIES: Readonly<Record<string, Summary>> = {
  readme: {
    parts: ["cluster", "hundred", "working"],
    show: (tables) =>
      rows([
        ["Medians", "Ours", "HashiCorp's"],
        ...tables.flatMap((table) => table.slice(1)),
      ], README_ROWS),
  },
};
