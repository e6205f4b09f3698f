/** Renders as text how the agents of a cluster see each other. */

import type { DemoCluster } from "./cluster.ts";

/** The report of one agent. `view` is absent while it does not answer. */
export interface Observer {
  readonly name: string;
  readonly rpcAddress: string;
  readonly pid: number | undefined;
  readonly view: ReadonlyMap<string, string> | undefined;
}

/** More agents than this are counted instead of named. */
const NAMES_MAX = 8;
const STATUSES = ["alive", "leaving", "left", "failed"];

/** The latest reports of all agents. */
export function observersOf(cluster: DemoCluster): Observer[] {
  return cluster.slots.map(({ name, rpcAddress, process, view }) => ({
    name,
    rpcAddress,
    pid: process?.pid,
    view,
  }));
}

/**
 * A table with a row for each agent and a column for each member. For a large cluster, the columns
 * count the members with each status instead.
 */
export function renderMatrix(observers: readonly Observer[]): string {
  const isSmall = observers.length <= NAMES_MAX;
  const heads = isSmall ? observers.map(({ name }) => name) : STATUSES;
  const rows = observers.map(({ name, rpcAddress, pid, view }) => {
    const cells = heads.map((head) => {
      if (view === undefined) return "";
      if (isSmall) return view.get(head) ?? "-";
      return `${[...view.values()].filter((status) => status === head).length}`;
    });
    const about = pid === undefined ? "down" : `rpc ${rpcAddress}  pid ${pid}`;
    return [name, ...cells, about];
  });
  const table = [["seen by", ...heads, ""], ...rows];
  const widths =
    table[0]?.map((_, column) =>
      Math.max(...table.map((row) => row[column]?.length ?? 0))
    ) ?? [];
  const lines = table.map((row) =>
    row.map((cell, column) => cell.padEnd(widths[column] ?? 0)).join("  ")
      .trimEnd()
  );
  return lines.join("\n");
}

/** A line for each change, such as `n1 sees n2, n3 alive` or `99 agents see n2 failed`. */
export function renderChanges(
  before: readonly Observer[],
  after: readonly Observer[],
): string[] {
  const places = new Map(after.map(({ name }, i) => [name, i]));
  const indexOf = (name: string) => places.get(name) ?? places.size;
  const sightings = after.flatMap(({ name, view }, i) => {
    const old = before[i]?.view;
    const changed = [...view ?? []]
      .filter(([other, status]) => old?.get(other) !== status);
    const byStatus = Map.groupBy(changed, ([, status]) => status);
    return [...byStatus].map(([status, members]) => {
      // In the order of the table: n2 before n10.
      const others = members.map(([other]) => other)
        .sort((a, b) => indexOf(a) - indexOf(b));
      const who = others.length > NAMES_MAX
        ? `${others.length} members`
        : others.join(", ");
      return { name, seen: `${who} ${status}` };
    });
  });
  const silent = after.filter(({ view }, i) =>
    view === undefined && before[i]?.view !== undefined
  );
  return [
    ...[...Map.groupBy(sightings, ({ seen }) => seen)].flatMap((
      [seen, group],
    ) =>
      group.length > NAMES_MAX
        ? [`${group.length} agents see ${seen}`]
        : group.map(({ name }) => `${name} sees ${seen}`)
    ),
    ...silent.map(({ name }) => `${name} does not answer`),
  ];
}
