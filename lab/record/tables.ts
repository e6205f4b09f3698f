/** Selects and reshapes the Markdown tables that measurements print, for the documentation. */

import type { Table } from "../../build/markdown.ts";

/** @throws {Error} if the table has no column with this title */
function indexOf(table: Table, title: string): number {
  const index = table[0]?.indexOf(title) ?? -1;
  if (index < 0) throw new Error(`No row or column is called "${title}"`);
  return index;
}

/**
 * The cells of a column, without its title.
 *
 * @throws {Error} if the table has no such column
 */
export function column(table: Table, title: string): string[] {
  const index = indexOf(table, title);
  return table.slice(1).map((row) => row[index] ?? "");
}

/**
 * Selects columns, and renames them.
 *
 * @param titles the new titles by the old ones, in the order of the result
 * @throws {Error} if the table lacks one of the columns
 */
export function columns(
  table: Table,
  titles: Readonly<Record<string, string>>,
): Table {
  return transpose(
    Object.entries(titles).map((
      [old, title],
    ) => [title, ...column(table, old)]),
  );
}

/**
 * Selects rows by their first cell, and renames them. The header stays.
 *
 * @param titles the new titles by the old ones, in the order of the result
 * @throws {Error} if the table lacks one of the rows
 */
export function rows(
  table: Table,
  titles: Readonly<Record<string, string>>,
): Table {
  const [header = []] = table;
  return [header, ...transpose(columns(transpose(table), titles))];
}

/**
 * Selects the rows that have this cell in the column with this title. The header stays.
 *
 * @throws {Error} if the table has no such column
 */
export function rowsWith(table: Table, title: string, cell: string): Table {
  const index = indexOf(table, title);
  return table.filter((row, i) => i === 0 || row[index] === cell);
}

/** Swaps rows and columns. */
export function transpose(table: Table): Table {
  return (table[0] ?? []).map((_, index) =>
    table.map((row) => row[index] ?? "")
  );
}
