/**
 * Produces the stream of `/v1/watch/members`: a `snapshot` record with all members, then a `put` or
 * `delete` record for each change.
 *
 * The members come from a view: a filtered list that is stabilised, which means that it keeps
 * flapping members out, and is held while it retains failed members in their previous state. A
 * `held` record reports a change of the hold. Each version of a view is a `Published`, and its
 * `index` is the version's id.
 */

import { utf8Bytes } from "../../kit/bytes.ts";
import { acceptsTraffic, type ViewMember } from "../../views/member.ts";
import { heldJson, memberJson } from "../../views/member_json.ts";
import {
  differenceOf,
  type LiveView,
  type Published,
} from "../../views/published.ts";
import { WeakMemo } from "./weak_memo.ts";
import { MemberLists } from "./member_lists.ts";
import type { RecordSource, StreamRecord } from "./streams.ts";

/** Which list of a view to send: the stabilised `members`, or the `current` state. */
export type ListName = "members" | "current";

/**
 * Returns the changes of a view as the source of a stream. A slow reader skips intermediate lists,
 * and gets the difference to the newest.
 *
 * @param index the index of the list that the client already has; it gets a snapshot unless that
 *   list is still the newest
 */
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
        : cachedChanges[list].of(
          published,
          () => changesBetween(before, published, list),
          before.index,
        );
    },
    progress() {
      const published = known ?? view.published;
      const json = `${listJsonPrefix(published)}}`;
      return { event: "progress", id: published.index, json };
    },
    subscribe: (wake) => view.subscribe(wake),
  };
}

async function snapshotOf(
  published: Published,
  list: ListName,
): Promise<readonly StreamRecord[]> {
  const start = utf8Bytes(`${listJsonPrefix(published)},"members":`);
  const members = await lists.encode(published[list]);
  const json = [start, ...members, utf8Bytes("}")];
  return [{ event: "snapshot", id: published.index, json }];
}

/** Returns the start of a list's JSON object: its `index` and `held`, without the closing brace. */
export function listJsonPrefix({ index, held }: Published): string {
  return JSON.stringify({ index, held: heldJson(held) }).slice(0, -1);
}

/** The encoded lists. They leave out round trip times, which change all the time. */
const lists = new MemberLists((member) => memberText(member));

/**
 * Caches the latest result of `changesBetween` for each newer list, because many readers need the
 * same one. An entry refers to the earlier list only by its index. If it referred to the list
 * itself, one slow reader would keep all later lists in memory.
 */
const cachedChanges = {
  members: new WeakMemo<Published, readonly StreamRecord[], string>(),
  current: new WeakMemo<Published, readonly StreamRecord[], string>(),
};

/**
 * Returns the difference between two lists as records. Only the last record has an id, so a client
 * that reconnects after reading only some of them gets a snapshot.
 */
function changesBetween(
  from: Published,
  to: Published,
  list: ListName,
): StreamRecord[] {
  const { removed, added } = differenceOf(from[list], to[list]);
  const before = new Map(removed.map((each) => [each.name, each]));
  const records: { event: string; json: string }[] = [];
  for (const each of added) {
    const { name } = each;
    const known = before.get(name);
    before.delete(name);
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

/**
 * Encodes a member as JSON.
 *
 * @param rttMs the estimated round trip time, if it is known
 */
export function memberText(member: ViewMember, rttMs?: number): string {
  const text = JSON.stringify({
    ...memberJson(member),
    gets_work: member.getsTraffic ?? acceptsTraffic(member),
  });
  return rttMs === undefined ? text : `${text.slice(0, -1)},"rtt_ms":${rttMs}}`;
}
