/** The output of `serf check`. */

import type { JsonValue } from "../../lib/kit/json_writer.ts";
import type { CheckReport } from "../../lib/parts/checks/report.ts";
import { renderColumns, type Rendering } from "../cli/format.ts";

/** Renders one row for each check, with the first line of its output. */
export function renderingOf(rows: readonly CheckReport[]): Rendering {
  const cells = rows.map((
    { name, service, state, held_until: held, since, output },
  ) => [
    service === undefined ? name : `${name} (${service})`,
    held === undefined ? state : `${state}, flapping until ${shortTime(held)}`,
    `since ${shortTime(since)}`,
    output.split("\n", 1).join().replace(/\s+/g, " "),
  ]);
  return {
    text: rows.length === 0
      ? "The agent has no checks. `serf check add` configures one.\n"
      : `${renderColumns(cells)}\n`,
    json: { checks: rows as unknown as JsonValue },
  };
}

function shortTime(time: string): string {
  return time.replace(/\.\d+/, "");
}
