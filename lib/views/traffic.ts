/**
 * The one rule for which members get traffic. Plug-ins, DNS, the Consul API,
 * `serf why` and rollouts pass in their list of members, and only translate the
 * result into their format.
 *
 * A member is out if one of these obstacles applies. The first that applies is
 * reported:
 *
 * | Obstacle      | The member                                                  |
 * | ------------- | ----------------------------------------------------------- |
 * | `gone`        | has failed, is leaving or has left                          |
 * | `drain`       | has the tag `drain`                                         |
 * | `unreachable` | is on a machine that answers no member                      |
 * | `check`       | has a critical check                                        |
 * | `port`        | has no port, while the reader needs ports and others do     |
 * | `weight`      | has the weight 0                                            |
 * | `probation`   | answers, but was unreachable again and again a moment ago   |
 *
 * Probation is only a precaution. It does not apply if fewer members work than
 * are on probation.
 *
 * Among the other members, backups stand by as long as a regular member gets
 * traffic.
 *
 * A member whose loss is held back (`guard.ts`) arrives here as it was before
 * the loss, marked with `isHeld`. It counts as gone if the only members that
 * are known to work are backups, because that is the situation that backups are
 * for.
 *
 * **The floor.** If no member is known to work, the members that stopped last
 * keep the traffic; we call them the last servers. An empty list fails every
 * request for certain, while a member whose agent restarts or is cut off
 * usually still serves. Members that were healthy when they stopped come first,
 * and members with critical checks are used only if there are no others. The
 * floor never overrules an operator: a member that is drained or has the weight
 * 0 stays out.
 *
 * Source: Envoy's panic threshold, here at zero healthy hosts.
 */

import { ownHealthOf, roleOfMember, type ViewMember } from "./member.ts";

export type Obstacle =
  | "gone"
  | "drain"
  | "unreachable"
  | "check"
  | "port"
  | "weight"
  | "probation";

/** The service of a member that a reader is interested in. */
export interface Offer {
  /**
   * The NAME of a tag `port.NAME`, whose checks then count too; "" for the member
   * as a whole.
   */
  readonly service: string;
  readonly port: number | undefined;
}

/** The decision about one member of a list. */
export interface Traffic {
  readonly member: ViewMember;
  /**
   * `standby` is a backup that is not needed now. Programs that support backups
   * list it as such, and all others leave it out.
   */
  readonly state: "active" | "standby" | "out";
  /**
   * The reason against giving the member traffic. If it is not out in spite of
   * that, the floor keeps it.
   */
  readonly obstacle: Obstacle | undefined;
  /**
   * The service port; `undefined` if the member has none, or the reader does
   * not use ports.
   */
  readonly port: number | undefined;
}

/**
 * The floor includes the members that stopped within this time before the last
 * one. It covers a restart of all machines one after another. The addresses of
 * members that stopped earlier may belong to other machines by now.
 */
export const LAST_WAVE_MS = 600_000;

const ADDRESS_ONLY: Offer = { service: "", port: undefined };

/**
 * Decides which of a group of interchangeable members get traffic.
 *
 * @param members the members, in any status
 * @param offerOf returns a member's service and port; omit it for a reader that
 *   passes on only addresses
 * @returns an entry for each member, in the same order
 */
export function trafficOf(
  members: readonly ViewMember[],
  offerOf: (member: ViewMember) => Offer = () => ADDRESS_ONLY,
): Traffic[] {
  const offers = members.map(offerOf);
  const needsPort = offers.some(({ port }) => port !== undefined);
  const asListed = members.map((member, i): Entry => {
    const { service, port } = offers[i] as Offer;
    const isCritical = ownHealthOf(member, service).state === "critical";
    const lacksPort = needsPort && port === undefined;
    const obstacle = obstacleOf(member, isCritical, lacksPort);
    const isEligible = !member.service.isDraining && !lacksPort &&
      member.service.weight > 0;
    return { member, port, obstacle, isCritical, isEligible };
  });
  const entries = withBackupsFirst(withProbationLifted(asListed));
  const floor = floorOf(entries);
  const isIn = (entry: Entry) =>
    entry.obstacle === undefined || floor.has(entry);
  const hasRegular = entries.some((entry) =>
    isIn(entry) && !entry.member.service.isBackup
  );
  return entries.map((entry) => {
    const { member, obstacle, port } = entry;
    const standsBy = hasRegular && member.service.isBackup;
    const state = !isIn(entry) ? "out" : standsBy ? "standby" : "active";
    return { member, state, obstacle, port };
  });
}

