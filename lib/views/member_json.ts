/**
 * Members in JSON, the same over HTTP, for plug-ins and in the library. Clients of earlier
 * releases read it.
 */

import type { Member, MemberStatus } from "../serf/member/member.ts";
import { healthOf, type ViewMember } from "./member.ts";
import type { Held } from "./published.ts";

/** What the tags of a member say about its service. */
export interface HttpService {
  /** The tag `addr`, or else the gossip address. */
  readonly addr: string;
  /** The tag `port`. */
  readonly port?: number;
  /** The tags `port.NAME`, by name. */
  readonly ports: Readonly<Record<string, number>>;
  /** The tag `weight`, or else 1. */
  readonly weight: number;
  /** The tag `slot`. */
  readonly slot?: string;
  /** Whether the member has the tag `backup=yes`. */
  readonly backup: boolean;
  /** Whether the member has the tag `drain=yes`, and wants no new work. */
  readonly drain: boolean;
  /** What the member says of its checks; absent if all are healthy. `critical`: no work, please. */
  readonly health?: "warning" | "critical";
  /** The checks that say so; the last one is `more` if there are others. */
  readonly checks?: readonly string[];
  /** The same for services with a port of their own, by name, as far as it differs. */
  readonly port_health?: Readonly<Record<string, "warning" | "critical">>;
}

/** A member in a list that is safe to act on. */
export interface HttpMember {
  /** Unique in the cluster. */
  readonly name: string;
  /** IP address for gossip. */
  readonly addr: string;
  /** Port for gossip. */
  readonly port: number;
  /** As the agent sees it. */
  readonly status: MemberStatus;
  /** The member's tags. */
  readonly tags: Readonly<Record<string, string>>;
  /** Version of the Serf protocol. */
  readonly protocol: number;
  /** When it got this status, as far as the agent knows; as in ISO 8601. */
  readonly since: string;
  /** Estimated round trip time from the agent, ms; not in `watchMembers`. */
  readonly rtt_ms?: number;
  /** What its tags say about its service. */
  readonly service: HttpService;
  /** Whether programs that follow the list give it new work; only over HTTP. */
  readonly gets_work?: boolean;
  /** Present if it is alive, but its machine answers nobody. `service.health` is then `critical`. */
  readonly unreachable?: boolean;
  /** Why it is shown as it was when it failed, though it may be back; absent if it is not. */
  readonly flapping?: string;
}

/** Why an agent shows an older list of members. */
export interface HttpHeld {
  /** Too many failed; the agent itself is cut off; it has not found the cluster yet. */
  readonly by: "shrink" | "alone" | "cold";
  /** Since when, as in ISO 8601. */
  readonly since: string;
  /** Until when at the latest; absent if only a recovery or a person ends it. */
  readonly until?: string;
  /** The reason, for people. */
  readonly text: string;
}

/** The members that match, at one moment. */
export interface HttpMemberList {
  /** Changes with the list. */
  readonly index: string;
  /** Why `members` is an older list; `null` if it is current. */
  readonly held: HttpHeld | null;
  /** For programs that act on the list. Sorted by name. */
  readonly members: readonly HttpMember[];
  /** Only if `members` differs: the members as they are now. Not in `watchMembers`. */
  readonly current?: readonly HttpMember[];
}

/** A member in an event, where nothing more is known about it. */
export function eventMemberJson(
  member: Member,
): Omit<
  HttpMember,
  "since" | "service" | "gets_work" | "unreachable" | "flapping"
> {
  return {
    name: member.name,
    addr: member.ip,
    port: member.port,
    status: member.status,
    tags: Object.fromEntries(member.tags),
    protocol: member.delegateCur,
  };
}

export function memberJson(member: ViewMember): HttpMember {
  const { service, sinceMs, flapping } = member;
  return {
    ...eventMemberJson(member),
    since: timeText(sinceMs),
    service: {
      addr: service.address,
      ...(service.port !== undefined && { port: service.port }),
      ports: Object.fromEntries(service.ports),
      weight: service.weight,
      ...(service.slot !== undefined && { slot: service.slot }),
      backup: service.isBackup,
      drain: service.isDraining,
      ...healthJson(member),
    },
    ...(member.isUnreachable && { unreachable: true }),
    ...(flapping !== undefined && { flapping }),
  };
}

function healthJson(
  member: ViewMember,
): Pick<HttpService, "health" | "checks" | "port_health"> {
  const { state, checks } = healthOf(member);
  const ports = [...member.service.ports.keys()].flatMap((name) => {
    const own = healthOf(member, name).state;
    return own === state || own === "healthy" ? [] : [[name, own] as const];
  });
  return {
    ...(state !== "healthy" && { health: state, checks }),
    ...(ports.length > 0 && { port_health: Object.fromEntries(ports) }),
  };
}

export function heldJson(held: Held | undefined): HttpHeld | null {
  if (held === undefined) return null;
  const { by, sinceMs, untilMs, text } = held;
  return {
    by,
    since: timeText(sinceMs),
    ...(untilMs !== undefined && { until: timeText(untilMs) }),
    text,
  };
}

/**
 * In UTC, to the millisecond, for years of four digits. The first call of `toISOString`,
 * which does the same, costs an agent 1.5 MB of memory.
 */
export function timeText(ms: number): string {
  const at = new Date(ms);
  const two = (value: number) => String(value).padStart(2, "0");
  const month = two(at.getUTCMonth() + 1);
  const date = `${at.getUTCFullYear()}-${month}-${two(at.getUTCDate())}`;
  const time = [at.getUTCHours(), at.getUTCMinutes(), at.getUTCSeconds()]
    .map(two).join(":");
  const fraction = String(at.getUTCMilliseconds()).padStart(3, "0");
  return `${date}T${time}.${fraction}Z`;
}
