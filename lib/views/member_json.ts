/**
 * The JSON form of members, which the HTTP port, plug-ins and the library
 * share. The manual names its fields, so they must keep their names.
 */

import type { Member, MemberStatus } from "../serf/member/member.ts";
import { healthOf, type ViewMember } from "./member.ts";
import type { Held } from "./published.ts";

/** The service that a member describes in its tags. */
export interface HttpService {
  /** The `addr` tag, or else the gossip address. */
  readonly addr: string;
  /** The `port` tag. */
  readonly port?: number;
  /** The `port.NAME` tags, by name. */
  readonly ports: Readonly<Record<string, number>>;
  /** The `weight` tag, or else 1. */
  readonly weight: number;
  /** The `slot` tag. */
  readonly slot?: string;
  /** Whether the member has the `backup=yes` tag. */
  readonly backup: boolean;
  /** Whether the member has the `drain=yes` tag, and wants no new traffic. */
  readonly drain: boolean;
  /**
   * The state of the member's checks; absent if all pass. A `critical` member
   * wants no traffic.
   */
  readonly health?: "warning" | "critical";
  /**
   * The names of the checks in that state. The last is `more` if the list is
   * incomplete.
   */
  readonly checks?: readonly string[];
  /** The state of each service with a `port.NAME` tag, if it differs from `health`. */
  readonly port_health?: Readonly<Record<string, "warning" | "critical">>;
}

/** A member in a list that is protected against mass removal during a partition or at startup. */
export interface HttpMember {
  /** The member's name, which is unique in the cluster. */
  readonly name: string;
  /** The IP address for gossip. */
  readonly addr: string;
  /** The port for gossip. */
  readonly port: number;
  /** The status as this agent sees it. */
  readonly status: MemberStatus;
  /** The member's tags. */
  readonly tags: Readonly<Record<string, string>>;
  /** The version of the Serf protocol. */
  readonly protocol: number;
  /** When it got this status, as far as the agent knows, in ISO 8601. */
  readonly since: string;
  /** The estimated round-trip time from the agent; absent in `watchMembers`. */
  readonly rtt_ms?: number;
  /** The service that its tags describe. */
  readonly service: HttpService;
  /**
   * Whether programs that follow the list give it new traffic; present only
   * over HTTP.
   */
  readonly gets_work?: boolean;
  /**
   * Present if it is alive, but its machine responds to no member. `service.health` is then
   * `critical`.
   */
  readonly unreachable?: boolean;
  /** Why it is excluded although it may have recovered; absent unless it flaps. */
  readonly flapping?: string;
}

/** Why an agent shows an older list of members. */
export interface HttpHeld {
  /**
   * `shrink`: too many members failed together. `alone`: the agent itself may
   * be cut off. `cold`: the agent has not found the cluster yet.
   */
  readonly by: "shrink" | "alone" | "cold";
  /** When the hold began, in ISO 8601. */
  readonly since: string;
  /**
   * When it ends at the latest; absent if only a recovery or an operator ends
   * it.
   */
  readonly until?: string;
  /** The human-readable reason. */
  readonly text: string;
}

/** The members that match, at one moment. */
export interface HttpMemberList {
  /** A value that changes whenever the list changes. */
  readonly index: string;
  /** Why `members` is an older list; `null` if it is current. */
  readonly held: HttpHeld | null;
  /** The stabilised list for programs to act on, sorted by name. */
  readonly members: readonly HttpMember[];
  /**
   * The members as they are now; present only if they differ from `members`,
   * and never in `watchMembers`.
   */
  readonly current?: readonly HttpMember[];
}

/**
 * The JSON of a member in an event, without the fields that only a view knows.
 */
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
 * Formats a time as `toISOString` does, for years of four digits. We avoid that
 * method because its first call costs an agent 1.5 MB of memory.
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
