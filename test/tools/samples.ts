/**
 * Members and events for tests. Tests that also run on Node and Bun import them from here, because
 * `fake_agent.ts` loads parts of the agent, which need Deno.
 */

import { parseIp } from "../../lib/kit/address.ts";
import type { QueryEvent, UserEvent } from "../../lib/serf/event.ts";
import type { Member, MemberStatus } from "../../lib/serf/member/member.ts";

/** A query without a deadline. */
export function queryEvent(given: Partial<QueryEvent> = {}): QueryEvent {
  return {
    type: "query",
    ltime: 1n,
    id: 7,
    name: "load",
    payload: new Uint8Array(0),
    sourceNode: "n1",
    sourceAddr: Uint8Array.of(127, 0, 0, 1),
    sourcePort: 7946,
    relayFactor: 0,
    deadlineMs: Infinity,
    ...given,
  };
}

export function userEvent(given: Partial<UserEvent> = {}): UserEvent {
  return {
    type: "user",
    ltime: 1n,
    name: "deploy",
    coalesce: false,
    payload: new Uint8Array(0),
    ...given,
  };
}

/** A member with the usual protocol numbers. */
export function member(
  name: string,
  given: {
    readonly ip?: string;
    readonly port?: number;
    readonly status?: MemberStatus;
    readonly tags?: Readonly<Record<string, string>>;
  } = {},
): Member {
  const ip = given.ip ?? "127.0.0.1";
  return {
    name,
    addr: parseIp(ip) as Uint8Array,
    ip,
    port: given.port ?? 7946,
    tags: new Map(Object.entries(given.tags ?? {})),
    status: given.status ?? "alive",
    protocolMin: 1,
    protocolMax: 5,
    protocolCur: 2,
    delegateMin: 2,
    delegateMax: 5,
    delegateCur: 5,
  };
}
