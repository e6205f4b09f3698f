/**
 * A member as views, plug-ins, HTTP and DNS see it.
 *
 * It adds to the engine's `Member` what the member's tags say about its
 * service:
 *
 *     serf tags -set port=8080 -set weight=3
 *
 * Any member can announce any tags, and subscribers write these values into
 * configuration files. So a malformed value counts as absent.
 */

import { formatIp, parseIp } from "../kit/address.ts";
import { isAddress, isYes, readNumber } from "../kit/service_tags.ts";
import type { Member, MemberStatus } from "../serf/member/member.ts";
import type { ViewSettings } from "./settings.ts";

export interface ViewMember extends Member {
  readonly service: Service;
  /**
   * When the member got its status, on the wall clock, as far as this agent
   * knows.
   */
  readonly sinceMs: number;
  /**
   * Whether the traffic policy (`traffic.ts`) gives it traffic. Set only if this differs from
   * `acceptsTraffic`.
   */
  readonly getsTraffic?: boolean;
  /**
   * The current outage. Absent if the member is healthy or was evicted (`eviction.ts`), or if its
   * agent is down and it was never seen healthy.
   */
  readonly outage?: Outage | undefined;
  /**
   * Since when this agent has seen it alive with a check that has no result, on the monotonic clock.
   *
   * @internal
   */
  readonly pendingSinceMs?: number;
  /** Set if it is known only from before this agent's restart. */
  readonly isRestored?: true;
  /** Set if it is restored, and this agent has not seen it fail or leave. */
  readonly wasAlive?: true;
  /** Set if it is alive, but its machine does not answer. */
  readonly isUnreachable?: true;
  /** Set if a view retains it, and therefore shows it as if it were healthy. */
  readonly isHeld?: true;
  /**
   * The member's actual state, if a view presents a different one (`shown.ts`). The traffic policy
   * evaluates the actual state.
   */
  readonly actualState?: ViewMember;
  /**
   * The member's state at its last failure, if it has recovered but is waiting out flap damping.
   */
  readonly lastFailure?: ViewMember;
  /**
   * When it recovered, on the monotonic clock, and its state until then. Set for `GRACE_MS`, if
   * another member was critical.
   */
  readonly recovery?:
    | { readonly atMs: number; readonly before: ViewMember }
    | undefined;
  /**
   * Set if it flaps, and is therefore shown as it was at its last failure. The text is
   * human-readable: "failed 3 times within 10 min, and stays out until it has been healthy for 1
   * min".
   */
  readonly flapping?: string;
}

/**
 * The record of a member that has stopped accepting traffic for at least one service, for any
 * reason: its agent is down, a check is critical, it is drained, or its weight became 0.
 */
export interface Outage {
  /** When the outage began, on the monotonic clock. */
  readonly atMs: number;
  /**
   * Set for a live member with a critical check that this agent has never seen healthy, or has
   * evicted since. The member has no priority tier, and is never a last-known-good server. `atMs`
   * is when the agent noticed the critical check, and the outage is expired from the start.
   */
  readonly isUnseen?: true;
  /** Whether `views.hold` has passed since `atMs`. */
  readonly isExpired: boolean;
  /** The probe state of the port in the `port` tag, or of the machine if there is no such tag. */
  readonly port: PortState;
  /** The states of other ports that lists use, by number. Read them with `portStateOf`. */
  readonly otherPorts?: ReadonlyMap<number, PortState> | undefined;
  /** The agent's settings, which subscribers need to apply the traffic policy. */
  readonly rules: Pick<
    ViewSettings,
    "viewHoldMs" | "viewPortProbes" | "viewShrinkPercent" | "viewShrinkWindowMs"
  >;
}

/** How long critical servers can keep their traffic after a time without a healthy server. */
export const GRACE_MS = 30_000;

/** The result of the port probes so far; see `port_probes.ts`. */
export type PortState = "unprobed" | "answers" | "silent" | "broken";

/**
 * The probe state of one of a member's ports.
 *
 * @param port the `port` tag if absent
 */
export function portStateOf(
  { service, outage }: Pick<ViewMember, "service" | "outage">,
  port = service.port,
): PortState {
  if (!outage?.rules.viewPortProbes) return "unprobed";
  return port === undefined || port === service.port
    ? outage.port
    : outage.otherPorts?.get(port) ?? "unprobed";
}

/** The member's outage record, but only if this agent saw the member healthy before the outage. */
export function observedOutageOf({ outage }: ViewMember): Outage | undefined {
  return outage?.isUnseen ? undefined : outage;
}

/** A port counts as responsive until a probe shows otherwise. */
export function isResponsive(member: ViewMember, port?: number): boolean {
  return ["answers", "unprobed"].includes(portStateOf(member, port));
}

