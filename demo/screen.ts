/** The output of the demo: on a terminal a page that is redrawn, otherwise lines. */

import { type Observer, renderChanges, renderMatrix } from "./matrix.ts";

/** How many reports to show below the table. */
const REPORTS_SHOWN = 5;

export interface Page {
  readonly table: readonly string[];
  readonly reports: readonly string[];
  /** What the user can try. These lines are never cut, because they are copied. */
  readonly footer: readonly string[];
}

interface WindowSize {
  readonly columns: number;
  readonly rows: number;
}

/** The lines of a page. The table is shortened so that the page fits, and can be redrawn. */
export function fitPage(
  { table, reports, footer }: Page,
  { columns, rows }: WindowSize,
): string[] {
  const cut = (line: string) => line.slice(0, columns - 1);
  const below = ["", ...footer, "", ...reports.slice(-REPORTS_SHOWN).map(cut)];
  // The cursor needs a row, too.
  const rowsLeft = Math.max(1, rows - heightOf(below, columns) - 1);
  const shown = table.length <= rowsLeft ? table : [
    ...table.slice(0, rowsLeft - 1),
    `... ${table.length - rowsLeft + 1} more rows need a larger window`,
  ];
  return [...shown.map(cut), ...below];
}

/** How many rows the lines take when the terminal wraps them. */
function heightOf(lines: readonly string[], columns: number): number {
  return lines.reduce(
    (rows, { length }) => rows + Math.max(1, Math.ceil(length / columns)),
    0,
  );
}

export class Screen {
  readonly #isTerminal = Deno.stdout.isTerminal();
  readonly #startMs = performance.now();
  #reports: readonly string[] = [];
  #drawn: readonly string[] = [];
  #before: readonly Observer[] = [];

  showProgress(started: number, count: number): void {
    const line = `${started} of ${count} agents are up`;
    if (this.#isTerminal) this.#draw([line]);
    else console.log(line);
  }

  /** Shows the agents that have started, and below them what the user can try. */
  begin(observers: readonly Observer[], footer: readonly string[]): void {
    if (this.#isTerminal) return;
    const agents = observers.map(({ name, rpcAddress, pid }) =>
      `${name}  rpc ${rpcAddress}  pid ${pid}`
    );
    console.log([...agents, "", ...footer, ""].join("\n"));
  }

  show(observers: readonly Observer[], footer: readonly string[]): void {
    if (this.#isTerminal) {
      const table = renderMatrix(observers).split("\n");
      const page = { table, reports: this.#reports, footer };
      this.#draw(fitPage(page, windowSize()));
    } else {
      const changes = renderChanges(this.#before, observers);
      for (const line of changes) this.report(line);
    }
    this.#before = observers;
  }

  /** Shows an event with its time. */
  report(text: string): void {
    const seconds = ((performance.now() - this.#startMs) / 1_000).toFixed(1);
    const line = `${seconds.padStart(6)} s  ${text}`;
    if (!this.#isTerminal) return console.log(line);
    this.#reports = [...this.#reports, line].slice(-REPORTS_SHOWN);
  }

  #draw(lines: readonly string[]): void {
    // Drawing would remove the selection of a user who is copying a command.
    if (lines.join("\n") === this.#drawn.join("\n")) return;
    const height = heightOf(this.#drawn, windowSize().columns);
    // Go back to the first line of the last page and erase everything after it.
    const erase = height > 0 ? `\x1b[${height}A\x1b[J` : "";
    console.log(erase + lines.join("\n"));
    this.#drawn = lines;
  }
}

function windowSize(): WindowSize {
  const { columns, rows } = Deno.consoleSize();
  // Some terminals do not know their size.
  return { columns: columns || 80, rows: rows || 24 };
}
