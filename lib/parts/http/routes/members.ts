/** `/v1/members` and `/v1/watch/members`: the members that match, and their changes. */

import * as requests from "../../../rpc/requests.ts";
import type { Coordinate } from "../../../coordinate/coordinate.ts";
import { utf8Bytes } from "../../../kit/bytes.ts";
import { monotonicMs } from "../../../system/clock.ts";
import type { Published } from "../../../views/published.ts";
import type { App } from "../app.ts";
import {
  listJsonPrefix,
  memberChanges,
  memberText,
} from "../member_changes.ts";
import { MemberLists } from "../member_lists.ts";
import { HELD, MEMBER } from "../member_schema.ts";
import type { HttpRequest, HttpResponse } from "../message.ts";
import { HttpProblem } from "../problem.ts";
import { rttMs } from "./coordinates.ts";
import { flag, list, object, optional, text } from "../../../kit/schema.ts";
import { openView, SELECTION } from "../selection.ts";
import { RESUMABLE, streamOf } from "../streams.ts";
import type { HttpPortAgent } from "../endpoint.ts";
import { readDuration, waitForChange } from "../wait.ts";

const MEMBERS = object({
  index: text("Changes with this list; for the parameter index"),
  held: HELD,
  members: list(MEMBER, "For programs that act on the list. Sorted by name"),
  current: optional(
    list(
      MEMBER,
      "The current member states; present only if they differ from members",
    ),
  ),
});

const WAIT_DEFAULT_MS = 60_000;
const WAIT_MAX_MS = 600_000;
/** How long round trip times are cached, ms. New estimates mean encoding all lists again. */
const ROUND_TRIPS_MS = 5_000;

export function addMembers(app: App): void {
  const answerWith = listAnswers(app.agent);
  app.add("GET", "/v1/members", {
    about: "List the members that match, now or when the list changes",
    scope: "read",
    query: {
      ...SELECTION,
      index: optional(
        text(
          "The index of an earlier answer: wait until the list has changed",
        ),
      ),
      wait: optional(
        text(
          "How long to wait with index, such as 30s; default 60s, at most 10m",
        ),
      ),
    },
    headers: {
      "If-None-Match":
        "The ETag of an earlier answer: 304 if the list is the same",
      "Prefer": "With wait=SECONDS, waits until the list has changed",
    },
    answer: MEMBERS,
  }, async (call) => {
    const { index, wait } = call.query;
    const waitMs = waitMsOf(wait, call.request);
    const view = await openView(app.agent, call.query);
    const isKnown = () =>
      index === undefined
        ? hasTag(call.request, view.published.index)
        : index === view.published.index;
    try {
      const isFollowing = index !== undefined ||
        waitMs !== undefined && call.request.headers.has("if-none-match");
      if (isFollowing) {
        await waitForChange(call, {
          limitMs: waitMs ?? WAIT_DEFAULT_MS,
          members: view.published.members.length,
          hasChanged: !isKnown(),
          subscribe: (onChange) =>
            view.subscribe(() => isKnown() || onChange()),
        });
      }
      const { published } = view;
      return index === undefined && isKnown()
        ? { status: 304, headers: { ETag: tagOf(published.index) }, body: "" }
        : await answerWith(published);
    } finally {
      view.close();
    }
  });

  app.add("GET", "/v1/watch/members", {
    about: "Stream the members that match, and then every change",
    scope: "read",
    query: {
      ...SELECTION,
      current: optional(
        flag(
          "Whether to show the current member states, also of the servers that the list retains",
        ),
      ),
    },
    ...RESUMABLE,
  }, async (call) => {
    const view = await openView(app.agent, call.query);
    const list = call.query.current ? "current" : "members";
    const lastId = call.request.headers.get("last-event-id");
    const changes = memberChanges(view, list, lastId);
    return streamOf(call, changes, () => view.close());
  });

  app.add("POST", "/v1/members/release", {
    about:
      "Remove the selected unhealthy members from all server lists of this agent",
    scope: "admin",
    query: SELECTION,
    change: () => "release members",
  }, async (call) => {
    const view = await openView(app.agent, call.query);
    view.release();
    view.close();
  });

  app.add("POST", "/v1/members/{name}/force-leave", {
    about: "Mark a failed member as left",
    forwards: requests.forceLeave,
    query: { prune: optional(flag("Whether to forget it entirely")) },
    args: ({ path, query }) => ({
      node: path.name,
      prune: query.prune ?? false,
    }),
  }, async ({ path: { name } }, forward) => {
    if (!app.agent.members().some((member) => member.name === name)) {
      throw new HttpProblem(404, `There is no member ${name}`);
    }
    await forward();
  });
}

/** Returns the function that makes the responses of `/v1/members`, with a cache for all clients. */
function listAnswers(
  target: HttpPortAgent,
): (published: Published) => Promise<HttpResponse> {
  const lists = new MemberLists((member, own: Coordinate | undefined) =>
    memberText(member, rttMs(own, target.coordinate(member.name)))
  );
  /** This agent's coordinate when the cached round trip times were estimated. */
  let own: Coordinate | undefined;
  let locatedMs = -Infinity;
  return async (published) => {
    const nowMs = monotonicMs();
    if (own === undefined || nowMs - locatedMs >= ROUND_TRIPS_MS) {
      own = target.coordinate(target.name);
      locatedMs = nowMs;
    }
    const { index, members, current } = published;
    return {
      headers: { ETag: tagOf(index) },
      body: [
        utf8Bytes(`${listJsonPrefix(published)},"members":`),
        ...await lists.encode(members, own),
        ...(current === members ? [] : [
          utf8Bytes(',"current":'),
          ...await lists.encode(current, own),
        ]),
        utf8Bytes("}\n"),
      ],
    };
  };
}

/**
 * Returns the ETag of a list. It is weak, because round trip times change without a new index.
 * Source: RFC 9110, section 8.8.1.
 */
function tagOf(index: string): string {
  return `W/"${index}"`;
}

/** Whether `If-None-Match` names the list with this index. Source: RFC 9110, section 13.1.2. */
function hasTag({ headers }: HttpRequest, index: string): boolean {
  const sent = headers.get("if-none-match");
  return sent !== undefined && (sent === "*" ||
    [...sent.matchAll(/"([^"]*)"/g)].some(([, tag]) => tag === index));
}

/**
 * Returns how long the client wants to wait, or `undefined` if it does not say.
 *
 * Source of the `Prefer: wait=SECONDS` header: RFC 7240.
 */
function waitMsOf(
  wait: string | undefined,
  { headers }: HttpRequest,
): number | undefined {
  const preferred = /\bwait=(\d{1,5})\b/.exec(headers.get("prefer") ?? "")?.[1];
  const sent = wait ?? (preferred && `${preferred}s`);
  return sent === undefined
    ? undefined
    : Math.min(WAIT_MAX_MS, readDuration(sent, "wait"));
}
