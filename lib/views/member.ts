/**
 * A member as everything above the engine has it: views, plug-ins, HTTP and DNS.
 *
 * Besides what the engine knows, it has what the tags of the member say about a service:
 *
 *     serf tags -set port=8080 -set weight=3
 *
 * Any member can announce any tags, and readers write these values into configuration
 * files. So a value of the wrong form counts as absent.
 */

import { formatIp, parseIp } from "../kit/address.ts";
import { isAddress, isYes, readNumber } from "../kit/service_tags.ts";
import type { Member, MemberStatus } from "../serf/member/member.ts";

export interface ViewMember extends Member {
  readonly service: Service;
  /** Wall clock: when the member got its status, as far as this agent knows. */
  readonly sinceMs: number;
  /** Whether readers give it work, if that is not what it says itself; see `traffic.ts`. */
  readonly getsTraffic?: boolean;
  /**
   * When this agent last saw it stop working, ms; only comparable with that of other members.
   * Absent if it works, if it was never seen working, or if an operator has given it up. The floor
   * of `traffic.ts` goes by this.
   */
  readonly stoppedMs?: number | undefined;
  /** Whether it is alive, but its machine answers nobody; see `lib/swim/unreachable.ts`. */
  readonly isUnreachable?: true;
  /** Whether its loss is held back: all else is as it was before. */
  readonly isHeld?: true;
  /**
   * Why it is shown as it was when it was lost, and not as it is, for people: "failed 3 times
   * within 10 min, and stays out until it has been healthy for 1 min".
   */
  readonly flapping?: string;
}

/** What a member says about its service, in its tags. */
export interface Service {
  /** The tag `addr`, or else the gossip address. An IP address is in its usual form. */
  readonly address: string;
  readonly port: number | undefined;
  readonly ports: ReadonlyMap<string, number>;
  /** The tag `weight`; 1 if absent. */
  readonly weight: number;
  /** The tag `slot`: a place that a replacement can take over. */
  readonly slot: string | undefined;
  /** The tag `backup=yes`. */
  readonly isBackup: boolean;
  /** The tag `drain=yes`: no new work, please. */
  readonly isDraining: boolean;
  /** The tags `check` under "" and `check.NAME` by name; read them with `healthOf`. */
  readonly checks: ReadonlyMap<string, Health>;
}

/** What a member says of its own checks. */
export interface Health {
  /** `critical`: no work, please. `warning` is only shown. */
  readonly state: "healthy" | "warning" | "critical";
  /** The checks in that state. The last one is `MORE_CHECKS` if there was no room for all. */
  readonly checks: readonly string[];
}

/** The tag that says what a member is for. Members with the same one can replace each other. */
export const ROLE_TAG = "role";
export const DRAIN_TAG = "drain";
/**
 * The tag that tells of failing checks, such as `critical:web+db`; absent while all is healthy.
 * With a dot and the name of a `port.NAME` behind it, it is about that service only.
 */
export const CHECK_TAG = "check";
/** Stands for the checks that have no room in the tag. */
export const MORE_CHECKS = "more";
/** Names of checks with "+" between them. */
const CHECK_NAMES = /^[\w.-]{1,32}(?:\+[\w.-]{1,32})*$/;
/** Longest list of such names, in characters. */
export const CHECK_NAMES_MAX = 64;
const HEALTHY: Health = { state: "healthy", checks: [] };
const UNREACHABLE: Health = { state: "critical", checks: ["unreachable"] };
const NO_CHECKS: ReadonlyMap<string, Health> = new Map();
const NAMED_CHECK = `${CHECK_TAG}.`;
const NAMED_PORT = "port.";
/** Most members have none, and a map for each takes memory. */
const NO_PORTS: ReadonlyMap<string, number> = new Map();

/** @param isUnreachable counts only for a member that is alive */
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

/** A member in a list that an agent has sent or stored, without the versions of its protocols. */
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

/** A member as it was while it worked: alive, reachable, and without failing checks. */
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

/** Whether a tag tells of checks. Such tags come and go, so nobody should be restarted for them. */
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

/** Reads a value of the tag `check`; `undefined` if it has another form. */
function readHealth(value: string): Health | undefined {
  const [, state, names = ""] = /^(warning|critical):(.+)$/s.exec(value) ?? [];
  if (names.length > CHECK_NAMES_MAX || !CHECK_NAMES.test(names)) {
    return undefined;
  }
  return { state: state as Health["state"], checks: names.split("+") };
}

/**
 * How a member is, or one of its services. An unreachable member has the critical check
 * `unreachable`: programs that users have written already know what to do with a critical check.
 *
 * @param name of a `port.NAME`; "" for the member
 */
export function healthOf(member: ViewMember, name = ""): Health {
  return member.isUnreachable ? UNREACHABLE : ownHealthOf(member, name);
}

/**
 * How a member is by its own checks, or one of its services: the worse of what it says of
 * itself and of that service.
 *
 * @param name of a `port.NAME`; "" for the member
 */
export function ownHealthOf({ service }: ViewMember, name = ""): Health {
  const whole = service.checks.get("") ?? HEALTHY;
  const own = service.checks.get(name);
  return own === undefined || whole.state === "critical" ? whole : own;
}

/** Other programs show `FD00::0:2` as `fd00::2`, and readers compare. */
function usualForm(address: string): string {
  const ip = parseIp(address);
  return ip === undefined ? address : formatIp(ip);
}

export function isDraining(tags: ReadonlyMap<string, string>): boolean {
  return isYes(tags.get(DRAIN_TAG));
}

/**
 * Whether a member takes new work: it is alive and reachable, does not drain, and no check of it is
 * critical. Views use this to tell losses. Whether the member gets traffic is decided in `traffic.ts`.
 *
 * @param name of a `port.NAME`, for the work of that service; "" for that of the member
 */
export function acceptsTraffic(member: ViewMember, name = ""): boolean {
  const { status, service: { isDraining, checks } } = member;
  return status === "alive" && !isDraining && !member.isUnreachable &&
    (checks.size === 0 || healthOf(member, name).state !== "critical");
}