interface Entry extends Omit<Traffic, "state"> {
  readonly isCritical: boolean;
  /** Whether its tags allow traffic, whatever its status and checks say. */
  readonly isEligible: boolean;
}

/**
 * Lets the members on probation in, if they outnumber the members that work. A backup does not
 * count against a regular member: a precaution is no reason to fail over.
 */
function withProbationLifted(entries: readonly Entry[]): readonly Entry[] {
  const isWaiting = ({ obstacle }: Entry) => obstacle === "probation";
  const waiting = entries.filter(isWaiting);
  if (waiting.length === 0) return entries;
  const isBackup = ({ member }: Entry) => member.service.isBackup;
  const backupsCount = waiting.every(isBackup);
  const working = entries.filter((entry) =>
    isKnownToWork(entry) && (backupsCount || !isBackup(entry))
  );
  if (waiting.length <= working.length) return entries;
  return entries.map((entry) =>
    isWaiting(entry) ? { ...entry, obstacle: undefined } : entry
  );
}

/** Marks held members as gone if backups work and no regular member does. */
function withBackupsFirst(entries: readonly Entry[]): readonly Entry[] {
  const working = entries.filter(isKnownToWork);
  const areAllBackups = working.length > 0 &&
    working.every(({ member }) => member.service.isBackup);
  if (!areAllBackups) return entries;
  return entries.map((entry) =>
    entry.obstacle === undefined && entry.member.isHeld
      ? { ...entry, obstacle: "gone" }
      : entry
  );
}

function obstacleOf(
  { status, service, isUnreachable, isOnProbation }: ViewMember,
  isCritical: boolean,
  lacksPort: boolean,
): Obstacle | undefined {
  if (status !== "alive") return "gone";
  if (service.isDraining) return "drain";
  if (isUnreachable) return "unreachable";
  if (isCritical) return "check";
  if (lacksPort) return "port";
  if (service.weight === 0) return "weight";
  return isOnProbation ? "probation" : undefined;
}

/** The members that keep their traffic although they are gone, unreachable or critical. */
function floorOf(entries: readonly Entry[]): ReadonlySet<Entry> {
  if (entries.some(isKnownToWork)) return new Set();
  const hasHeld = entries.some(({ obstacle }) => obstacle === undefined);
  // Drained members count here. Otherwise draining the last server would bring
  // back members that stopped days ago.
  const lastMs = entries.reduce(
    (ms, { member }) => Math.max(ms, member.stoppedMs ?? -Infinity),
    -Infinity,
  );
  const lastWave = entries.filter(({ member: { stoppedMs }, ...entry }) =>
    entry.isEligible && entry.obstacle !== undefined &&
    stoppedMs !== undefined && stoppedMs >= lastMs - LAST_WAVE_MS
  );
  const healthy = lastWave.filter(({ isCritical }) => !isCritical);
  return new Set(hasHeld || healthy.length > 0 ? healthy : lastWave);
}

/**
 * Whether a member can really serve traffic, and does not only look so because
 * of a hold.
 */
export function isKnownToWork(
  { member, obstacle }: Omit<Traffic, "state">,
): boolean {
  return obstacle === undefined && !member.isHeld;
}

/**
 * Whether a member is in a list only because the list would otherwise have no
 * server.
 */
export function isKeptByFloor({ state, obstacle }: Traffic): boolean {
  return state !== "out" && obstacle !== undefined;
}

/**
 * Turns a reader's option `port` into the function `offerOf` for `trafficOf`.
 *
 * @param port a number for all members, the NAME of a tag `port.NAME`, or ""
 *   for the tag `port`
 */
export function offerAt(port: string): (member: ViewMember) => Offer {
  if (port === "") {
    return ({ service }) => ({ service: "", port: service.port });
  }
  if (/^\d+$/.test(port)) return () => ({ service: "", port: Number(port) });
  return ({ service }) => ({ service: port, port: service.ports.get(port) });
}

/**
 * Applies `trafficOf` to each role separately, with the tag `port`. A member
 * without a role is judged within the whole list, ignoring ports.
 *
 * @returns an entry for each member, in the same order
 */
export function trafficByRole(members: readonly ViewMember[]): Traffic[] {
  const roles = members.map(roleOfMember);
  const lists = Map.groupBy(members, (_, i) => roles[i] as string);
  const whole = lists.delete("") ? trafficOf(members) : [];
  // Each role gets an iterator, which yields its entries in the order of its
  // members.
  const entries = new Map(
    [...lists].map((
      [role, list],
    ) => [role, trafficOf(list, offerAt("")).values()]),
  );
  return roles.map((role, i) =>
    (entries.get(role)?.next().value ?? whole[i]) as Traffic
  );
}