/** The service that a member describes in its tags. */
export interface Service {
  /**
   * The `addr` tag, or else the gossip address. An IP address is in its
   * canonical form.
   */
  readonly address: string;
  readonly port: number | undefined;
  readonly ports: ReadonlyMap<string, number>;
  /** The `weight` tag; 1 if absent. */
  readonly weight: number;
  /**
   * The `slot` tag: a position in a list that a replacement member can take
   * over.
   */
  readonly slot: string | undefined;
  /** The `backup=yes` tag. */
  readonly isBackup: boolean;
  /** The `drain=yes` tag: the member wants no new traffic. */
  readonly isDraining: boolean;
  /**
   * The `check` tag under the key "", and each `check.NAME` under NAME. Read
   * them with `healthOf`.
   */
  readonly checks: ReadonlyMap<string, Health>;
}

/** The state of a member's health checks. */
export interface Health {
  /** A `critical` member wants no traffic. A `warning` is only shown. */
  readonly state: "healthy" | "warning" | "critical";
  /**
   * The names of the checks in that state. The last is `MORE_CHECKS` if not all
   * names fit into the tag.
   */
  readonly checks: readonly string[];
  /** Set if it is critical only because these checks have had no result since its agent started. */
  readonly isPending?: true;
}

/**
 * The tag that says what a member is for. Members with the same role can
 * replace each other.
 */
export const ROLE_TAG = "role";
export const DRAIN_TAG = "drain";
/**
 * The tag that reports failing checks, such as `critical:web+db`. It is absent
 * while all checks pass. A `check.NAME` tag is only about the service at
 * `port.NAME`.
 */
export const CHECK_TAG = "check";
/** Stands for the checks whose names do not fit into the tag. */
export const MORE_CHECKS = "more";
/** Follows the names of checks that have no result yet. */
export const NO_RESULT = "no-result";
/** Matches names of checks that are joined with "+". */
const CHECK_NAMES = /^[\w.-]{1,32}(?:\+[\w.-]{1,32})*$/;
/** The maximum number of characters in the list of names in a tag. */
export const CHECK_NAMES_MAX = 64;
const HEALTHY: Health = { state: "healthy", checks: [] };
const UNREACHABLE: Health = { state: "critical", checks: ["unreachable"] };
const NO_CHECKS: ReadonlyMap<string, Health> = new Map();
const NAMED_CHECK = `${CHECK_TAG}.`;
const NAMED_PORT = "port.";
/** Most members have no named ports, and share this map to save memory. */
const NO_PORTS: ReadonlyMap<string, number> = new Map();

/**
 * Makes a `ViewMember` by parsing the service tags of a member.
 *
 * @param isUnreachable is ignored unless the member is alive
 */
export function viewMember(
  member: Member,
  sinceMs: number,
  isUnreachable = false,
): ViewMember {
  const view = { ...member, service: serviceOf(member), sinceMs };
  return isUnreachable && member.status === "alive"
    ? { ...view, isUnreachable }
    : view;
}

/**
 * A member from a list that an agent has sent or stored, which lacks the
 * protocol versions.
 */
export interface ListedMember {
  readonly name: string;
  readonly addr: Uint8Array;
  readonly port: number;
  readonly status: string;
  readonly tags: ReadonlyMap<string, string> | undefined;
}

export function viewMemberOf(listed: ListedMember, sinceMs = 0): ViewMember {
  return viewMember({
    name: listed.name,
    addr: listed.addr,
    ip: listed.addr.length === 0 ? "" : formatIp(listed.addr),
    port: listed.port,
    status: listed.status as MemberStatus,
    tags: listed.tags ?? new Map(),
    protocolMin: 1,
    protocolMax: 5,
    protocolCur: 2,
    delegateMin: 2,
    delegateMax: 5,
    delegateCur: 5,
  }, sinceMs);
}

/** The `role` tag; "" if the member has none. */
export function roleOfMember({ tags }: Pick<Member, "tags">): string {
  return tags.get(ROLE_TAG) ?? "";
}

/** Whether the agent of a member has failed, is unreachable, is leaving or has left. */
export function isAgentDown({ status, isUnreachable }: ViewMember): boolean {
  return status !== "alive" || isUnreachable === true;
}

export function isLeaving({ status }: ViewMember): boolean {
  return status === "leaving" || status === "left";
}

/**
 * A copy of a member as if it were working: alive, reachable and without
 * failing checks.
 */
export function asHealthy(
  { isUnreachable: _, ...member }: ViewMember,
): ViewMember {
  const tags = new Map([...member.tags].filter(([tag]) => !isCheckTag(tag)));
  return viewMember({ ...member, status: "alive", tags }, member.sinceMs);
}

