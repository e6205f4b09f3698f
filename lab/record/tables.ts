/** The Markdown tables that measurements print, and what a page shows of them. */

import type { Table } from "../../build/markdown.ts";

/**
 * Some columns, with other titles.
 *
 * @param titles the new ones, by the old ones
 * @throws {Error} when the table lacks one of them
 */
export function columns(
  table: Table,
  titles: Readonly<Record<string, string>>,
): Table {
  const places = Object.keys(titles).map((title) => {
    const place = table[0]?.indexOf(title) ?? -1;
    if (place < 0) throw new Error(`There is no column "${title}"`);
    return place;
  });
  return [
    Object.values(titles),
    ...table.slice(1).map((row) => places.map((place) => row[place] ?? "")),
  ];
}

/** The rows that have this in the column with that title. */
export function rowsWith(
  [header = [], ...rows]: Table,
  title: string,
  cell: string,
): Table {
  const place = header.indexOf(title);
  return [header, ...rows.filter((row) => row[place] === cell)];
}

/** Columns become rows. */
export function turned(table: Table): Table {
  return (table[0] ?? []).map((_, column) =>
    table.map((row) => row[column] ?? "")
  );
}

/** Each group has that many rows, in order. */
export function groupsOf(
  rows: readonly (readonly string[])[],
  size: number,
): Table[] {
  return Array.from(
    { length: Math.ceil(rows.length / size) },
    (_, i) => rows.slice(i * size, (i + 1) * size),
  );
}

/** By the number in the first column. */
export function sorted([header = [], ...rows]: Table): Table {
  const numberOf = ([cell]: readonly string[]) => Number(cell);
  return [header, ...rows.toSorted((a, b) => numberOf(a) - numberOf(b))];
}

/** Of cells with several values, "1 s / 2 s", only the last one. */
export function lasts(table: Table): Table {
  return table.map((row, i) =>
    i === 0 ? row : row.map((cell) => cell.split(" / ").at(-1) ?? "")
  );
}
