/** Says which server lists have confirmed a drain, and which were not asked. */

import { oneLine, shortList } from "../../kit/visible.ts";
import type { Coverage, ListAt } from "./balancers.ts";

/** The most lists that a text names; the others are counted. */
const LISTS_MAX = 4;

/** Names lists with their agents: "backend web at lb1, lb2; plug-in hosts at ns1". */
export function listsText(lists: readonly ListAt[]): string {
  const texts = [...Map.groupBy(lists, ({ name }) => name)].map((
    [name, same],
  ) => `${oneLine(name)} at ${shortList(same.map(({ agent }) => agent))}`);
  const rest = texts.length - LISTS_MAX;
  return texts.slice(0, LISTS_MAX).join("; ") +
    (rest > 0 ? `; and ${rest} more` : "");
}

/** Names the lists that may still send requests, in lines without a period. */
export function uncoveredNotes({ unmanaged, ignored }: Coverage): string[] {
  return [
    ...unmanaged.length === 0 ? [] : [
      `Not drained, because no plug-in manages it: ${listsText(unmanaged)}`,
    ],
    ...ignored.length === 0 ? [] : [`Not asked: ${shortList(ignored)}`],
  ];
}
