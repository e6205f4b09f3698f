/** Renders as text how the agents of a cluster see each other. */

import type { DemoCluster } from "./cluster.ts";

/** The report of one agent. `view` is absent while it does not answer. */
export interface Observer {
  readonly name: string;
  readonly rpcAddress: string;
  readonly pid: number | undefined;
  readonly view: ReadonlyMap<string, string> | undefined;
}

/** Larger clusters are shown with one letter per cell. */
const WORDS_MAX = 8;
const LETTERS: Readonly<Record<string, string>> = {
  alive: "+",
  leaving: "l",
  left: "L",
  failed: "F",
};

/** The latest reports of all agents. */
export function observersOf(cluster: DemoCluster): Observer[] {
  return cluster.slots.map(({ name, rpcAddress, process, view }) => ({
    name,
    rpcAddress,
    pid: process?.pid,
    view,
  }));
}

/** A table with a row for each agent and a column for each member. */
export function renderMatrix(observers: readonly Observer[]): string {
  const isWide = observers.length <= WORDS_MAX;
  const names = observers.map(({ name }) => name);
  const rows = observers.map(({ name, rpcAddress, pid, view }) => {
    const cells = names.map((other) => {
      const status = view?.get(other) ?? "";
      return isWide ? status || "-" : LETTERS[status] ?? ".";
    });
    const about = pid === undefined ? "down" : `rpc ${rpcAddress}  pid ${pid}`;
    return [name, ...(view ? cells : cells.map(() => " ")), about];
  });
  const heads = isWide
    ? names
    : names.map((name) => name.replace(/^n/, "").slice(-2));
  const table = [["seen by", ...heads, ""], ...rows];
  const widths =
    table[0]?.map((_, column) =>
      Math.max(...table.map((row) => row[column]?.length ?? 0))
    ) ?? [];
  const lines = table.map((row) =>
    row.map((cell, column) => cell.padEnd(widths[column] ?? 0)).join("  ")
      .trimEnd()
  );
  if (!isWide) lines.push("+ alive  l leaving  L left  F failed  . unknown");
  return lines.join("\n");
}

/** A line for each change, such as `n1 sees n2, n3 alive`. */
export function renderChanges(
  before: readonly Observer[],
  after: readonly Observer[],
): string[] {
  const places = new Map(after.map(({ name }, i) => [name, i]));
  const indexOf = (name: string) => places.get(name) ?? places.size;
  return after.flatMap(({ name, view }, i) => {
    const old = before[i]?.view;
    if (view === undefined) {
      return old === undefined ? [] : [`${name} does not answer`];
    }
    const changes = new Map<string, string[]>();
    for (const [other, status] of view) {
      if (old?.get(other) === status) continue;
      changes.set(status, [...changes.get(status) ?? [], other]);
    }
    // In the order of the table: n2 before n10.
    return [...changes].map(([status, others]) => {
      const sorted = others.toSorted((a, b) => indexOf(a) - indexOf(b));
      return `${name} sees ${sorted.join(", ")} ${status}`;
    });
  });
}
