/**
 * The internal query `_serf_why`, which asks each member what it has recently observed of one
 * member.
 *
 * Its payload is the name of that member; with an empty payload, each member reports on itself.
 * `facts/observations.ts` defines the response, a JSON array. Its last item has the wall clock of the
 * member:
 *
 *     [1, 1, 3, ..., {"wallMs": 1798040000000}]
 *
 * That item may also have `notes`, a list of what the agent around the engine knows of the subject,
 * such as its state in the load balancer. They are not a query of their own, because agents that do
 * not know a query would run their users' handlers for it.
 */

import {
  collectObservations,
  encodeObservations,
  type Testimony,
} from "../../facts/observations.ts";
import { utf8Bytes, utf8Text } from "../../kit/bytes.ts";
import type { SwimEngine } from "../../swim/engine.ts";
import type { SerfCore } from "../core.ts";
import type { ReplySender } from "./reply_sender.ts";
import type { InternalHandler } from "./member_queries.ts";

/** Maximum number of bytes of notes. The rest of a response is for the observations. */
const NOTES_BYTES_MAX = 400;
/** What a relay message adds to a response, without the name of the originator. */
const RELAY_BYTES = 128;

export function observationsOf(
  swim: SwimEngine,
  name: string,
  nowMs: number,
  originator?: string,
): Testimony {
  const member = swim.member(name);
  const members = swim.members();
  const addresses: string[] = [];
  if (member !== undefined) {
    const { ip, address } = member;
    addresses.push(address);
    const isAlone = members.every((other) =>
      other === member || other.ip !== ip
    );
    if (isAlone) addresses.push(address.slice(0, address.lastIndexOf(":")));
  }
  return collectObservations(
    swim.facts,
    { name, addresses },
    {
      state: member?.state ?? "none",
      live: swim.liveCount,
      known: members.length,
    },
    nowMs,
    originator,
  );
}

/** The last item of a response as JSON, after a comma; empty if there is nothing to add. */
function lastItemOf(
  wallMs: number | undefined,
  notes: readonly unknown[],
): string {
  const fitting = [...notes];
  while (utf8Bytes(JSON.stringify(fitting)).length > NOTES_BYTES_MAX) {
    fitting.pop();
  }
  const item = JSON.stringify({
    ...(wallMs !== undefined && { wallMs: Math.round(wallMs) }),
    ...(fitting.length > 0 && { notes: fitting }),
  });
  return item === "{}" ? "" : `,${item}`;
}

function lastItemIn(answer: Uint8Array): Readonly<Record<string, unknown>> {
  try {
    const value: unknown = JSON.parse(utf8Text(answer));
    return Array.isArray(value) ? value.at(-1) ?? {} : {};
  } catch {
    return {};
  }
}

/** The wall clock in a response; `undefined` if it is absent or the response is invalid. */
export function wallMsIn(answer: Uint8Array): number | undefined {
  const { wallMs } = lastItemIn(answer);
  return Number.isSafeInteger(wallMs) ? wallMs as number : undefined;
}

/**
 * The notes in a response; empty if there are none. They come from a peer and are not validated.
 */
export function notesIn(answer: Uint8Array): readonly unknown[] {
  const { notes } = lastItemIn(answer);
  return Array.isArray(notes) ? notes : [];
}

/**
 * Creates the handler of `_serf_why`. It sends no response if the recording of facts is switched
 * off.
 */
export function whyHandler(
  core: SerfCore,
  replySender: ReplySender,
): InternalHandler {
  const answer: InternalHandler = (query) => {
    const { swim, dependencies: { wallMs } } = core;
    const { facts, local } = swim;
    if (facts === undefined) return;
    const self = local?.name ?? "";
    const name = utf8Text(query.payload) || self;
    const originator = name === self ? query.sourceNode : "";
    const observations = observationsOf(swim, name, core.nowMs, originator);
    const answerWith = (notes: readonly unknown[]): Uint8Array | undefined => {
      const lastItem = lastItemOf(wallMs?.(), notes);
      // Leave room for the relay header, so that relayed copies fit too.
      const wrapBytes = RELAY_BYTES +
        utf8Bytes(query.sourceNode + lastItem).length;
      const payload = encodeObservations(
        observations,
        ({ length }) =>
          replySender.fits(query, new Uint8Array(length + wrapBytes)),
      );
      return payload &&
        utf8Bytes(`${utf8Text(payload).slice(0, -1)}${lastItem}]`);
    };
    const notes = core.whyNotes?.(utf8Text(query.payload)) ?? [];
    const response = answerWith(notes) ?? answerWith([]);
    if (response !== undefined) {
      replySender.respondInternally(query, response, "why");
    }
  };
  // The ages of the facts count from the arrival of the response.
  return (query) => replySender.spreader.postpone(query, () => answer(query));
}