function serviceOf({ ip, tags }: Member): Service {
  const address = tags.get("addr")?.trim() ?? "";
  const ports: [string, number][] = [];
  for (const [tag, value] of tags) {
    if (!tag.startsWith(NAMED_PORT)) continue;
    const port = readNumber(value);
    if (port > 0) ports.push([tag.slice(NAMED_PORT.length), port]);
  }
  const weight = readNumber(tags.get("weight"));
  return {
    address: address !== "" && isAddress(address)
      ? canonicalAddress(address)
      : ip,
    port: readNumber(tags.get("port")) || undefined,
    ports: ports.length === 0 ? NO_PORTS : new Map(ports),
    weight: weight >= 0 ? weight : 1,
    slot: tags.get("slot") || undefined,
    isBackup: isYes(tags.get("backup")),
    isDraining: isDraining(tags),
    checks: checksIn(tags),
  };
}

/**
 * Whether a tag reports checks. These tags change often, so they should not
 * cause restarts of other programs.
 */
export function isCheckTag(tag: string): boolean {
  return tag === CHECK_TAG ||
    tag.startsWith(NAMED_CHECK) && tag.length > NAMED_CHECK.length;
}

function checksIn(
  tags: ReadonlyMap<string, string>,
): ReadonlyMap<string, Health> {
  const checks = new Map<string, Health>();
  for (const [tag, value] of tags) {
    const health = isCheckTag(tag) ? readHealth(value) : undefined;
    if (health !== undefined) checks.set(tag.slice(NAMED_CHECK.length), health);
  }
  return checks.size === 0 ? NO_CHECKS : checks;
}

/** Parses a value of the `check` tag; `undefined` if it is malformed. */
function readHealth(value: string): Health | undefined {
  const [, state, names = ""] = /^(warning|critical):(.+)$/s.exec(value) ?? [];
  if (names.length > CHECK_NAMES_MAX || !CHECK_NAMES.test(names)) {
    return undefined;
  }
  const checks = names.split("+");
  return state === "critical" && checks.length > 1 &&
      checks.at(-1) === NO_RESULT
    ? { state, checks: checks.slice(0, -1), isPending: true }
    : { state: state as Health["state"], checks };
}

/**
 * The health of a member or of one of its services. An unreachable member gets
 * the critical check `unreachable`, because existing programs already know what
 * to do with a critical check.
 *
 * @param name the NAME of a `port.NAME` tag; "" for the member as a whole
 */
export function healthOf(member: ViewMember, name = ""): Health {
  return member.isUnreachable ? UNREACHABLE : ownHealthOf(member, name);
}

/**
 * The health of a service by the member's own checks, ignoring reachability:
 * the worse of the checks of the whole member and those of that service.
 *
 * @param name the NAME of a `port.NAME` tag; "" for the member as a whole
 */
export function ownHealthOf({ service }: ViewMember, name = ""): Health {
  const whole = service.checks.get("") ?? HEALTHY;
  const own = service.checks.get(name);
  return own === undefined || whole.state === "critical" ? whole : own;
}

/** Whether a member's agent is up, and all its critical checks only lack their first results. */
export function awaitsFirstResults(member: ViewMember): boolean {
  const critical = [...member.service.checks.values()]
    .filter(({ state }) => state === "critical");
  return !isAgentDown(member) && critical.length > 0 &&
    critical.every(({ isPending }) => isPending);
}

/**
 * Normalizes an IP address. Other programs show `FD00::0:2` as `fd00::2`, and plug-ins compare the
 * two strings.
 */
function canonicalAddress(address: string): string {
  const ip = parseIp(address);
  return ip === undefined ? address : formatIp(ip);
}

export function isDraining(tags: ReadonlyMap<string, string>): boolean {
  return isYes(tags.get(DRAIN_TAG));
}

/**
 * Whether a member is ready for new traffic: it is alive, reachable and not draining, and has no
 * critical check. Views use this to detect failures. Whether the member really gets traffic is
 * decided in `traffic.ts`.
 *
 * @param name the NAME of a `port.NAME` tag; "" for the member as a whole
 */
export function acceptsTraffic(member: ViewMember, name = ""): boolean {
  const { status, service: { isDraining, checks } } = member;
  return status === "alive" && !isDraining && !member.isUnreachable &&
    (checks.size === 0 || healthOf(member, name).state !== "critical");
}

/**
 * Whether a member has stopped accepting traffic for at least one of its
 * services.
 */
export function acceptsLessTraffic(
  before: ViewMember,
  after: ViewMember,
): boolean {
  if (!acceptsTraffic(before)) return false;
  return !acceptsTraffic(after) ||
    after.service.checks.keys().some((name) =>
      acceptsTraffic(before, name) && !acceptsTraffic(after, name)
    );
}
