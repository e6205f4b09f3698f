/** The records of `/v1/watch/members`: first all members, then every change. */

import { utf8Bytes } from "../../kit/bytes.ts";
import { acceptsTraffic, type ViewMember } from "../../views/member.ts";
import { heldJson, memberJson } from "../../views/member_json.ts";
import type { LiveView, Published } from "../../views/published.ts";
import { WeakMemo } from "./weak_memo.ts";
import { MemberLists } from "./member_lists.ts";
import type { RecordSource, StreamRecord } from "./streams.ts";

/** Which list: the one to act on, or the members as they are. */
export type ListName = "members" | "current";

/** @param index of the list that the client already has, if any */
export function memberChanges(
  view: LiveView,
  list: ListName,
  index: string | undefined,
): RecordSource {
  let known = view.published.index === index ? view.published : undefined;
  return {
    take() {
      const { published } = view;
      const before = known;
      known = published;
      if (before === published) return [];
      return before === undefined
        ? snapshotOf(published, list)
        : steps[list].of(
          published,
          () => changesBetween(before, published, list),
          before.index,
        );
    },
    progress() {
      const published = known ?? view.published;
      const json = `${startOfList(published)}}`;
      return { event: "progress", id: published.index, json };
    },
    subscribe: (wake) => view.subscribe(wake),
  };
}

async function snapshotOf(
  published: Published,
  list: ListName,
): Promise<readonly StreamRecord[]> {
  const start = utf8Bytes(`${startOfList(published)},"members":`);
  const members = await lists.encode(published[list]);
  const json = [start, ...members, utf8Bytes("}")];
  return [{ event: "snapshot", id: published.index, json }];
}

/** An object in JSON that says which list follows, without its end. */
export function startOfList({ index, held }: Published): string {
  return JSON.stringify({ index, held: heldJson(held) }).slice(0, -1);
}

/** Without round trip times, which change all the time. */
const lists = new MemberLists((member) => memberText(member));

/**
 * The newest step to each list, which many readers take. The list before is named by its index:
 * if each step held both, one slow reader would keep all lists since its own in memory.
 */
const steps = {
  members: new WeakMemo<Published, readonly StreamRecord[], string>(),
  current: new WeakMemo<Published, readonly StreamRecord[], string>(),
};

/**
 * All but the last record have no id: a client that has read only some of them must get a
 * snapshot when it connects again.
 */
function changesBetween(
  from: Published,
  to: Published,
  list: ListName,
): StreamRecord[] {
  const before = new Map(from[list].map((each) => [each.name, each]));
  const records: { event: string; json: string }[] = [];
  for (const each of to[list]) {
    const { name } = each;
    const known = before.get(name);
    before.delete(name);
    if (known === each) continue;
    if (known === undefined || memberText(known) !== memberText(each)) {
      records.push({ event: "put", json: memberText(each) });
    }
  }
  for (const name of before.keys()) {
    records.push({ event: "delete", json: JSON.stringify({ name }) });
  }
  const held = JSON.stringify(heldJson(to.held));
  if (held !== JSON.stringify(heldJson(from.held))) {
    records.push({ event: "held", json: held });
  }
  return records.map((record, index) =>
    index === records.length - 1 ? { ...record, id: to.index } : record
  );
}

/** @param rttMs `undefined` if unknown */
export function memberText(member: ViewMember, rttMs?: number): string {
  const text = JSON.stringify({
    ...memberJson(member),
    gets_work: member.getsTraffic ?? acceptsTraffic(member),
  });
  return rttMs === undefined ? text : `${text.slice(0, -1)},"rtt_ms":${rttMs}}`;
}
