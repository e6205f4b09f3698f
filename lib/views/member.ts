/**
 * A member as views, plug-ins, HTTP and DNS see it.
 *
 * It adds to the engine's `Member` what the member's tags say about its
 * service:
 *
 *     serf tags -set port=8080 -set weight=3
 *
 * Any member can announce any tags, and readers write these values into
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
   * Whether readers give it traffic. It is set only if this differs from
   * `acceptsTraffic`; see `traffic.ts`.
   */
  readonly getsTraffic?: boolean;
  /**
   * Absent if the member works, was given up (`stopped.ts`), or is lost and was
   * never seen working.
   */
  readonly stop?: Stop | undefined;
  /** Set if it is alive, but its machine does not answer. */
  readonly isUnreachable?: true;
  /** Set if a view keeps it, and therefore shows it as if it were healthy. */
  readonly isHeld?: true;
  /**
   * The member as it is, if a view shows it otherwise (`shown.ts`). The rule in
   * `traffic.ts` judges this one.
   */
  readonly real?: ViewMember;
  /** The member as it was at its last loss, if it is back but waits because it flaps. */
  readonly lastLoss?: ViewMember;
  /**
   * Set if it flaps, and is therefore shown as it was when it was lost. The
   * text is for people: "failed 3 times within 10 min, and stays out until it
   * has been healthy for 1 min".
   */
  readonly flapping?: string;
}

/** What this agent knows about a member that does not work. */
export interface Stop {
  /** When it stopped, on the monotonic clock. */
  readonly atMs: number;
  /**
   * Set for a live member with a critical check that this agent has never seen
   * working, or has given up since. It has no grade, and is never a last server.
   * `atMs` is when the agent found it so, and it is overdue from the start.
   */
  readonly isUnseen?: true;
  /** Whether `views.hold` has passed since then. */
  readonly isOverdue: boolean;
  /** The state of the tag `port`, or of the machine if there is no such tag. */
  readonly port: PortState;
  /** The states of other ports that lists use, by number. Read them with `portStateOf`. */
  readonly otherPorts?: ReadonlyMap<number, PortState> | undefined;
  /** The agent's settings, which readers need for the rule. */
  readonly rules: Pick<
    ViewSettings,
    "viewHoldMs" | "viewPortProbes" | "viewShrinkPercent" | "viewShrinkWindowMs"
  >;
}

/** The result of the dials so far; see `dials.ts`. */
export type PortState = "unprobed" | "answers" | "silent" | "broken";

/**
 * What the dials have found at a port of a member.
 *
 * @param port the tag `port` if absent
 */
export function portStateOf(
  { service, stop }: Pick<ViewMember, "service" | "stop">,
  port = service.port,
): PortState {
  if (!stop?.rules.viewPortProbes) return "unprobed";
  return port === undefined || port === service.port
    ? stop.port
    : stop.otherPorts?.get(port) ?? "unprobed";
}

/** The `stop` of a member that this agent has seen working. */
export function seenStopOf({ stop }: ViewMember): Stop | undefined {
  return stop?.isUnseen ? undefined : stop;
}

/** A port counts as answering until a dial shows otherwise. */
export function countsAsAnswering(state: PortState): boolean {
  return state === "answers" || state === "unprobed";
}

/** What a member says about its service, in its tags. */
export interface Service {
  /**
   * The tag `addr`, or else the gossip address. An IP address is in its
   * canonical form.
   */
  readonly address: string;
  readonly port: number | undefined;
  readonly ports: ReadonlyMap<string, number>;
  /** The tag `weight`; 1 if absent. */
  readonly weight: number;
  /**
   * The tag `slot`: a position in a list that a replacement member can take
   * over.
   */
  readonly slot: string | undefined;
  /** The tag `backup=yes`. */
  readonly isBackup: boolean;
  /** The tag `drain=yes`: the member wants no new traffic. */
  readonly isDraining: boolean;
  /**
   * The tag `check` under the key "", and each `check.NAME` under NAME. Read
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
}

/**
 * The tag that says what a member is for. Members with the same role can
 * replace each other.
 */
export const ROLE_TAG = "role";
export const DRAIN_TAG = "drain";
/**
 * The tag that reports failing checks, such as `critical:web+db`. It is absent
 * while all checks pass. A tag `check.NAME` is only about the service at
 * `port.NAME`.
 */
export const CHECK_TAG = "check";
/** Stands for the checks whose names do not fit into the tag. */
export const MORE_CHECKS = "more";
/** Matches names of checks that are joined with "+". */
const CHECK_NAMES = /^[\w.-]{1,32}(?:\+[\w.-]{1,32})*$/;
/** The most characters in the list of names in a tag. */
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

/** The tag `role`; "" if the member has none. */
export function roleOfMember({ tags }: Pick<Member, "tags">): string {
  return tags.get(ROLE_TAG) ?? "";
}

/** Whether the agent of a member has failed, is unreachable, is leaving or has left. */
export function isLost({ status, isUnreachable }: ViewMember): boolean {
  return status !== "alive" || isUnreachable === true;
}

export function isLeaving({ status }: ViewMember): boolean {
  return status === "leaving" || status === "left";
}

/**
 * A copy of a member as if it were working: alive, reachable and without
 * failing checks.
 */
export function asWorking(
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
    address: isAddress(address) ? usualForm(address) : ip,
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

/** Parses a value of the tag `check`; `undefined` if it is malformed. */
function readHealth(value: string): Health | undefined {
  const [, state, names = ""] = /^(warning|critical):(.+)$/s.exec(value) ?? [];
  if (names.length > CHECK_NAMES_MAX || !CHECK_NAMES.test(names)) {
    return undefined;
  }
  return { state: state as Health["state"], checks: names.split("+") };
}

/**
 * The health of a member or of one of its services. An unreachable member gets
 * the critical check `unreachable`, because existing programs already know what
 * to do with a critical check.
 *
 * @param name the NAME of a tag `port.NAME`; "" for the member as a whole
 */
export function healthOf(member: ViewMember, name = ""): Health {
  return member.isUnreachable ? UNREACHABLE : ownHealthOf(member, name);
}

/**
 * The health of a service by the member's own checks, ignoring reachability:
 * the worse of the checks of the whole member and those of that service.
 *
 * @param name the NAME of a tag `port.NAME`; "" for the member as a whole
 */
export function ownHealthOf({ service }: ViewMember, name = ""): Health {
  const whole = service.checks.get("") ?? HEALTHY;
  const own = service.checks.get(name);
  return own === undefined || whole.state === "critical" ? whole : own;
}

/**
 * Normalizes an IP address. Other programs show `FD00::0:2` as `fd00::2`, and
 * plug-ins compare the two texts.
 */
function usualForm(address: string): string {
  const ip = parseIp(address);
  return ip === undefined ? address : formatIp(ip);
}

export function isDraining(tags: ReadonlyMap<string, string>): boolean {
  return isYes(tags.get(DRAIN_TAG));
}

/**
 * Whether a member is ready for new traffic: it is alive, reachable and not
 * draining, and has no critical check. Views use this to detect losses. Whether
 * the member really gets traffic is decided in `traffic.ts`.
 *
 * @param name the NAME of a tag `port.NAME`; "" for the member as a whole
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
